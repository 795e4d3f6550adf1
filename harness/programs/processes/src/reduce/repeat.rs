//! Replays and reduces real runs. One plan gives different runs, so both count how often it fails.

use shakedown_checkers::parallel;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::reproduce::{Effort, Reduction, Repetitions, Replay, Reproducer, RunError, unless_aborted};
use shakedown_results::record::programs;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::plan::{Plan, PlanError};

use crate::reduce::reduce;

/// The result of running one plan several times.
pub struct Repeated {
    /// The first run with the worst verdict. Its record has the [counts](RunRecord::repetitions).
    pub run: JudgedRun,
    /// The records of all runs.
    pub records: Vec<RunRecord>,
}

/// Runs a plan `times` times, at least once, and passes each record to `report`.
///
/// # Errors
/// If the plan is invalid, or a run is aborted.
pub fn repeat(
    pairing: &dyn Pairing,
    plan: &Plan,
    times: usize,
    report: &dyn Fn(&RunRecord),
) -> Result<Repeated, PlanError> {
    sample(pairing, plan, Repetitions::new(times, report)).map_err(RunError::into_plan_error)
}

/// Removes faults, operations and idle time while the plan still breaks the same claim, for at most `plans` smaller
/// plans. Returns `None` if the whole plan does not fail within `times` runs.
///
/// # Errors
/// As [`repeat`].
pub fn shrink(
    pairing: &dyn Pairing,
    original: &Plan,
    (times, plans): (usize, usize),
    report: &dyn Fn(&RunRecord),
) -> Result<Option<JudgedRun>, PlanError> {
    Sampling::SERVERS.shrink(pairing, original, plans, Repetitions::new(times, report))
}

/// The reproducer of real runs.
pub(crate) struct Sampling {
    /// The default of `--jobs`, if it is not the number of cores.
    pub jobs: Option<usize>,
    /// The number of rounds of smaller plans.
    pub rounds: usize,
    pub shortens_faults: bool,
}

impl Sampling {
    /// Servers take seconds to start, and as long to react to a fault.
    pub(crate) const SERVERS: Sampling = Sampling { jobs: None, rounds: 4, shortens_faults: false };
    /// These nodes mostly wait.
    pub(crate) const MAELSTROM: Sampling = Sampling { jobs: Some(5), rounds: 10, shortens_faults: true };

    pub(crate) fn shrink(
        &self,
        pairing: &dyn Pairing,
        original: &Plan,
        plans: usize,
        repetitions: Repetitions<'_>,
    ) -> Result<Option<JudgedRun>, PlanError> {
        let effort = Effort { runs: plans, threads: self.jobs.unwrap_or(1), work: None, interrupted: None };
        match reduce(pairing, original, self, effort, repetitions).map_err(RunError::into_plan_error)? {
            Reduction::Reduced { run, .. } => Ok(Some(*run)),
            Reduction::NoFailure(_) | Reduction::NotReproduced => Ok(None),
        }
    }
}

impl Reproducer for Sampling {
    fn usual_jobs(&self) -> usize {
        self.jobs.unwrap_or_else(parallel::cores)
    }

    fn is_exact(&self) -> bool {
        false
    }

    fn replay(&self, pairing: &dyn Pairing, plan: Plan, repetitions: Repetitions<'_>) -> Result<Replay, RunError> {
        // A repetition must not replace the recorded run.
        let plan = Plan { name: format!("{}-replayed", plan.name_and_hash().0), ..plan }.sealed();
        let Repeated { run, records } = sample(pairing, &plan, repetitions)?;
        Ok(Replay::Sampled { worst: run, records })
    }

    fn reduce(
        &self,
        pairing: &dyn Pairing,
        plan: Plan,
        effort: Effort,
        repetitions: Repetitions<'_>,
        _: &dyn Fn(usize),
    ) -> Result<Reduction, RunError> {
        reduce(pairing, &plan, self, effort, repetitions)
    }
}

fn sample(pairing: &dyn Pairing, plan: &Plan, repetitions: Repetitions<'_>) -> Result<Repeated, RunError> {
    let mut worst = reported(pairing.run(plan.clone())?, repetitions)?;
    let mut records = vec![worst.record.clone()];
    while records.len() < repetitions.times {
        let next = reported(pairing.run(plan.clone())?, repetitions)?;
        records.push(next.record.clone());
        if next.record.verdict > worst.record.verdict {
            worst = next;
        }
    }

    let failures = records.iter().filter(|record| record.verdict == VerdictWord::Invalid).count();
    worst.record.edit_programs(|facts| {
        facts.repetitions = Some(programs::Repetitions { failed: failures as u64, all: records.len() as u64 })
    });
    Ok(Repeated { run: worst, records })
}

/// Reports a run, or returns the reason why it was aborted.
pub(crate) fn reported(run: JudgedRun, repetitions: Repetitions<'_>) -> Result<JudgedRun, RunError> {
    unless_aborted(run).inspect(|run| (repetitions.report)(&run.record))
}
