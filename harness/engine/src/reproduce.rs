//! Lets a pairing replay and reduce a plan. A simulated plan always gives the same run, but a plan of real processes
//! must run several times.

use std::sync::atomic::{AtomicBool, Ordering};

use shakedown_checkers::parallel;
use shakedown_results::RunRecord;
use shakedown_simulator::plan::{Plan, PlanError};
use thiserror::Error;

use crate::catalogue::{JudgedRun, Pairing};

/// A way to replay and reduce plans.
pub trait Reproducer {
    /// The number of runs at a time in a reduction, unless the user chooses it.
    fn usual_jobs(&self) -> usize {
        parallel::cores()
    }

    /// True if a plan always gives the same run.
    fn is_exact(&self) -> bool {
        true
    }

    fn replay(&self, pairing: &dyn Pairing, plan: Plan, repetitions: Repetitions<'_>) -> Result<Replay, RunError>;

    /// Adds the stacks of programs at the decisive moments to the explanation of a failure.
    fn add_stacks(&self, _pairing: &dyn Pairing, _failing: &mut JudgedRun) {}

    /// `progress` gets the number of remaining operations, unless the runs are reported one by one.
    fn reduce(
        &self,
        pairing: &dyn Pairing,
        plan: Plan,
        effort: Effort,
        repetitions: Repetitions<'_>,
        progress: &dyn Fn(usize),
    ) -> Result<Reduction, RunError>;
}

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// Maximum number of plans to try. Fewer are tried if their runs are long. The best plan so far is kept.
    pub runs: usize,
    /// Number of parallel runs.
    pub threads: usize,
    /// Also limits what the runs cost. Runs of programs have a limit that follows from `runs` instead.
    pub work: Option<WorkLimit>,
    /// Stops the search when it becomes true.
    pub interrupted: Option<&'static AtomicBool>,
}

/// The work that shrinking and explaining a failure may take together.
#[derive(Clone, Copy, Debug)]
pub struct WorkLimit {
    /// A multiple of the work of the failing run.
    pub failing_runs: u64,
    /// The limit for cheap runs, in units of one message.
    pub least: u64,
}

impl Effort {
    pub fn is_interrupted(&self) -> bool {
        self.interrupted.is_some_and(|interrupted| interrupted.load(Ordering::Relaxed))
    }
}

/// The settings for plans whose runs differ.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Repetitions<'a> {
    /// The number of runs that measure how often a plan fails.
    pub times: usize,
    /// Gets the record of each run.
    pub report: &'a dyn Fn(&RunRecord),
}

impl<'a> Repetitions<'a> {
    pub fn new(times: usize, report: &'a dyn Fn(&RunRecord)) -> Repetitions<'a> {
        Repetitions { times, report }
    }
}

pub enum Replay {
    /// The only run that the plan can give.
    Exact(JudgedRun),
    /// Some of the runs that the plan can give.
    Sampled { worst: JudgedRun, records: Vec<RunRecord> },
}

pub enum Reduction {
    /// `original` is a failing run of the whole plan.
    Reduced { run: Box<JudgedRun>, original: Box<RunRecord> },
    /// The only run that the plan can give has no failure to reduce.
    NoFailure(Box<RunRecord>),
    /// No repetition failed. A further one still may.
    NotReproduced,
}

#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RunError {
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// A mistake of a real program ended the run. The reason may end with that program's last lines.
    #[error("{system}: {reason}")]
    Aborted { system: String, reason: String },
}

impl RunError {
    pub fn into_plan_error(self) -> PlanError {
        match self {
            RunError::Plan(error) => error,
            RunError::Aborted { system, reason } => PlanError::Nonsense { place: system, problem: reason },
        }
    }
}

/// Returns the run, or the mistake of a real program that ended it before any failure.
pub fn unless_aborted(run: JudgedRun) -> Result<JudgedRun, RunError> {
    match run.record.abort_reason() {
        Some(reason) if run.record.is_void() => {
            Err(RunError::Aborted { system: run.record.system.clone(), reason: reason.to_owned() })
        }
        _ => Ok(run),
    }
}
