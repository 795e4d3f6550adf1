//! Adds the fault `twin` to the plans of systems that must tolerate it: a node that runs twice and contradicts itself.

use rand::RngExt;
use rand::seq::IteratorRandom;
use shakedown_system::Recovery;

use super::{Generator, schedule};
use crate::faults::{Draw, FaultKind, Focus, Kind, LateMessage, Twin};
use crate::plan::{Fault, LASTING_MS, Onset, Plan};
use crate::simulation::chance::Seed;

/// The share of plans with this fault.
const SHARE: f64 = 0.5;
/// The share of these plans in which decisions reach some nodes late, and there are no other faults. Other faults would
/// make all nodes wait for each other, and so hide responses that are sent too early.
const UNEVEN: f64 = 0.4;
/// The number of message kinds that can be late. The `message_kinds` of a mode begin with those that carry decisions.
const DECIDING: usize = 3;

impl Generator<'_> {
    /// Adds the fault to a plan, or replaces the faults of the plan.
    pub(crate) fn add_twins(&self, plan: &mut Plan) {
        match fault(self, &plan.faults) {
            Some(twin) if self.seed.stream("twin/uneven").random_bool(UNEVEN) => {
                plan.faults = uneven(self, &twin);
                plan.search.releases.clear();
            }
            twin => plan.add_faults(twin),
        }
        if Kind::Twin.is_in(&self.mode.properties.endures) {
            add_accomplices(&self.nodes, &mut plan.faults, self.seed);
        }
    }
}

/// Twins further nodes, up to the f that 3f + 1 nodes tolerate. The first of the `frail` nodes is twinned already.
fn add_accomplices(nodes: &[String], faults: &mut [Fault], seed: Seed) {
    let mut faulty = schedule::frail(nodes, Recovery::Majority, &mut seed.stream("frail"));
    faulty.truncate(nodes.len().saturating_sub(1) / 3);
    // A node that never returns is one of the f.
    if faults.iter().any(|fault| fault.lasts_ms == LASTING_MS) {
        return;
    }
    for fault in faults {
        let FaultKind::Twin(Twin { nodes: twinned, first, second }) = &mut fault.fault else { continue };
        if faulty.len() > 1 && twinned.iter().all(|node| faulty.contains(node)) {
            twinned.clone_from(&faulty);
            first.retain(|node| !faulty.contains(node));
            second.retain(|node| !faulty.contains(node));
        }
    }
}

/// One node reaches only the first process of the twinned node; the other nodes reach both processes. Messages to those
/// other nodes are late, one kind at a time. The first process therefore answers clients in step with the single node,
/// and the second process in step with the other nodes.
fn uneven(generator: &Generator, twin: &Fault) -> Vec<Fault> {
    let Generator { scenario, nodes, mode, seed, .. } = generator;
    let twinned = match &twin.fault {
        FaultKind::Twin(Twin { nodes: twinned, .. }) if twinned.len() < nodes.len() => twinned,
        _ => return vec![twin.clone()],
    };

    let mut chance = seed.stream("twin/late");
    let mut rest: Vec<String> = nodes.iter().filter(|node| !twinned.contains(node)).cloned().collect();
    let first = vec![rest.remove(chance.random_range(0..rest.len()))];
    let fault = FaultKind::Twin(Twin { nodes: twinned.clone(), first, second: Vec::new() });
    let begins = |at_ms| Onset::At { at_ms };
    let mut faults = vec![Fault { id: 0, begins: begins(100), lasts_ms: scenario.stop_ms, fault, ..twin.clone() }];

    let mut at_ms = chance.random_range(150..400);
    for id in 1.. {
        if at_ms >= scenario.stop_ms {
            break;
        }
        let lasts_ms = chance.random_range(200..800);
        let message =
            mode.properties.message_kinds.iter().take(DECIDING).choose(&mut chance).map(|kind| (*kind).to_owned());
        let by_ms = chance.random_range(20..=150);
        let from = Vec::new();
        let to = rest.clone();
        let late = LateMessage { message, from, to, nth: 1, count: None, by_ms, copy: false };
        let fault_seed = seed.below(&format!("fault/late/{id}")).0;
        faults.push(Fault {
            id,
            seed: fault_seed,
            begins: begins(at_ms),
            lasts_ms,
            fault: FaultKind::LateMessage(late),
        });
        at_ms += lasts_ms;
    }
    faults
}

/// Draws the fault. It lasts for a large part of the run, because the two processes need time to disagree. It targets
/// the node whose disk may be damaged, so that no second node counts as faulty.
fn fault(generator: &Generator, faults: &[Fault]) -> Option<Fault> {
    let Generator { scenario, nodes, mode, seed, .. } = generator;
    let mut chance = seed.stream("twin");
    let is_drawn =
        scenario.kinds().is_none() && Kind::Twin.is_in(&mode.properties.endures) && chance.random_bool(SHARE);
    // A node that never returns is faulty already.
    if !is_drawn || faults.iter().any(|fault| fault.lasts_ms == LASTING_MS) {
        return None;
    }
    let own = seed.below("fault/twin");
    let frail = schedule::frail(nodes, mode.properties.recovery, &mut seed.stream("frail"));
    let (roles, focus, own_chance) = (mode.properties.roles, Focus::Nobody, &mut own.stream("what"));
    let draw = Draw { nodes, frail: &frail, roles, drift_bound: None, focus, chance: own_chance };
    let begins = Onset::At { at_ms: chance.random_range(0..=scenario.stop_ms / 2) };
    let lasts_ms = chance.random_range(scenario.stop_ms / 4..=scenario.stop_ms);
    Some(Fault { id: 0, seed: own.0, begins, lasts_ms, fault: Kind::Twin.draw(draw) })
}
