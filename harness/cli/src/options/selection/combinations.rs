//! Finds the combinations of system, mode and workload that the arguments ask for, or explains why there is none.

use std::collections::BTreeSet;

use shakedown_engine::catalogue::Pairing;
use shakedown_processes::INCLUDED;
use shakedown_results::plural;
use shakedown_simulator::search::{Rollout, Scenario, USUAL_CLIENTS, is_damaging};
use shakedown_system::{DefectInfo, ModeInfo, SystemInfo};

use super::{
    Refused, ScenarioArguments, faults, is_default_suite, nodes_for_defect, rollout_named, workload_for_defect,
};
use crate::options::durations::simulated_time;
use crate::options::limits;
use crate::options::list::unknown;
use crate::output::CliError;

/// A system with a workload, and the settings of its runs.
type Wanted<'a> = (&'a dyn Pairing, Scenario);

pub(super) fn combinations<'a>(
    arguments: &ScenarioArguments,
    pairings: &'a [Box<dyn Pairing>],
) -> Result<Vec<Wanted<'a>>, CliError> {
    let of_system = pairings_of(arguments.system.as_deref(), pairings)?;

    let mut selector = Selector::new(arguments)?;
    for pairing in &of_system {
        selector.add_pairing(*pairing)?;
    }
    selector.check_claims()?;

    if selector.wanted.is_empty() {
        return Err(nothing_to_run(arguments, &of_system, selector.not_upgraded));
    }
    Ok(selector.wanted)
}

/// The checked arguments, and the combinations so far.
struct Selector<'r, 'a> {
    arguments: &'r ScenarioArguments,
    stop_ms: u64,
    rollout: Option<Rollout>,
    least_nodes: Option<u32>,
    /// The named workload, or the one that the planted defect needs.
    workload: Option<&'r str>,
    wanted: Vec<Wanted<'a>>,
    /// The reason for each mode that was left out because it does not support the rollout.
    not_upgraded: Vec<String>,
}

impl<'r, 'a> Selector<'r, 'a> {
    fn new(arguments: &'r ScenarioArguments) -> Result<Selector<'r, 'a>, CliError> {
        let stop_ms = simulated_time(&arguments.time)?;
        let operations = arguments.operations.map(|operations| operations as usize);
        let each = Scenario { stop_ms, operations, ..Scenario::new("", "") }.operations_per_client();
        limits::check_options(arguments.nodes, arguments.clients.unwrap_or(USUAL_CLIENTS), each as u64)?;

        Ok(Selector {
            arguments,
            stop_ms,
            rollout: arguments.rollout.as_deref().map(rollout_named).transpose()?,
            least_nodes: least_nodes(arguments)?,
            workload: arguments.workload.as_deref().or_else(|| workload_for_defect(arguments.defect.as_deref()?)),
            wanted: Vec::new(),
            not_upgraded: Vec::new(),
        })
    }

    fn add_pairing(&mut self, pairing: &'a dyn Pairing) -> Result<(), CliError> {
        let arguments = self.arguments;
        let system = pairing.system();
        let defect = system.defects.iter().find(|defect| Some(defect.name) == arguments.defect.as_deref());
        let lacks_defect = defect.is_none() && arguments.defect.is_some();
        if lacks_defect || self.workload.is_some_and(|workload| workload != pairing.workload()) {
            return Ok(());
        }
        check_mode_of_defect(arguments.mode.as_deref(), defect, system)?;

        let asked = arguments.mode.as_deref().or(defect.map(|defect| defect.mode));
        let rollout = self.rollout.or(defect.and_then(|defect| Rollout::needed_for(defect.name, system)));
        for mode in system.modes.iter().filter(|mode| asked.is_none_or(|asked| asked == mode.name)) {
            self.add_mode(pairing, mode, rollout)?;
        }
        Ok(())
    }

