//! A **witness of sequential consistency**: one legal order, found by following real time. It decides histories whose
//! values repeat, and whose writes are ordered well but whose reads may be stale, as in ZooKeeper.
//!
//! ```text
//!   p0  ├─ x := 1 ─┤├─ x := 2 ─┤├─ x := 1 ─┤
//!   p1                                        ├─ x → nil ─┤├─ x → 2 ─┤      order: nil, 1, 2, 2, 1
//! ```
//!
//! *Method:* a depth-first search over the order of writes. It works on values, so it never chooses which write a read
//! saw. A read runs as soon as it is next in its process and its value is there, which loses no order. A write runs
//! only if no operation is left that completed before its invocation. A branch ends as soon as it overwrites a value
//! that some read still needs, and that no write can restore in time. An operation of unknown outcome runs only soon
//! after its invocation, and only if a process waits for its value: used up early, it would be missed much later. Where
//! the search stalls, these rules are relaxed step by step, for that stretch of the history only.
//!
//! An order proves sequential consistency and all weaker levels. Failure to find one proves nothing.
//!
//! *Cost:* O(n log n) if wrong choices show soon.

mod prefix;
mod steps;

use std::ops::RangeInclusive;

use rustc_hash::FxHashSet;

use super::limits::Limits;
use crate::history::{EventPosition, NEVER};
use prefix::Prefix;
use steps::StepId;

pub(super) use steps::Steps;

/// How far an order may depart from real time. All distances are numbers of events.
#[derive(Clone, Copy)]
struct Leeway {
    /// How long after the completion of an operation that is left a write may have been invoked.
    slack: EventPosition,
    /// How long after its invocation an operation of unknown outcome may run.
    lifetime: EventPosition,
    /// The number of event positions before a stall at which this leeway begins.
    reach: EventPosition,
    /// The number of configurations without progress that count as a stall.
    patience: u64,
}

const LEEWAYS: [Leeway; 7] = [
    Leeway { slack: 0, lifetime: 64, reach: 0, patience: 1_000 },
    Leeway { slack: 0, lifetime: 1_024, reach: 32, patience: 1_000 },
    Leeway { slack: 0, lifetime: NEVER, reach: 32, patience: 2_000 },
    Leeway { slack: 0, lifetime: NEVER, reach: 512, patience: 10_000 },
    Leeway { slack: 32, lifetime: NEVER, reach: 512, patience: 20_000 },
    Leeway { slack: 512, lifetime: NEVER, reach: 2_048, patience: 50_000 },
    Leeway { slack: NEVER, lifetime: NEVER, reach: NEVER, patience: 100_000 },
];

/// Approximate memory of a step, with its entries in the sets and its place on the stack of the search.
const STEP_BYTES: u64 = 200;

/// Approximate memory of a visited configuration.
const CONFIGURATION_BYTES: u64 = 24;

/// A place at which the search has to choose a write.
struct Choice {
    /// The length of the order, and the first completion among the steps that are left.
    depth: usize,
    due: EventPosition,
    leeway: Leeway,
    candidates: Vec<StepId>,
}

/// Returns true if it finds a legal order within the limits.
pub(super) fn exists(steps: &Steps, limits: &Limits) -> bool {
    let mut progress = limits.start_phase("searching for an order", steps.all.len());
    let bytes = |visited: usize| steps.all.len() as u64 * STEP_BYTES + visited as u64 * CONFIGURATION_BYTES;
    if progress.check_bytes(bytes(0)).is_err() {
        return false;
    }

    let mut prefix = Prefix::new(steps);
    let root = prefix.len();
    let mut visited = FxHashSet::default();
    let mut choices: Vec<Choice> = Vec::new();
    // The stretches with more than the least leeway, in the order of their ends.
    let mut relaxed: Vec<(RangeInclusive<EventPosition>, usize)> = Vec::new();
    let mut furthest = 0;
    let mut level = 0; // An index into `LEEWAYS`.
    let mut stalled = 0; // Configurations since `furthest` or `level` changed.
    let mut configurations = 0;
    let mut is_alive = true; // False if the last write ended its branch.

    while let Some(due) = prefix.due() {
        configurations += 1;
        stalled += 1;
        let within_limits = progress.pause().and(progress.check_configurations(configurations));
        if within_limits.and(progress.check_bytes(bytes(visited.len()))).is_err() {
            return false;
        }

        if is_alive && due > furthest {
            (furthest, level, stalled) = (due, 0, 0);
        }
        if is_alive && visited.insert(prefix.hash) {
            let later = relaxed.iter().rev().take_while(|(stretch, _)| *stretch.end() >= due);
            let levels = later.filter(|(stretch, _)| stretch.contains(&due)).map(|(_, level)| *level);
            let leeway = LEEWAYS[levels.max().unwrap_or(0)];
            choices.push(Choice { depth: prefix.len(), due, leeway, candidates: prefix.candidates(leeway) });
        }

        // Try the next candidate of the deepest choice that has one.
        while choices.pop_if(|choice| choice.candidates.is_empty()).is_some() {}
        if let Some(choice) = choices.last_mut().filter(|_| stalled <= LEEWAYS[level].patience) {
            prefix.undo_to(choice.depth);
            is_alive = choice.candidates.pop().is_some_and(|step| prefix.write(step, choice.leeway));
            continue;
        }

        // The search has stalled or has no candidate left: repeat the last stretch with more leeway.
        (level, stalled, is_alive) = (level + 1, 0, true);
        let Some(leeway) = LEEWAYS.get(level) else { return false };
        let from = furthest.saturating_sub(leeway.reach);
        relaxed.push((from..=furthest, level));
        choices.truncate(choices.partition_point(|choice| choice.due < from));
        prefix.undo_to(choices.pop().map_or(root, |choice| choice.depth));
        visited = FxHashSet::default();
    }
    true
}
