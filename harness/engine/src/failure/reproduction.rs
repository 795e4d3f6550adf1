//! Replays and reduces the plans of any pairing: exactly, unless the pairing has a sampler.

use shakedown_simulator::plan::Plan;

use super::shrink::shrink_and_report;
use crate::catalogue::Pairing;
use crate::reproduce::{Effort, Reduction, Repetitions, Replay, Reproducer, RunError, unless_aborted};

impl dyn Pairing + '_ {
    pub fn reproducer(&self) -> &dyn Reproducer {
        self.sampler().unwrap_or(&Exact)
    }

    /// Runs a plan again.
    pub fn replay(&self, plan: Plan, repetitions: Repetitions<'_>) -> Result<Replay, RunError> {
        self.reproducer().replay(self, plan, repetitions)
    }

    /// Searches for a smaller plan that fails in the same way.
    pub fn reduce(
        &self,
        plan: Plan,
        effort: Effort,
        repetitions: Repetitions<'_>,
        progress: &dyn Fn(usize),
    ) -> Result<Reduction, RunError> {
        self.reproducer().reduce(self, plan, effort, repetitions, progress)
    }
}

/// The reproducer of simulated runs.
pub struct Exact;

impl Reproducer for Exact {
    fn replay(&self, pairing: &dyn Pairing, plan: Plan, _: Repetitions<'_>) -> Result<Replay, RunError> {
        Ok(Replay::Exact(unless_aborted(pairing.run(plan)?)?))
    }

    fn reduce(
        &self,
        pairing: &dyn Pairing,
        plan: Plan,
        effort: Effort,
        _: Repetitions<'_>,
        progress: &dyn Fn(usize),
    ) -> Result<Reduction, RunError> {
        let judged = unless_aborted(pairing.run(plan)?)?;
        let original = Box::new(judged.record.clone());

        progress(judged.plan.operations());
        Ok(match shrink_and_report(pairing, judged, effort, &|state| progress(state.plan.operations())) {
            Some(run) => Reduction::Reduced { run: Box::new(run), original },
            None => Reduction::NoFailure(original),
        })
    }
}