    fn add_mode(
        &mut self,
        pairing: &'a dyn Pairing,
        mode: &ModeInfo,
        rollout: Option<Rollout>,
    ) -> Result<(), CliError> {
        if let Some(problem) = rollout.and_then(|rollout| rollout.refusal(&pairing.system().name, mode)) {
            if self.arguments.system.is_some() {
                return Err(CliError(format!("--rollout: {problem}")));
            }
            self.not_upgraded.push(problem);
            return Ok(());
        }
        if self.has_enough_workloads(pairing, mode) {
            return Ok(());
        }

        let scenario = Scenario {
            nodes: self.arguments.nodes.or(self.least_nodes),
            stop_ms: self.stop_ms,
            ..scenario_of(self.arguments, pairing, mode, rollout)?
        };
        self.wanted.push((pairing, scenario));
        Ok(())
    }

    fn has_enough_workloads(&self, pairing: &dyn Pairing, mode: &ModeInfo) -> bool {
        if !self.wanted.iter().any(|(_, known)| known.system == pairing.system().name && known.mode == mode.name) {
            return false;
        }

        // The default suite runs each mode with the first workload that judges it. So does the search for a defect.
        let arguments = self.arguments;
        if is_default_suite(arguments) || arguments.defect.is_some() && arguments.workload.is_none() {
            return true;
        }

        // Real runs take long, so a further workload runs only for a claim that the earlier ones can't judge.
        let earlier = || self.wanted.iter().filter_map(|(pairing, _)| pairing.system().mode(&mode.name));
        pairing.is_real() && mode.claims.iter().all(|claim| earlier().any(|known| known.claims.contains(claim)))
    }

    /// Checks that the chosen workload can judge each guarantee of `--claim`.
    fn check_claims(&self) -> Result<(), CliError> {
        let Some(workload) = self.workload else { return Ok(()) };

        for name in &self.arguments.claim {
            let modes = self.wanted.iter().filter_map(|(pairing, scenario)| pairing.system().mode(&scenario.mode));
            if !modes.flat_map(|mode| &mode.claims).any(|claim| claim.name() == name) {
                return Err(CliError(format!("--claim {name}: the workload {workload} can't judge it")));
            }
        }
        Ok(())
    }
}

/// The pairings of a system, or all of them.
fn pairings_of<'a>(system: Option<&str>, pairings: &'a [Box<dyn Pairing>]) -> Result<Vec<&'a dyn Pairing>, CliError> {
    let all = pairings.iter().map(|pairing| &**pairing);
    let found: Vec<&dyn Pairing> =
        all.filter(|pairing| system.map_or(!pairing.is_real(), |system| system == pairing.system().name)).collect();
    match system {
        Some(system) if found.is_empty() => {
            let mut names: Vec<&str> = pairings.iter().map(|pairing| pairing.system().name.as_str()).collect();
            names.dedup();
            names.extend(INCLUDED.map(|(name, _)| name));
            Err(unknown("system", system, &names))
        }
        _ => Ok(found),
    }
}

/// The least number of nodes with which the planted defect has an effect.
///
/// # Errors
/// If the user asked for fewer nodes.
fn least_nodes(arguments: &ScenarioArguments) -> Result<Option<u32>, CliError> {
    let Some(defect) = &arguments.defect else { return Ok(None) };
    let least = nodes_for_defect(defect);
    match (least, arguments.nodes) {
        (Some(least), Some(nodes)) if nodes < least => Err(CliError(format!(
            "the defect {defect} has no effect with {}; expected --nodes {least} or more, or no --nodes",
            plural(nodes as usize, "node")
        ))),
        _ => Ok(least),
    }
}

/// Checks that the requested mode of a system executes the planted defect.
fn check_mode_of_defect(mode: Option<&str>, defect: Option<&DefectInfo>, system: &SystemInfo) -> Result<(), CliError> {
    match (mode, defect) {
        (Some(mode), Some(defect)) if mode != defect.mode && system.mode(mode).is_some() => {
            let (name, right) = (defect.name, defect.mode);
            Err(CliError(format!(
                "mode {mode} never executes the defect {name}; expected --mode {right}, or no --mode"
            )))
        }
        _ => Ok(()),
    }
}

