//! Tests the causes of a failure: changes one part of the failing plan, and runs it again.
//!
//! ```text
//!   each fault ──► without it, and with a milder kind ──► the last change that passes ──► where the two runs differ
//!                  if none passes: shorter faults, other latencies, one operation less ──┘
//! ```

mod actions;
mod changes;
mod differences;
mod operations;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Outcome, parallel};
use shakedown_results::explanation::{Change, Experiment, NearestPass, Trial};
use shakedown_results::traffic::Traffic;
use shakedown_results::{FaultRecord, VerdictWord};

use crate::capture;
use crate::catalogue::{JudgedRun, Pairing, plan_text};
use crate::runner::MILLISECOND;
use crate::shrink::{Failure, invocations, milder};

pub use changes::{apply, replay};

/// A run with more messages takes a second or longer, so it gets fewer experiments.
const MESSAGES_OF_A_LONG_RUN: u64 = 100_000;
/// With more operations, other latencies change too much of a run to point at a mistake.
const OPERATIONS_OF_A_LARGE_PLAN: usize = 200;
/// The number of other latencies to try.
const TIMINGS: u64 = 8;
/// The number of operations to leave out, one at a time.
const OPERATIONS: usize = 12;

/// Runs the experiments for a failing run, and compares it with the nearest one that passes. Runs none if the plan has
/// too many faults.
pub fn run(
    pairing: &dyn Pairing,
    failing: &JudgedRun,
    traffic: &Traffic,
    threads: usize,
) -> (Vec<Experiment>, Option<NearestPass>) {
    let mut faults: Vec<&FaultRecord> =
        failing.record.applied_faults.iter().filter(|fault| fault.began.is_some()).collect();
    faults.shared_sort_by_key(|fault| fault.began);
    let is_long = failing.record.messages.sent > MESSAGES_OF_A_LONG_RUN;
    let most_faults = match (failing.record.is_reduced(), is_long) {
        (true, false) => 16,
        (false, false) => 8,
        (_, true) => 2,
    };
    let Some(failure) = Failure::with_harm(failing).filter(|_| faults.len() <= most_faults) else {
        return (Vec::new(), None);
    };
    let test = |change: &Change, is_wanted: &(dyn Fn(&JudgedRun) -> bool + Sync)| {
        let run = replay(pairing, failing, change);
        let result = run.as_ref().map_or(Trial::Undecided, |run| result(&failure, run));
        let passing = run.filter(|run| result == Trial::Passed && is_wanted(run));
        (Experiment { change: change.clone(), result }, passing.map(|run| run.plan))
    };
    let changes: Vec<Change> = faults.iter().flat_map(|fault| changes_of_fault(pairing, failing, fault.id)).collect();
    let tested = parallel::map_until(threads, &changes, |change| test(change, &|_| true), |_| false);
    let experiments = tested.iter().map(|(experiment, _)| experiment.clone()).collect();
    // The last change that passes concerns the latest fault, and is its milder kind if that passes.
    let passed = tested.into_iter().rfind(|(_, passing)| passing.is_some()).or_else(|| {
        let changes = if is_long { Vec::new() } else { other_changes(failing, &failure, &faults) };
        // A run that passes because the wrong operation timed out has no correct result to show.
        let wrong = operations::proof(&failure, failing).pop().filter(|wrong| wrong.outcome() != Outcome::Info);
        let is_answered = |run: &JudgedRun| {
            let counterpart = wrong.and_then(|wrong| operations::counterpart(wrong, failing, run));
            counterpart.is_none_or(|counterpart| counterpart.outcome() != Outcome::Info)
        };
        parallel::map_until(threads, &changes, |change| test(change, &is_answered), |(_, passing)| passing.is_some())
            .pop()
    });
    let nearest = passed.and_then(|(Experiment { change, .. }, plan)| {
        let (passing, passing_traffic) = capture::run(pairing, plan?).ok()?;
        let differences = differences::between(&failure, (failing, traffic), (&passing, &passing_traffic));
        let plan = Some(plan_text(&passing.plan));
        // A system that is not deterministic may fail this time.
        (result(&failure, &passing) == Trial::Passed).then_some(NearestPass { change, differences, plan })
    });
    (experiments, nearest)
}

fn result(failure: &Failure, run: &JudgedRun) -> Trial {
    match run.record.verdict {
        // A pairing may count an anomaly that the mode allows, so the verdict comes second.
        _ if failure.is_in(run) => Trial::Failed,
        VerdictWord::Valid => Trial::Passed,
        VerdictWord::Invalid => Trial::FailedOtherwise,
        VerdictWord::Unknown => Trial::Undecided,
    }
}

fn changes_of_fault(pairing: &dyn Pairing, failing: &JudgedRun, id: u32) -> impl Iterator<Item = Change> + use<> {
    let planned = failing.spec().faults.into_iter().find(|fault| fault.id == id);
    let milder = planned.and_then(|fault| milder(pairing, &failing.plan, &fault));
    let milder = milder.map(|milder| Change::Milder { fault: id, kind: milder.kind().name().to_owned() });
    [Change::Without { fault: id }].into_iter().chain(milder)
}

/// The changes to try if no removed or milder fault gives a pass, the smallest first.
fn other_changes(failing: &JudgedRun, failure: &Failure, faults: &[&FaultRecord]) -> Vec<Change> {
    let shorter = faults.last().and_then(|fault| {
        let lasts_ms = (fault.ended? - fault.began?) / MILLISECOND / 2;
        (lasts_ms > 0).then_some(Change::Shorter { fault: fault.id, lasts_ms })
    });
    if failing.plan.operations() > OPERATIONS_OF_A_LARGE_PLAN {
        return shorter.into_iter().collect();
    }
    let seed = failing.plan.branch.map_or(0, |branch| branch.seed);
    let retimed = (1..=TIMINGS).map(|nth| Change::Retimed { seed: seed.wrapping_add(nth) });
    let wrong = operations::proof(failure, failing).pop().map(|wrong| wrong.index());
    let mut planned: Vec<u64> = invocations(failing).into_iter().flatten().map(|invoked| invoked.index).collect();
    // A run without the wrong operation has no correct result to show.
    planned.retain(|index| Some(*index) != wrong);
    planned.sort_unstable();
    let fewer = planned.into_iter().rev().take(OPERATIONS).map(|operation| Change::WithoutOperation { operation });
    shorter.into_iter().chain(retimed).chain(fewer).collect()
}
