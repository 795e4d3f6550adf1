//! Adapts a drawn plan to real time. Real servers need seconds to fail over, so faults are few and long, and follow
//! each other as in Jepsen.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use shakedown_engine::chance::Seed;
use shakedown_engine::faults::{Draw, Focus, Group, Kind, Need, Runner, largest_minority};
use shakedown_engine::plan::{ClientPlan, Moment, Plan, Simulation};
use shakedown_engine::scenario::Scenario;
#[doc(inline)]
pub use shakedown_engine::spec::Origin;
use shakedown_engine::spec::{FaultSpec, Waits};
use shakedown_system::ModeInfo;

use crate::cluster::missing_namespaces;
use crate::definition::Definition;

/// The name of the fault that sends SIGTERM, and kills only at its end.
pub const GRACEFUL_STOP: &str = Kind::GracefulStop.name();

const USUAL_NODES: usize = 3;
const USUAL_FAULT_MS: u64 = 2_000;
/// MongoDB with its stock timeouts was measured at 22 s.
const USUAL_FAILOVER_MS: u64 = 30_000;

/// The kinds of faults that are drawn by default. The first possible one is drawn half of the time.
const USUAL: [Kind; 14] = [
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

pub fn all_kinds() -> Vec<&'static str> {
    Kind::names(&Kind::of(Runner::Processes))
}

/// The reason why this machine can't inject a kind of fault.
pub fn impossible(kind: Kind) -> Option<String> {
    if !kind.needs(Need::Namespaces) {
        return None;
    }
    missing_namespaces().map(|reason| format!("{kind} needs namespaces, but {reason}"))
}

pub fn nodes(definition: &Definition, scenario: &Scenario) -> usize {
    let usual = definition.stated_nodes(&scenario.mode).unwrap_or(USUAL_NODES);
    scenario.nodes.map_or(usual.clamp(definition.least_nodes, definition.most_nodes), |nodes| nodes as usize)
}

/// The planned duration of the load. It has room for one whole fault of the stated duration.
pub fn stop_ms(definition: &Definition, scenario: &Scenario) -> u64 {
    let has_faults = stated_kinds(definition, scenario).is_none_or(|kinds| !kinds.is_empty());
    match definition.fault_ms {
        Some(fault_ms) if has_faults => scenario.stop_ms.max(2 * fault_ms),
        _ => scenario.stop_ms,
    }
}

/// The kinds of `--faults`, or else those of the mode or the system file.
pub fn stated_kinds(definition: &Definition, scenario: &Scenario) -> Option<Vec<Kind>> {
    let listed = definition.mode(&scenario.mode).and_then(|mode| mode.faults.as_ref()).or(definition.faults.as_ref());
    scenario.fault_kinds().or_else(|| Some(listed?.iter().filter_map(|name| Kind::named(name)).collect()))
}

/// The kinds to draw for a plan. Those of `--faults` must all be possible on this machine.
pub fn kinds(definition: &Definition, scenario: &Scenario) -> Result<Vec<Kind>, String> {
    if let Some(problem) = scenario.fault_kinds().into_iter().flatten().find_map(impossible) {
        return Err(problem);
    }

    let mut kinds = stated_kinds(definition, scenario).unwrap_or_else(|| USUAL.to_vec());
    let Some(&first) = kinds.first() else { return Ok(kinds) };

    let nodes = nodes(definition, scenario);
    kinds.retain(|kind| kind.is_felt_by(nodes) && impossible(*kind).is_none());
    if kinds.is_empty() {
        return Err(impossible(first).unwrap_or_else(|| format!("{first} needs more than {nodes} nodes")));
    }
    Ok(kinds)
}