fn scenario_of(
    arguments: &ScenarioArguments,
    pairing: &dyn Pairing,
    mode: &ModeInfo,
    rollout: Option<Rollout>,
) -> Result<Scenario, CliError> {
    let list = arguments.faults.as_str();
    let mut faults = faults(list, pairing, mode, Refused::Error)?;
    if let Some(kinds) = &mut faults {
        match rollout {
            Some(rollout) => without_damage(kinds, list, rollout)?,
            None => can_change_versions(kinds)?,
        }
    }
    let scenario = Scenario {
        defect: arguments.defect.clone(),
        clients: arguments.clients.unwrap_or(USUAL_CLIENTS),
        operations: arguments.operations.map(|operations| operations as usize),
        faults,
        heal_all: arguments.heal_all,
        ..Scenario::new(&pairing.system().name, &mode.name)
    };
    Ok(scenario.with_rollout(rollout))
}

/// Explains why no combination of system, mode and workload fits: a name is unknown, or they do not fit together.
fn nothing_to_run(
    arguments: &ScenarioArguments,
    of_system: &[&dyn Pairing],
    mut not_upgraded: Vec<String>,
) -> CliError {
    let systems = || of_system.iter().map(|pairing| pairing.system());
    let mut workloads: Vec<&str> = Vec::new();
    for pairing in of_system {
        if !workloads.contains(&pairing.workload()) {
            workloads.push(pairing.workload());
        }
    }
    let modes = systems().flat_map(|system| &system.modes).map(|mode| mode.name.as_str());
    let defects = systems().flat_map(|system| &system.defects).map(|defect| defect.name);
    let options = [
        ("workload", &arguments.workload, workloads),
        ("defect", &arguments.defect, sorted(defects)),
        ("mode", &arguments.mode, sorted(modes)),
    ];
    for (what, asked, known) in options {
        if let Some(asked) = asked
            && !known.contains(&asked.as_str())
        {
            return unknown(what, asked, &known);
        }
    }

    not_upgraded.dedup();
    if !not_upgraded.is_empty() {
        return CliError(format!("--rollout: {}", not_upgraded.join(", ")));
    }

    // Every name is known, so the combination is at fault.
    let is_of_mode =
        |pairing: &&&dyn Pairing| arguments.mode.as_ref().is_none_or(|mode| pairing.system().mode(mode).is_some());
    let served = sorted(of_system.iter().filter(is_of_mode).map(|pairing| pairing.workload()));
    let names: Vec<&str> = [&arguments.system, &arguments.mode].into_iter().flatten().map(String::as_str).collect();
    let owner = if names.is_empty() { String::new() } else { format!(" of {}", names.join(" ")) };
    CliError(format!("nothing to run: the workloads{owner} are {}", served.join(", ")))
}

/// Sorts names and removes duplicates.
fn sorted<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    names.collect::<BTreeSet<&str>>().into_iter().collect()
}

/// Removes faults that destroy data if the strategy does not allow them. Such faults may have come from a group.
///
/// # Errors
/// If the list names such a fault.
fn without_damage(kinds: &mut Vec<&'static str>, list: &str, rollout: Rollout) -> Result<(), CliError> {
    if rollout.allows_damage() {
        return Ok(());
    }
    if let Some(kind) = list.split(',').map(str::trim).find(|name| is_damaging(name)) {
        let rollout = rollout.name();
        return Err(CliError(format!(
            "--faults {kind}: not possible with --rollout {rollout}, which may leave one copy of the data in the cluster"
        )));
    }
    kinds.retain(|kind| !is_damaging(kind));
    Ok(())
}

/// Checks that the faults include an upgrade if they include a rollback or a feature flag.
fn can_change_versions(kinds: &[&str]) -> Result<(), CliError> {
    match kinds.iter().find(|kind| matches!(**kind, "rollback" | "flag")) {
        Some(kind) if !kinds.contains(&"upgrade") => {
            Err(CliError(format!("--faults {kind}: no node runs a newer version; add upgrade, or --rollout any")))
        }
        _ => Ok(()),
    }
}
