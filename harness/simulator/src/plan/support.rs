//! Checks that a system and a workload support what a plan asks for. Errors name the position and the alternatives.

use shakedown_system::{ModeInfo, Properties, SystemInfo};

use super::{Fault, Plan};
use crate::faults::{FaultKind, Group, Kind, LateMessage, THERE, is_of_clients};
use crate::plan::{Machines, Onset, PlanError, Trigger, invalid_at, offered};
use crate::simulation::network::boundaries::Boundary;
use crate::simulation::scheduling::choices::ChoiceKind;

impl Plan {
    /// Checks that the plan is for this system and workload, and that they can run it. Returns its mode.
    pub fn mode_in<'s>(&self, system: &'s SystemInfo, workload: &str) -> Result<&'s ModeInfo, PlanError> {
        for (place, found, expected) in
            [("system", &self.system.name, &*system.name), ("workload", &self.workload.name, workload)]
        {
            if found != expected {
                return Err(invalid_at(place, format!("found {found:?}, expected {expected:?}")));
            }
        }
        self.check_system(system)
    }

    pub fn check_system<'s>(&self, system: &'s SystemInfo) -> Result<&'s ModeInfo, PlanError> {
        let Some(mode) = system.mode(&self.system.mode) else {
            let known: Vec<&str> = system.modes.iter().map(|mode| mode.name.as_str()).collect();
            return Err(missing(system, "mode", &self.system.mode, &known));
        };

        if let Some(defect) = self.system.defect.as_deref() {
            let known: Vec<&str> = system.defects.iter().map(|defect| defect.name).collect();
            if !known.contains(&defect) {
                return Err(missing(system, "defect", defect, &known));
            }
        }

        self.check_nodes(system, mode)?;
        for (at, fault) in self.faults.iter().enumerate() {
            if let Some(problem) = self.refusal(fault, system, mode) {
                return Err(invalid_at(format!("faults[{at}].fault"), problem));
            }
        }
        Ok(mode)
    }

    fn check_nodes(&self, system: &SystemInfo, mode: &ModeInfo) -> Result<(), PlanError> {
        let found = self.nodes.len();
        let Properties { least_nodes, most_nodes, .. } = mode.properties;
        if !(least_nodes..=most_nodes).contains(&found) {
            let expected =
                if found < least_nodes { format!("at least {least_nodes}") } else { format!("at most {most_nodes}") };
            let problem = format!("found {found}, expected {expected} for {} {}", system.name, mode.name);
            return Err(invalid_at("nodes", problem));
        }

        let healed: Vec<usize> = (0..found).filter(|at| self.healed.contains(&self.nodes[*at])).collect();
        if !mode.properties.recovery.admits(found, &healed) {
            let problem =
                format!("{} does not guarantee recovery if only {} are healed", system.name, self.healed.join(", "));
            return Err(invalid_at("healed", problem));
        }
        Ok(())
    }

    fn refusal(&self, fault: &Fault, system: &SystemInfo, mode: &ModeInfo) -> Option<String> {
        if let Some(problem) = fault.kind().refusal(system, mode) {
            return Some(problem);
        }

        if let FaultKind::LateMessage(LateMessage { message: Some(message), .. }) = &fault.fault
            && !mode.properties.message_kinds.contains(&message.as_str())
        {
            return Some(format!(
                "{} sends no message {message:?}; {}",
                system.name,
                offered(message, &mode.properties.message_kinds)
            ));
        }

        let unknown = fault.names().find(|name| !self.can_target(fault, name, mode))?;
        let known: Vec<&str> =
            self.nodes.iter().map(String::as_str).chain(mode.properties.roles.iter().copied()).collect();
        Some(format!("there is no node {unknown:?}; the nodes are {}", known.join(", ")))
    }

    fn can_target(&self, fault: &Fault, name: &String, mode: &ModeInfo) -> bool {
        if fault.kind() == Kind::PauseClients {
            return is_of_clients(name);
        }
        if self.nodes.contains(name) || mode.properties.roles.contains(&name.as_str()) {
            return true;
        }
        if name == THERE {
            return matches!(fault.begins, Onset::On { .. });
        }

        // Clients have no process, disk or clock that a fault could target.
        let is_regional = self.deployment.regions.iter().any(|region| region.clients() == *name);
        (is_of_clients(name) || is_regional) && fault.kind().group() == Group::Network
    }

    /// The settings of the search and of the ending that only the nodes of a Rust test follow.
    pub fn ignored_by_programs(&self) -> impl Iterator<Item = &'static str> {
        let Plan { search, ending, .. } = self;
        let Machines { chances, choices, .. } = self.machines().cloned().unwrap_or_default();
        let mut kinds = chances.iter().map(|one| one.kind).chain(choices.iter().map(|one| one.kind));
        let is_unwatched = |trigger: &Trigger| {
            matches!(trigger.boundary, Boundary::Start | Boundary::Busiest) || self.programs().is_none()
        };

        let settings = [
            ("holds", !search.holds.is_empty()),
            ("reads", !search.reads.is_empty()),
            ("releases", !search.releases.is_empty()),
            ("limits", !search.limits.is_empty() || search.limits_seed.is_some()),
            ("tuning", !search.tuning.is_empty()),
            ("triggers at a start, at the busiest node, or in real time", search.triggers.iter().any(is_unwatched)),
            ("choices other than preemptions", kinds.any(|kind| kind != ChoiceKind::Preemption)),
            ("probes", ending.probes.is_some()),
            ("repeats", !ending.repeats.is_empty()),
        ];
        settings.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name)
    }
}

fn missing(system: &SystemInfo, what: &str, name: &str, known: &[&str]) -> PlanError {
    invalid_at(what, format!("{} has no {what} {name:?}; {}", system.name, offered(name, known)))
}
