//! Replaces the later part of a plan by outages that outlast the timeouts of production.
//!
//! ```text
//!   operations   ||| ||| ||| ||||||||   |    |    |    |   ||||||||     |     |     |     | ||| |||
//!   faults        []            [        an outage        ]   [        another one         ]
//! ```
//!
//! An outage begins amid a burst of operations, so that it meets requests in progress. Few operations follow until its
//! end, and the run skips the time between them. Some seeds have a single outage instead, which lasts ten minutes or
//! gets half of all operations.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{Disturbance, Generator};
use crate::faults::{Injector, Kind, Need, one_of};
use crate::plan::{Fault, LASTING_MS, Onset, Plan};
use crate::simulation::chance::Seed;

/// Faults after which a process continues with what it knew before are drawn more often.
const KINDS: [Kind; 9] = [
    Kind::Pause,
    Kind::Pause,
    Kind::Pause,
    Kind::Partition,
    Kind::Partition,
    Kind::Stall,
    Kind::Stall,
    Kind::Kill,
    Kind::PowerLoss,
];

/// The operations of each client in the burst, in the rest of the outage, and in both. The burst only has to last
/// until the outage begins: what is left of it times out one by one, and piles up in the service.
const BURST: usize = 8;
const SPARSE: usize = 6;
const OPERATIONS: usize = BURST + SPARSE;

/// The range from which an outage's duration is drawn, on a logarithmic scale.
const SHORTEST_MS: f64 = 6_000.0;
const LONGEST_MS: f64 = 120_000.0;
/// The limit for one run. Outages lengthen the run beyond its planned time.
const MAX_OUTAGES: usize = 12;
/// Longer than the usual lifetimes of tokens, leases and entries of caches.
pub(crate) const VERY_LONG_MS: u64 = 600_000;
/// No further outage is added once the timers of the idle processes would fire this often. That costs about as much as
/// two ordinary runs.
const IDLE_TURNS: u64 = 8_000;

pub(crate) fn insert(generator: &Generator, plan: &mut Plan, not_before_ms: &mut [u64]) {
    let seed = Seed(plan.seed).below("outages");
    let chance = &mut seed.stream("when");
    let kinds = match generator.disturbance() {
        Disturbance::Sparse(kinds) => kinds,
        _ => generator.felt(&KINDS),
    };

    // Some operations come before the first outage, and some after the last.
    let most = MAX_OUTAGES.min((not_before_ms.len() / OPERATIONS).saturating_sub(2));
    if most == 0 || kinds.is_empty() || plan.stop_ms > LASTING_MS / 2 {
        return;
    }

    // The turns are rounded, so that a small change of the service changes no plan.
    let affordable_ms = 1_000 * IDLE_TURNS / generator.usage().idle_turns.next_power_of_two();
    let (lengths, each) = match generator.number % 16 {
        7 if affordable_ms >= VERY_LONG_MS / 2 => (vec![VERY_LONG_MS], OPERATIONS),
        15 => (lengths(1, affordable_ms, chance), OPERATIONS.max(not_before_ms.len() / 2)),
        _ => (lengths(most, affordable_ms, chance), OPERATIONS),
    };

    let (earlier, afterwards) = not_before_ms.split_at_mut(not_before_ms.len() - OPERATIONS);
    let first = earlier.len() - lengths.len() * each;
    assert!(first > 0, "some operations come before the first outage");
    let mut now_ms = earlier[first];

    // The clients have to catch up first. Otherwise their backlog would replace the burst and fill the idle time.
    let calm_ms = now_ms / 4;
    end_faults(&mut plan.faults, calm_ms);
    for late in plan.search.triggers.extract_if(.., |trigger| trigger.after_ms >= calm_ms) {
        plan.faults.retain(|fault| !late.starts(&fault.begins));
    }
    plan.heal_all();

    for (operations, lasts_ms) in earlier[first..].chunks_mut(each).zip(lengths.iter().copied()) {
        let at_ms = now_ms + chance.random_range(10..=100);
        operations[..BURST].fill(now_ms);
        for (nth, time) in (1..).zip(&mut operations[BURST..]) {
            *time = now_ms + nth * lasts_ms / (each - BURST) as u64;
        }

        let kind = *kinds.choose(chance).expect("there is a kind");
        for target in targets(generator, plan, kind, chance) {
            let id = plan.next_fault_id();
            let fault = generator.fault_of(&target, kind, chance);
            plan.faults.push(Fault::new(id, seed.below(&id.to_string()).0, Onset::At { at_ms }, lasts_ms, fault));
        }

        // Connections take a while to come back.
        now_ms = at_ms + lasts_ms + chance.random_range(0..2_000);
    }

    // `Invariant::finish` is asked only once, so a backoff that began in the last outage must be over by then.
    if generator.profile.has_invariants {
        now_ms += lengths[lengths.len() - 1];
    }

    let later_by = now_ms.saturating_sub(afterwards[0]);
    afterwards.iter_mut().for_each(|time| *time += later_by);
    plan.stop_ms += later_by;
}

fn lengths(most: usize, affordable_ms: u64, chance: &mut Xoshiro256PlusPlus) -> Vec<u64> {
    assert!(most > 0, "at least one length is drawn");

    let mut lengths = Vec::new();
    while lengths.len() < most && lengths.iter().sum::<u64>() <= affordable_ms {
        lengths.push(chance.random_range(SHORTEST_MS.ln()..LONGEST_MS.ln()).exp() as u64);
    }
    lengths
}

/// Ends the faults that have fixed times. A test that asks for a signal gets it in every seed.
fn end_faults(faults: &mut Vec<Fault>, end_ms: u64) {
    faults.retain(|fault| fault.lasts_ms < LASTING_MS);
    faults.retain_mut(|fault| match fault.begins {
        Onset::At { at_ms } if !fault.kind().needs(Need::Signals) => {
            fault.lasts_ms = fault.lasts_ms.min(end_ms.saturating_sub(at_ms));
            at_ms < end_ms
        }
        _ => true,
    });
}

/// Nodes, or a role.
fn targets(generator: &Generator, plan: &Plan, kind: Kind, chance: &mut Xoshiro256PlusPlus) -> Vec<String> {
    if !generator.mode.properties.roles.is_empty() && chance.random_bool(0.5) {
        return vec![one_of(generator.mode.properties.roles, chance)];
    }

    let mut nodes = plan.nodes.clone();
    nodes.retain(|node| kind.runs_in(Injector::ServerInStep) || !generator.profile.servers.contains_key(node));
    let drawn = nodes.choose(chance).expect("a plan has a node that is no server");

    // Replicas that never talk to each other need no majority, so one can continue while all others are cut off.
    let replicas = &generator.nodes;
    if !generator.usage().peers && replicas.len() > 2 && replicas.contains(drawn) {
        return replicas.iter().filter(|replica| *replica != drawn).cloned().collect();
    }
    vec![drawn.clone()]
}