/// Sets the times, the faults and the origin of a plan that was drawn without faults.
pub fn adapt(mut plan: Plan, definition: &Definition, mode: &ModeInfo, kinds: Vec<Kind>) -> Plan {
    plan.latency_ms = [0, 0];
    plan.sync_ms = [0, 0];
    plan.recovery_ms = definition.ready_ms;
    plan.quiet_ms = definition.quiet_ms;
    plan.set_simulation(Simulation::default()).expect("the default is valid");
    definition.origin.record_in(&mut plan);

    for client in &mut plan.clients {
        spread(client, plan.stop_ms);
    }

    let usual_ms = definition.fault_ms.unwrap_or((plan.stop_ms / 2).clamp(10, USUAL_FAULT_MS));
    let faults = faults(&plan, mode.roles, usual_ms, |turn, chance| {
        // The first kind takes turns with the others, so that a few runs are enough to see it.
        if turn.is_multiple_of(2) { kinds.first().copied() } else { any(&kinds, chance) }
    });

    if !faults.is_empty() {
        // A system that serves at once does so for longer than this in every calm time, and never waits.
        let serve_ms = usual_ms / 5;
        Waits { failover_ms: definition.failover_ms.unwrap_or(USUAL_FAILOVER_MS), serve_ms }.record_in(&mut plan);
    }
    plan.with_faults(&faults).sealed()
}

/// Real answers take far less time than simulated ones, so the pauses alone must add up to the whole load.
fn spread(client: &mut ClientPlan, stop_ms: u64) {
    let mut drawn_ms: u64 = client.operations.iter().map(|step| step.after_ms).sum();
    let mut left_ms = stop_ms;

    for step in &mut client.operations {
        let pause_ms = (step.after_ms * left_ms).checked_div(drawn_ms).unwrap_or(left_ms);
        drawn_ms -= step.after_ms;
        left_ms -= pause_ms;
        step.after_ms = pause_ms;
    }
}

/// Draws a series of faults with calm times between them, numbered from 0. `kind_at` gets consecutive numbers, which
/// begin with the seed.
pub fn faults(
    plan: &Plan,
    roles: &[&str],
    usual_ms: u64,
    kind_at: impl Fn(usize, &mut dyn Rng) -> Option<Kind>,
) -> Vec<FaultSpec> {
    // Most systems survive the loss of only a minority of their disks.
    let frail = &plan.nodes[plan.nodes.len() - largest_minority(&plan.nodes)..];

    let mut faults = Vec::new();
    let mut at_ms = 0;
    for id in 0.. {
        let fault_seed = Seed(plan.seed).below(&format!("real-fault/{id}"));
        let chance = &mut fault_seed.stream("what");
        at_ms += chance.random_range(usual_ms / 4..=usual_ms / 2);
        let lasts_ms = chance.random_range(usual_ms * 3 / 4..=usual_ms * 5 / 4);
        if at_ms + lasts_ms / 2 >= plan.stop_ms {
            break;
        }

        let turn = (plan.seed as usize).wrapping_add(id as usize);
        let Some(kind) = kind_at(turn, chance) else { break };
        let focus = match roles.first() {
            Some(&leader) if chance.random_bool(0.5) => Focus::Alone(leader.to_owned()),
            _ => Focus::Nobody,
        };
        let fault = kind.draw(Draw { nodes: &plan.nodes, frail, roles, drift_bound: None, focus, chance });
        faults.push(FaultSpec::new(id, fault_seed.0, Moment::At { at_ms }, lasts_ms, fault));

        // Nobody serves the clients while a single node starts again, so it gets more time.
        let starts_alone = plan.nodes.len() == 1 && matches!(kind, Kind::Kill | Kind::GracefulStop);
        at_ms += if starts_alone { 2 * lasts_ms } else { lasts_ms };
    }
    faults
}

/// Draws one of the kinds after the first, if there are any. The group is drawn first, so that the many faults of the
/// network do not crowd out the others.
fn any(kinds: &[Kind], chance: &mut dyn Rng) -> Option<Kind> {
    let (network, others): (Vec<Kind>, Vec<Kind>) =
        kinds.iter().skip(1).partition(|kind| kind.group() == Group::Network);

    let group = if others.is_empty() || !network.is_empty() && chance.random_bool(0.4) { network } else { others };
    group.choose(chance).or(kinds.first()).copied()
}
