//! Bounds a history [with ties](History::has_ties) by histories without them, which every checker can judge with its
//! fastest method and its usual proofs.
//!
//! ```text
//!   the ties of one process in each tick   fewer constraints   a violation stands
//!   the ties of all, interleaved           more constraints    a pass stands
//! ```

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Instant;

use rustc_hash::FxHashMap;
use shakedown_history::internal::TieOrder;

use crate::invariants::{self, Invariant, InvariantMismatch, Options, Report};
use crate::{Anomaly, Budget, History, Verdict, linearizability};

use super::subset::Subset;

/// The number of interleavings that are tried.
const INTERLEAVINGS: u64 = 32;

/// The number of processes that are tried for a better proof.
const SUSPECTS: usize = 8;

/// The factor by which the budget grows in each round, and the number of rounds before the whole budget.
const GROWTH: u64 = 16;
const ROUNDS: u32 = 2;

type Checker<'a, E> = &'a dyn Fn(&History) -> Result<Verdict, E>;

/// Decides linearizability. `check` is exact, but has only a plain search for ties.
pub(super) fn linearizable<E>(
    history: &History,
    budget: &Budget,
    check: &dyn Fn(&History, &Budget) -> Result<Verdict, E>,
) -> Result<Verdict, E> {
    if !history.has_ties() {
        return check(history, budget);
    }

    for round in 0..ROUNDS {
        let configurations = (20_000 + 4 * history.len() as u64) * GROWTH.pow(round);
        let short = Budget { configurations: configurations.min(budget.configurations), ..*budget };
        let check = |history: &History| check(history, &short);

        match check(history)? {
            Verdict::Invalid(anomalies) if anomalies[0].unreduced => {
                return with_better_proof(history, anomalies, &check);
            }
            Verdict::Unknown(_) => {}
            decided => return Ok(decided),
        }
        if let violation @ Verdict::Invalid(_) = of_each_process(history, budget, &check)? {
            return Ok(violation);
        }
        if has_valid_interleaving(history, INTERLEAVINGS.pow(round), budget, &check)? {
            return Ok(Verdict::Valid);
        }
    }
    check(history, budget)
}

/// Judges an invariant. Most rules compare an operation with its predecessors, which takes the ties of one process.
pub(super) fn invariant(
    history: &History,
    invariant: Invariant,
    options: &Options,
    budget: &Budget,
) -> Result<Report, InvariantMismatch> {
    let report = invariants::judge(history, invariant, options)?;
    let uses_time = invariant.needs_real_time(options) || invariant == Invariant::Kafka;
    if !history.has_ties() || !uses_time || matches!(report.verdict, Verdict::Invalid(_)) {
        return Ok(report);
    }

    let last_figures = Cell::new(Vec::new());
    let check = |history: &History| {
        let report = invariants::judge(history, invariant, options)?;
        last_figures.set(report.figures);
        Ok::<_, InvariantMismatch>(report.verdict)
    };
    if has_valid_interleaving(history, 1, budget, &check)? {
        return Ok(report);
    }

    let needs_order = invariant == Invariant::Bank;
    Ok(match of_each_process(history, budget, &check)? {
        verdict @ Verdict::Invalid(_) => Report { verdict, figures: last_figures.take(), ..report },
        verdict @ Verdict::Unknown(_) => Report { verdict, ..report },
        Verdict::Valid if !needs_order || has_valid_interleaving(history, INTERLEAVINGS, budget, &check)? => report,
        Verdict::Valid => Report { verdict: linearizability::undecided_ties(), ..report },
    })
}

fn bound<E>(history: &History, order: TieOrder<'_>, check: Checker<'_, E>) -> Result<Verdict, E> {
    let bound = Subset::without_ties(history, order);
    Ok(bound.translate(check(&bound.history)?))
}

fn is_late(budget: &Budget) -> bool {
    budget.deadline.is_some_and(|deadline| Instant::now() > deadline)
}

fn with_better_proof<E>(history: &History, anomalies: Vec<Anomaly>, check: Checker<'_, E>) -> Result<Verdict, E> {
    let suspects: BTreeSet<u32> = anomalies[0].proof.iter().map(|id| history.operation(*id).process()).collect();
    for process in suspects.into_iter().take(SUSPECTS) {
        if let violation @ Verdict::Invalid(_) = bound(history, TieOrder::OfOne(&|_| Some(process)), check)? {
            return Ok(violation);
        }
    }
    Ok(Verdict::Invalid(anomalies))
}

/// Checks until each process has had all its ties at once. Processes that never tie in the same tick share a check.
fn of_each_process<E>(history: &History, budget: &Budget, check: Checker<'_, E>) -> Result<Verdict, E> {
    let mut waiting: BTreeSet<u32> = history.operations().map(|operation| operation.process()).collect();
    while !waiting.is_empty() {
        if is_late(budget) {
            return Ok(linearizability::undecided_ties());
        }

        let displaced = RefCell::new(BTreeSet::new());
        let select = |processes: &[u32]| {
            let mut displaced = displaced.borrow_mut();
            let rivals = processes.iter().copied().filter(|process| waiting.contains(process));
            let selected = rivals.clone().find(|process| !displaced.contains(process));
            displaced.extend(rivals.filter(|process| Some(*process) != selected));
            selected
        };
        let verdict = bound(history, TieOrder::OfOne(&select), check)?;
        if verdict != Verdict::Valid {
            return Ok(verdict);
        }
        waiting = displaced.take();
    }
    Ok(Verdict::Valid)
}

/// After each violation, shuffles the ticks of its operations.
fn has_valid_interleaving<E>(history: &History, tries: u64, budget: &Budget, check: Checker<'_, E>) -> Result<bool, E> {
    let mut seeds: FxHashMap<u64, u64> = FxHashMap::default();
    for seed in (1..=tries).take_while(|_| !is_late(budget)) {
        let verdict = bound(history, TieOrder::Interleaved(&|time| seeds.get(&time).copied().unwrap_or(0)), check)?;
        let Verdict::Invalid(anomalies) = verdict else { return Ok(verdict == Verdict::Valid) };

        let operations = anomalies.iter().flat_map(Anomaly::operations).map(|id| history.operation(id));
        let times = operations.flat_map(|one| [one.invoked_at(), one.completed_at()]).flatten();
        seeds.extend(times.map(|time| (time, seed)));
    }
    Ok(false)
}
