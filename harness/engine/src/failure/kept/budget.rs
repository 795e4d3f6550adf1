//! Divides the runs of a kept failure between its reduced and its original plan.

use shakedown_checkers::parallel;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::MILLISECOND;

use super::keeping::{fails, renamed};
use super::trial::variant;
use super::{Keeper, KeptFailure, Original};
use crate::campaign::Job;
use crate::catalogue::JudgedRun;
use crate::failure::shrink::{Failure, until, work_of};

/// A kept failure that passes may cost as much as this many ordinary runs.
const ORDINARY_RUNS: u64 = 4;
/// The number of seeds that show what an ordinary run costs.
const SAMPLED_SEEDS: usize = 8;
const MAX_RUNS: u64 = 200;
/// The time for which the original plan continues after its failure.
const SLACK_MS: u64 = 100;

impl Keeper<'_> {
    /// The plan whose variants fail more often for the same work gets three quarters of it.
    pub(super) fn within_budget(&self, reduced: &JudgedRun, original: Option<JudgedRun>) -> KeptFailure {
        let budget = ORDINARY_RUNS * self.ordinary_work();
        let early = self.failing(Plan { quiet_ms: 0, ..reduced.plan.clone() });
        let small = early.as_ref().unwrap_or(reduced);
        let kept =
            KeptFailure { runs: affordable(small, budget), ends_early: early.is_some(), ..KeptFailure::new(reduced) };

        let Some(large) = original.map(|run| self.without_aftermath(run)) else { return kept };
        let quarters = if self.failures(&large, budget) > self.failures(small, budget) { 3 } else { 1 };
        let runs = affordable(&large, budget * quarters / 4);
        let rest = budget.saturating_sub(u64::from(runs) * work_of(&large)).max(budget / 4);
        KeptFailure {
            runs: affordable(small, rest),
            original: Some(Original { runs, plan: renamed(&large.plan) }),
            ..kept
        }
    }

    fn failing(&self, plan: Plan) -> Option<JudgedRun> {
        self.pairing.run(plan).ok().filter(fails)
    }

    fn failures(&self, run: &JudgedRun, budget: u64) -> usize {
        let plan = &run.plan;
        let numbers = Vec::from_iter(1..=u64::from(affordable(run, budget)));
        let fails = |nth: &u64| self.failing(variant(self.pairing, plan, *nth)).is_some();
        parallel::map_until(self.effort.threads, &numbers, fails, |_| false).into_iter().filter(|fails| *fails).count()
    }

    fn ordinary_work(&self) -> u64 {
        let alike = self.ordinary.iter().filter(|job| job.pairing.workload() == self.pairing.workload());
        let jobs: Vec<Job<'_>> = alike.take(SAMPLED_SEEDS).copied().collect();
        let of_job = |job: &Job<'_>| {
            let plan = job.pairing.draw(job.scenario, job.seed).ok()?;
            Some(work_of(&job.pairing.run(plan.without_defect()).ok()?))
        };

        let all: u64 = parallel::map_until(self.effort.threads, &jobs, of_job, |_| false).into_iter().flatten().sum();
        all / jobs.len().max(1) as u64
    }

    fn without_aftermath(&self, run: JudgedRun) -> JudgedRun {
        let failed_at = Failure::from_run(&run).and_then(|failure| failure.complete_at(&run));
        let stop_ms = failed_at.map(|at| at / MILLISECOND + SLACK_MS).filter(|stop_ms| *stop_ms < run.plan.stop_ms);
        stop_ms.and_then(|stop_ms| self.failing(until(&run, stop_ms))).unwrap_or(run)
    }
}

/// Even a costly plan gets its own run.
fn affordable(run: &JudgedRun, budget: u64) -> u16 {
    (budget / work_of(run)).clamp(1, MAX_RUNS) as u16
}
