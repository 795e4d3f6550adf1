//! Tests the causes of a failure: changes one part of the failing plan, and runs it again.
//!
//! ```text
//!   each fault ──► without it, and with a milder kind ──► the last change that passes ──► where the two runs differ
//!                  if none passes: shorter faults, other latencies, one operation less ──┘
//! ```
//!
//! A change that ends the failure is also run with other latencies, because it may only have shifted the timing. The
//! control is the unchanged plan under the same latencies.

mod actions;
mod changes;
mod differences;
mod operations;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Outcome, parallel};
use shakedown_results::explain::explanation::{Change, Experiment, NearestPass, Timings, Trial};
use shakedown_results::record::traffic::Traffic;
use shakedown_results::{FaultRecord, VerdictWord};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::MILLISECOND;

use crate::campaign::harm;
use crate::catalogue::{JudgedRun, Pairing, plan_text};
use crate::failure::capture;
use crate::failure::shrink::{Failure, invocations, milder};
use crate::failure::variants::retimed;

pub use changes::{apply, replay};

/// A run with more messages takes a second or longer, so it gets fewer experiments.
const MESSAGES_OF_A_LONG_RUN: u64 = 100_000;
/// With more operations, other latencies change too much of a run to point at a mistake.
const OPERATIONS_OF_A_LARGE_PLAN: usize = 200;
/// The number of other latencies to try.
const TIMINGS: u64 = 8;
/// The number of operations to leave out, one at a time.
const OPERATIONS: usize = 12;

/// The number of other latencies under which the failing plan is counted.
const COUNTED_TIMINGS: u64 = 10;
/// A large plan or a long run is counted under only this many other latencies.
const TIMINGS_OF_A_LARGE_PLAN: u64 = 3;
/// A change is tried under enough timings for the unchanged plan to fail this often on average.
const EXPECTED_FAILURES: usize = 4;

#[derive(Default)]
pub struct Results {
    pub experiments: Vec<Experiment>,
    pub nearest: Option<NearestPass>,
    pub timings: Option<Timings>,
}

/// Runs the experiments for a failing run, and compares it with the nearest one that passes. Runs none if the plan has
/// too many faults.
pub fn run(pairing: &dyn Pairing, failing: &JudgedRun, traffic: &Traffic, threads: usize) -> Results {
    let mut faults: Vec<&FaultRecord> =
        failing.record.applied_faults.iter().filter(|fault| fault.began.is_some()).collect();
    faults.shared_sort_by_key(|fault| fault.began);

    let most_faults = match (failing.record.is_reduced(), is_long(failing)) {
        (true, false) => 16,
        (false, false) => 8,
        (_, true) => 2,
    };
    let Some(failure) = Failure::with_harm(failing).filter(|_| faults.len() <= most_faults) else {
        return Results::default();
    };

    let plan = &failing.plan;
    let mut bench = Bench { pairing, failing, failure, threads, timings: Vec::new() };
    let timings = bench.count_timings(plan);

    let changes: Vec<Change> = faults.iter().flat_map(|fault| changes_of_fault(pairing, plan, fault.id)).collect();
    let tested = parallel::map_until(threads, &changes, |change| bench.test(change), |_| false);
    let experiments = tested.iter().map(|(experiment, _)| experiment.clone()).collect();

    // The last change that passes concerns the latest fault, and is its milder kind if that passes.
    let passed = tested.into_iter().rev().find_map(|(experiment, passing)| Some((experiment.change, passing?)));
    let passed = passed.or_else(|| bench.other_pass(&faults));
    Results {
        experiments,
        timings: Some(timings),
        nearest: passed.and_then(|(change, plan)| bench.compare(change, plan, traffic)),
    }
}

/// The most runs that [`run`] may make.
pub(crate) fn most_runs(failing: &JudgedRun) -> usize {
    let timings = counted_timings(failing) as usize;
    let of_faults = 2 * failing.plan.faults.len() * (1 + timings);
    let other_changes = 1 + TIMINGS as usize + OPERATIONS;
    // The nearest pass is recorded with and without logs.
    timings + of_faults + other_changes + 2
}

fn counted_timings(failing: &JudgedRun) -> u64 {
    if is_small(failing) { COUNTED_TIMINGS } else { TIMINGS_OF_A_LARGE_PLAN }
}

