//! Chooses the nodes, the duration and the kinds of faults for the plans of a system file.

use shakedown_results::plural;
use shakedown_simulator::faults::{Group, Kind};
use shakedown_simulator::plan::{ClientPlan, Plan, Runner};
use shakedown_simulator::search::Scenario;

use crate::cluster;
use crate::definition::{Choice, Definition};
use crate::error::{DefinitionError, Error};

/// MongoDB with its stock timeouts was measured at 22 s.
pub(crate) const USUAL_FAILOVER_MS: u64 = 30_000;

/// The kinds of faults that are drawn by default. In real time, the first possible one is drawn half of the time.
pub(crate) const USUAL_FAULTS: [Kind; 14] = [
    Kind::Partition,
    Kind::Kill,
    Kind::Pause,
    Kind::Crash,
    Kind::GracefulStop,
    Kind::OneWay,
    Kind::Ring,
    Kind::Bridge,
    Kind::Flapping,
    Kind::Loss,
    Kind::Delay,
    Kind::SlowLink,
    Kind::Reorder,
    Kind::Duplicate,
];

pub(crate) fn nodes(definition: &Definition, scenario: &Scenario) -> usize {
    scenario.nodes.map_or(definition.usual_nodes(&scenario.mode), |nodes| nodes as usize)
}

/// The planned duration of the load. It has room for one whole fault of the stated duration.
pub(crate) fn stop_ms(definition: &Definition, scenario: &Scenario) -> u64 {
    let has_faults = stated_faults(definition, scenario).is_none_or(|kinds| !kinds.is_empty());
    match definition.fault_ms {
        Some(fault_ms) if has_faults => scenario.stop_ms.max(definition.time().shortest_load_ms(fault_ms)),
        _ => scenario.stop_ms,
    }
}

/// The entries of `--faults`, or else those of the mode or the system file.
pub(crate) fn stated_faults<'a>(definition: &'a Definition, scenario: &Scenario) -> Option<Vec<&'a str>> {
    let listed = definition.mode(&scenario.mode).and_then(|mode| mode.faults.as_ref()).or(definition.faults.as_ref());
    scenario.kinds().or_else(|| Some(listed?.iter().map(String::as_str).collect()))
}

/// The default entries, with the file's commands.
fn usual_faults<'a>(definition: &'a Definition, scenario: &Scenario) -> Vec<&'a str> {
    let time = definition.time();
    let mut kinds = time.usual_faults();
    kinds.retain(|kind| *kind != Kind::PowerLoss || !definition.own_servers().is_empty());
    let mut entries = Kind::names(&kinds);

    // The commands of our own files change members. That needs a whole cluster, and no fault that cuts off a member
    // before it has joined.
    let is_whole = nodes(definition, scenario) >= definition.usual_nodes(&scenario.mode);
    if !definition.is_included() || is_whole && time.waits_for_restarts() {
        entries.extend(definition.commands.keys().map(String::as_str));
    }
    entries
}

/// The faults to draw for a plan. Those of `--faults` must all be possible on this machine.
pub(crate) fn choices<'a>(definition: &'a Definition, scenario: &Scenario) -> Result<Vec<Choice<'a>>, Error> {
    let time = definition.time();
    let mut choices = Vec::new();
    for entry in stated_faults(definition, scenario).unwrap_or_else(|| usual_faults(definition, scenario)) {
        choices.extend(definition.choices(entry)?);
    }
    let Some(&Choice { kind: first, .. }) = choices.first() else { return Ok(choices) };

    for choice in &choices {
        if scenario.kinds().is_some() || !time.may_leave_out(choice.kind) {
            cluster::check_fault(time, choice.kind)?;
        }
    }

    let nodes = nodes(definition, scenario);
    choices.retain(|choice| choice.kind.is_felt_by(nodes) && cluster::check_fault(time, choice.kind).is_ok());
    if choices.is_empty() {
        cluster::check_fault(time, first)?;
        let problem = format!("{first} needs more than {}", plural(nodes, "node"));
        let advice =
            if first.group() == Group::Network { "; `loss` and `pause` cut one off from its clients" } else { "" };
        return Err(DefinitionError::Invalid(problem + advice).into());
    }
    Ok(choices)
}

/// A plan with its nodes and the times of its ending, but without faults and operations.
pub(crate) fn empty(definition: &Definition, scenario: &Scenario, seed: u64) -> Plan {
    Plan {
        system: definition.origin.added_to(scenario.system_plan()),
        runner: Runner::RealTime { waits: None },
        clients: vec![ClientPlan::IDLE; scenario.clients as usize],
        stop_ms: stop_ms(definition, scenario),
        recovery_ms: definition.ready_ms,
        quiet_ms: definition.quiet_ms,
        ..Plan::new(seed, definition.node_names(nodes(definition, scenario)))
    }
}
