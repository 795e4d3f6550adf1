//! Measures the [`Evidence`] of a run, in the same way for every runner.

use shakedown_checkers::{Outcome, read_back};
use shakedown_record::FaultRecord;
use shakedown_record::evidence::Evidence;
use shakedown_system::ModeInfo;

use super::leaders::Leaders;
use crate::faults::{Group, Kind};
use crate::plan::Plan;
use crate::run::runner::Execution;

pub(crate) fn measure(plan: &Plan, mode: &ModeInfo, execution: &Execution) -> Evidence {
    let Execution { history, phases, faults, .. } = execution;
    let mut evidence = Evidence::default();

    // An aborted run was never healed.
    let load = phases.begun..if phases.healed > 0 { phases.healed } else { phases.ended };
    evidence.operations_planned = plan.clients.iter().map(|client| client.operations.len() as u64).sum();
    for operation in history.operations().filter(|operation| !execution.is_held_read(operation.index())) {
        if evidence.operations_planned > 0 && operation.invoked_at().is_some_and(|time| load.contains(&time)) {
            evidence.operations_run += 1;
            evidence.operations_ok += u64::from(operation.outcome() == Outcome::Ok);
        }
    }

    for fault in faults {
        *evidence.faults_effective.entry(fault.kind.clone()).or_default() += u64::from(fault.took_effect());
    }

    let effective = faults.iter().filter(|fault| fault.took_effect());
    let mut times: Vec<u64> = effective.clone().flat_map(|fault| [fault.began, fault.ended]).flatten().collect();
    times.sort_unstable();
    evidence.writes_read_back = read_back::count(history, &times);

    let role = mode.properties.roles.first().unwrap_or(&"leader");
    let events = execution.landmarks().filter(|event| event.host < plan.nodes.len());
    let leaders = Leaders::new(events, role, times.first().copied());
    evidence.failovers = leaders.changes();
    evidence.faults_at_leader = effective.filter(|fault| hits_leader(fault, &leaders, &plan.nodes)).count() as u64;
    evidence
}

/// True if the fault stopped the leader, or singled it out with at most half of the nodes.
fn hits_leader(fault: &FaultRecord, leaders: &Leaders, nodes: &[String]) -> bool {
    let Some(leader) = fault.began.and_then(|time| leaders.at(time)) else { return false };
    let stops = Kind::named(&fault.kind).is_some_and(|kind| kind.group() == Group::Process);
    let targets = nodes.iter().filter(|node| fault.targets.contains(node)).count();

    fault.targets.contains(&nodes[leader]) && (stops || 2 * targets <= nodes.len())
}