fn is_long(run: &JudgedRun) -> bool {
    run.record.messages.sent > MESSAGES_OF_A_LONG_RUN
}

/// True if dozens of further runs are affordable.
fn is_small(run: &JudgedRun) -> bool {
    !is_long(run) && run.plan.operations() <= OPERATIONS_OF_A_LARGE_PLAN
}

struct Bench<'a> {
    pairing: &'a dyn Pairing,
    failing: &'a JudgedRun,
    failure: Failure,
    threads: usize,
    /// The other latencies under which a cause is tested.
    timings: Vec<u64>,
}

impl Bench<'_> {
    fn fails(&self, plan: &Plan, timing: u64) -> bool {
        self.pairing.run(retimed(plan, timing)).is_ok_and(|run| self.failure.is_in(&run))
    }

    /// Also prefers the failing timings for the causes, since a pass says most under those.
    fn count_timings(&mut self, plan: &Plan) -> Timings {
        let all = Vec::from_iter(1..=counted_timings(self.failing));
        let mut runs = parallel::map_until(self.threads, &all, |nth| (*nth, self.fails(plan, *nth)), |_| false);
        runs.shared_sort_by_key(|(_, fails)| !fails);

        let timings = Timings { failed: runs.iter().filter(|(_, fails)| *fails).count(), tried: runs.len() };
        let of_a_cause = (EXPECTED_FAILURES * timings.tried).checked_div(timings.failed).unwrap_or(0);
        self.timings = runs.iter().take(of_a_cause).map(|(nth, _)| *nth).collect();
        timings
    }

    /// Also returns the changed plan if it passes under all timings.
    fn test(&self, change: &Change) -> (Experiment, Option<Plan>) {
        let mut experiment =
            Experiment { change: change.clone(), result: Trial::Undecided, fails_retimed: false, ends_harm: false };
        let Some(run) = replay(self.pairing, self.failing, change) else { return (experiment, None) };

        let plan = &run.plan;
        experiment.result = result(&self.failure, &run);
        experiment.ends_harm = harm::has_harm(&self.failing.record) && harm::is_harmless_step(&run.record);
        experiment.fails_retimed =
            experiment.result != Trial::Failed && self.timings.iter().any(|nth| self.fails(plan, *nth));
        let passes = experiment.result == Trial::Passed && !experiment.fails_retimed;
        (experiment, passes.then_some(run.plan))
    }

    /// The first of [`other_changes`] that passes.
    fn other_pass(&self, faults: &[&FaultRecord]) -> Option<(Change, Plan)> {
        let Bench { pairing, failing, failure, .. } = self;
        let changes = if is_long(failing) { Vec::new() } else { other_changes(failing, failure, faults) };
        let wrong = operations::proof(failure, failing).pop().filter(|wrong| wrong.outcome() != Outcome::Info);

        let passing = |change: &Change| {
            let run = replay(*pairing, failing, change).filter(|run| result(failure, run) == Trial::Passed)?;
            // A run that passes because the wrong operation timed out has no correct result to show.
            let counterpart = wrong.and_then(|wrong| operations::counterpart(wrong, failing, &run));
            let is_answered = counterpart.is_none_or(|counterpart| counterpart.outcome() != Outcome::Info);
            is_answered.then(|| (change.clone(), run.plan))
        };
        parallel::map_until(self.threads, &changes, passing, Option::is_some).pop()?
    }

    fn compare(&self, change: Change, plan: Plan, traffic: &Traffic) -> Option<NearestPass> {
        let (passing, passing_traffic) = capture::run(self.pairing, plan).ok()?;
        let differences = differences::between(&self.failure, (self.failing, traffic), (&passing, &passing_traffic));
        let plan = Some(plan_text(&passing.plan));

        // A system that is not deterministic may fail this time.
        (result(&self.failure, &passing) == Trial::Passed).then_some(NearestPass { change, differences, plan })
    }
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

fn changes_of_fault(pairing: &dyn Pairing, plan: &Plan, id: u32) -> impl Iterator<Item = Change> + use<> {
    let planned = plan.faults.iter().find(|fault| fault.id == id);
    let milder = planned.and_then(|fault| milder(pairing, plan, fault));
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
