//! Validates a plan, on its own and against its system. Errors name the position and the alternatives.

use std::collections::BTreeSet;

use shakedown_system::{ModeInfo, SystemInfo};
use shakedown_workloads::OpenLoad;

use super::{EqualTerms, Onset, PlanError, invalid_at};
use crate::faults::{Kind, THERE, is_of_clients};
use crate::plan::{Fault, Plan};
use crate::simulation::host::MAX_NODES;

impl Plan {
    /// Checks the values that do not depend on the system, and returns the first invalid one.
    pub fn validate(&self) -> Result<(), PlanError> {
        self.validate_fields()?;
        self.deployment.validate(&self.nodes)?;
        self.validate_faults()?;
        self.search.validate()?;
        self.terms.iter().try_for_each(EqualTerms::validate)?;
        self.validate_runner()?;
        self.workload.values.validate()
    }

    fn validate_fields(&self) -> Result<(), PlanError> {
        self.validate_nodes()?;
        if self.clients.is_empty() {
            return Err(invalid_at("clients", "expected at least one client".to_owned()));
        }
        self.validate_times()?;

        // The name becomes a directory name.
        if !self.name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.+".contains(&b)) || self.name.starts_with('.') {
            let expected = "expected letters, digits, hyphens, underscores, dots and plus signs";
            return Err(invalid_at("name", format!("found {:?}, {expected}", self.name)));
        }

        self.names("healed", &self.healed)?;
        self.validate_operations()?;
        if self.healed.is_empty() {
            return Err(invalid_at("healed", "expected at least one node".to_owned()));
        }
        Ok(())
    }

    fn validate_faults(&self) -> Result<(), PlanError> {
        let mut ids = BTreeSet::new();
        for (at, fault) in self.faults.iter().enumerate() {
            self.validate_fault(&format!("faults[{at}]"), fault)?;
            if !ids.insert(fault.id) {
                return Err(invalid_at(
                    format!("faults[{at}].id"),
                    format!("{} is already the number of another fault", fault.id),
                ));
            }
        }
        Ok(())
    }

    fn validate_nodes(&self) -> Result<(), PlanError> {
        if self.nodes.is_empty() || self.nodes.len() > MAX_NODES {
            return Err(invalid_at("nodes", format!("found {} nodes, expected 1 to {MAX_NODES}", self.nodes.len())));
        }
        for (at, name) in self.nodes.iter().enumerate() {
            let reserved = is_of_clients(name) || name == THERE || name == "nemesis";
            let plain = !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
            if reserved || !plain || self.nodes[..at].contains(name) {
                let expected = "expected a unique name of letters, digits and hyphens";
                return Err(invalid_at(format!("nodes[{at}]"), format!("found {name:?}, {expected}")));
            }
        }
        Ok(())
    }

    fn validate_times(&self) -> Result<(), PlanError> {
        for (place, [least, most]) in [("latency_ms", self.latency_ms), ("sync_ms", self.sync_ms)] {
            if least > most || most > 10_000 {
                return Err(invalid_at(place, format!("found {least} to {most}, expected an interval up to 10000")));
            }
        }
        if self.stop_ms > self.longest_ms() {
            let limit = if self.timeline().is_some() { "1000 hours" } else { "3600000 (an hour)" };
            return Err(invalid_at("stop_ms", format!("found {}, expected at most {limit}", self.stop_ms)));
        }
        for (place, value) in
            [("recovery_ms", self.recovery_ms), ("quiet_ms", self.quiet_ms), ("ending.late_ms", self.ending.late_ms)]
        {
            if value > 3_600_000 {
                return Err(invalid_at(place, format!("found {value}, expected at most 3600000 (an hour)")));
            }
        }
        Ok(())
    }

    /// Checks the nodes to which operations are sent.
    fn validate_operations(&self) -> Result<(), PlanError> {
        for (c, client) in self.clients.iter().enumerate() {
            for (n, step) in client.operations.iter().enumerate() {
                let Some(node) = step.operation.get("at") else { continue };
                let place = || format!("clients[{c}].operations[{n}].do.at");
                let name =
                    node.as_str().ok_or_else(|| invalid_at(place(), format!("found {node}, expected a node")))?;
                self.names(&place(), &[name.to_owned()])?;
            }
        }
        Ok(())
    }

    pub fn check_trigger(&self) -> Result<(), PlanError> {
        for (at, fault) in self.faults.iter().enumerate() {
            let begins = if let Onset::At { at_ms } = fault.begins { at_ms } else { 0 };
            if begins.saturating_add(fault.lasts_ms) >= self.stop_ms {
                let problem = format!(
                    "the trigger does not end before the load: expected an end before {} ms, when the last request arrives",
                    self.stop_ms
                );
                return Err(invalid_at(format!("faults[{at}].lasts_ms"), problem));
            }
        }
        Ok(())
    }

    pub fn check_arrivals(&self) -> Result<(), PlanError> {
        // Arrivals are random, so a second may have more of them than the rate says.
        let most = OpenLoad::MAX_RATE as usize * 5 / 4;
        let mut arrivals: Vec<u64> = self.arrivals().collect();
        arrivals.sort_unstable();
        let crowded = arrivals.iter().zip(arrivals.iter().skip(most)).find(|(first, last)| *last - *first < 1_000);
        match crowded {
            None => Ok(()),
            Some((from, _)) => {
                let rate = OpenLoad::MAX_RATE;
                let problem = format!(
                    "more than {most} requests arrive in the second from {from} ms on, but a simulation carries {rate} per \
                     second: increase `after_ms`"
                );
                Err(invalid_at("clients", problem))
            }
        }
    }

    fn validate_fault(&self, place: &str, fault: &Fault) -> Result<(), PlanError> {
        if fault.lasts_ms > 3_600_000 {
            let found = fault.lasts_ms;
            return Err(invalid_at(format!("{place}.lasts_ms"), format!("found {found}, expected at most 3600000")));
        }
        match &fault.begins {
            Onset::At { at_ms } if *at_ms > self.longest_ms() => {
                return Err(invalid_at(
                    format!("{place}.begins.at_ms"),
                    format!("found {at_ms}, expected at most {}", self.longest_ms()),
                ));
            }
            Onset::At { .. } => {}
            Onset::On { on, node, nth, plus_ms } => {
                self.names(&format!("{place}.begins.node"), node.as_slice())?;
                if on.is_empty() || *nth == 0 || *plus_ms > 3_600_000 {
                    let expected = "expected `on` with an event, `nth` from 1, `plus_ms` up to 3600000";
                    return Err(invalid_at(format!("{place}.begins"), expected.to_owned()));
                }
            }
        }
        let place = format!("{place}.fault");
        fault.fault.check(&self.nodes).map_err(|error| invalid_at(place, error.to_string()))
    }

    pub(super) fn names(&self, place: &str, names: &[String]) -> Result<(), PlanError> {
        for (at, name) in names.iter().enumerate() {
            if !self.nodes.contains(name) {
                let there = self.nodes.join(", ");
                return Err(invalid_at(place, format!("there is no node {name:?}; the nodes are {there}")));
            }
            if names[..at].contains(name) {
                return Err(invalid_at(place, format!("{name} is listed twice")));
            }
        }
        Ok(())
    }
}

