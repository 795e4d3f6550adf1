//! The caveats that stand below the tables of a comparison.

use std::collections::BTreeSet;

use crate::comparison::contestant::Contestant;
use shakedown_results::comparison::{MIN_REQUESTS, MeasuredMode};
use shakedown_results::plural;
use shakedown_system::Mechanism;

use super::question::Question;
use super::runs::Outcome;

pub(super) fn collect(question: &Question, contestants: &[Contestant<'_>], outcomes: &[Outcome]) -> Vec<String> {
    let plans = question.plans();
    let nodes = question.setting.nodes;

    let mut notes = Vec::from_iter(provenance(outcomes));
    notes.extend(question.rounding.sentence());
    let situations = || outcomes.iter().flat_map(|outcome| &outcome.mode.situations);
    let leaders_rotate = question.setting.leader.is_none() && situations().any(|one| !one.leaders.is_empty());
    let turns = match (leaders_rotate, situations().any(|one| hits_nodes_in_turn(&one.name))) {
        (true, true) => Some("to lead and to fail"),
        (true, false) => Some("to lead"),
        (false, true) => Some("to fail"),
        (false, false) => None,
    };
    if plans < nodes
        && let Some(turns) = turns
    {
        notes.push(format!("Not every node had its turn {turns}: use --seeds {nodes}"));
    }
    let short = outcomes
        .iter()
        .filter(|outcome| lacks_requests(&outcome.mode))
        .filter_map(|outcome| outcome.mode.load.as_ref());
    if let Some(rate) = short.map(|load| load.rate).reduce(f64::min) {
        let enough = ((question.sufficient_rate(1) / rate).ceil() as usize).max(plans + 1).next_multiple_of(nodes);
        notes.push(format!("Figures of fewer than {MIN_REQUESTS} requests are left out: use --seeds {enough}"));
    }
    let failover_ms = question.setting.failover_ms();
    let may_be_too_short = nodes > 2 && question.setting.failure_ms < failover_ms;
    if may_be_too_short && outcomes.iter().any(|one| one.mode.fatal_failures().is_some()) {
        notes.push(format!("The failures may end before a failover does: use --lose-for {failover_ms}ms"));
    }
    if question.setting.leader.is_some() && outcomes.iter().any(|outcome| outcome.mode.is_real) {
        notes.push("--leader places n1, but real servers may elect another node".to_owned());
    }
    let has_witness = outcomes.iter().any(|outcome| outcome.mode.fails_over());
    if has_witness && question.setting.region_names().len() > 1 && question.setting.witness.is_none() {
        notes.push("The witness moves between the plans: place it with --witness REGION".to_owned());
    }
    if question.setting.witness.is_some() {
        let modes = outcomes.iter().map(|outcome| &outcome.mode).filter(|mode| !mode.fails_over());
        let systems: BTreeSet<&str> = modes.map(|mode| mode.record.system.as_str()).collect();
        notes.extend(systems.iter().map(|name| format!("{name} has no witness: the node in its place keeps data too")));
    }
    notes.extend(too_few_copies(contestants, nodes));
    for Outcome { mode, undecided, .. } in outcomes {
        let Some(reason) = undecided.first() else { continue };
        notes.push(format!(
            "A guarantee of {} is undecided in {}: {reason}",
            mode.name(),
            plural(undecided.len(), "run")
        ));
    }
    notes
}

/// Three nodes suffice for other majorities, so a reader would expect these modes to survive the loss of one.
fn too_few_copies(contestants: &[Contestant<'_>], nodes: usize) -> Option<String> {
    if nodes > 3 {
        return None;
    }

    let has_majorities = |contestant: &&Contestant<'_>| {
        matches!(contestant.design().mechanism, Some(Mechanism::Failover { waits_for_majority: true, .. }))
    };
    let system = &contestants.iter().find(has_majorities)?.pairing.system().name;
    Some(format!("{system} needs four nodes for a majority to survive the loss of one, since its witness has no copy"))
}

/// True for a failure that names no node, role or region.
fn hits_nodes_in_turn(failure: &str) -> bool {
    ["node", "partition", "slow-node", "slow-sync", "bridge"].contains(&failure) || failure.starts_with("nodes:")
}

/// Says which figures are of real servers, if any are.
fn provenance(outcomes: &[Outcome]) -> Option<String> {
    let [real, simulated] = [true, false].map(|is_real| {
        let modes = outcomes.iter().map(|outcome| &outcome.mode).filter(|mode| mode.is_real == is_real);
        Vec::from_iter(modes.map(|mode| mode.record.system.as_str()).collect::<BTreeSet<_>>()).join(", ")
    });
    let simulated =
        if simulated.is_empty() { simulated } else { format!(". Simulated, without time for computing: {simulated}") };
    (!real.is_empty()).then(|| format!("Real: {real}, on this machine with the same network delays; its figures vary, and its traffic is not counted{simulated}"))
}

/// Returns true if a group of clients sent too few reads or writes, although the mix has both.
fn lacks_requests(mode: &MeasuredMode) -> bool {
    let reads = mode.load.as_ref().map_or(0.0, |load| load.reads);
    let groups = mode.situations.iter().flat_map(|one| [&one.all].into_iter().chain(&one.regions).chain(&one.sides));
    let mut services = groups.flat_map(|group| [(group.reads, reads), (group.writes, 1.0 - reads)]);
    services.any(|(service, share)| share > 0.0 && service.requests < MIN_REQUESTS)
}