/// Explains why a system does not support a fault in a mode. Returns `None` if the fault is supported.
pub fn refusal(fault: &str, system: &SystemInfo, mode: &ModeInfo) -> Option<String> {
    Kind::named(fault)?.refusal(system, mode)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{info, plan};
    use super::*;
    use crate::faults::FaultKind;

    fn refused(change: impl FnOnce(&mut Plan)) -> String {
        let mut plan = plan();
        change(&mut plan);
        let system = plan.validate().and_then(|()| plan.check_system(&info()).map(|_| ()));
        system.expect_err("it makes no sense").to_string()
    }

    #[test]
    fn a_trigger_must_end_before_the_load() {
        let trigger = |at_ms, lasts_ms| {
            let fault = FaultKind::Kill(crate::faults::Kill { nodes: vec!["n1".to_owned()] });
            let faults = vec![Fault { id: 0, seed: 1, begins: Onset::At { at_ms }, lasts_ms, fault }];
            Plan { stop_ms: 6_000, faults, ..plan() }.check_trigger().map_err(|error| error.to_string())
        };
        assert_eq!(trigger(1_500, 1_200), Ok(()));
        let endless = trigger(1_500, crate::plan::LASTING_MS).expect_err("it never ends");
        assert!(endless.contains("faults[0].lasts_ms: the trigger does not end before the load"), "{endless}");
    }

    #[test]
    fn a_simulation_carries_a_limited_load() {
        let every = |after_ms| {
            let mut plan = plan();
            let step = crate::plan::Step { after_ms, ..plan.clients[0].operations[0].clone() };
            plan.clients.truncate(1);
            plan.clients[0].operations = vec![step; 3_000];
            plan.check_arrivals().map_err(|error| error.to_string())
        };
        assert_eq!(every(1), Ok(()));
        let crowded = every(0).expect_err("all arrive at once");
        assert!(crowded.contains("a simulation carries 2000 per second"), "{crowded}");
    }

    #[test]
    fn errors_name_the_position_and_the_nearest_name() {
        let cases: [(String, &str); 9] = [
            (refused(|plan| plan.system.claims = vec!["serializable".to_owned()]), "only a system with a `file`"),
            (refused(|plan| plan.system.mode = "logs".to_owned()), "raft-kv has no mode \"logs\"; did you mean log?"),
            (refused(|plan| plan.system.defect = Some("ack-before".to_owned())), "did you mean ack-before-sync?"),
            (refused(|plan| plan.nodes[1] = "n1".to_owned()), "nodes[1]: found \"n1\""),
            (refused(|plan| plan.healed = vec!["n1".to_owned()]), "does not guarantee recovery if only n1"),
            (refused(|plan| plan.latency_ms = [3, 1]), "latency_ms: found 3 to 1"),
            (refused(|plan| plan.name = "../up".to_owned()), "name: found \"../up\""),
            (
                refused(|plan| plan.clients[0].operations[0].operation["at"] = "n9".into()),
                "clients[0].operations[0].do.at: there is no node \"n9\"",
            ),
            (
                refused(|plan| {
                    let fault = FaultKind::Kill(crate::faults::Kill { nodes: vec!["n9".to_owned()] });
                    plan.faults = vec![Fault { id: 0, seed: 1, begins: Onset::At { at_ms: 1 }, lasts_ms: 1, fault }];
                }),
                "faults[0].fault: there is no node \"n9\"",
            ),
        ];
        for (message, expected) in cases {
            assert!(message.contains(expected), "{message}");
        }
    }
}
