//! The step that makes a small plan fail under more timings. The cuts leave it at the edge of its failure.

use std::ops::RangeInclusive;

use shakedown_checkers::parallel;

use super::Search;
use crate::failure::variants::{retimed, shifted};
use crate::plan::spec::RunSpec;
use crate::run::catalogue::JudgedRun;

/// The timings that compare two plans. Reports count under others, so that a lucky choice does not flatter them.
const FIRST_TIMINGS: RangeInclusive<u64> = 101..=104;
const FURTHER_TIMINGS: RangeInclusive<u64> = 105..=112;
/// A plan that fails under this many of them is not improved.
const ENOUGH: usize = 10;
/// The number of shifted plans in which a fault must be needed.
const SHIFTS_WITHOUT_FAULT: u64 = 6;

impl Search<'_> {
    /// Takes about a third as many runs as the cuts before it.
    pub fn steady(&mut self) {
        if self.pairing.has_open_load() || self.effort.is_interrupted() || self.is_large() {
            return;
        }

        let mut known = self.plan.clone();
        self.climb(self.spent + self.spent / 3);
        self.cut_faults_of_timing();

        self.timings = 1;
        while self.plan != known {
            known = self.plan.clone();
            self.cut_faults();
            self.cut_operations();
        }
    }

    fn climb(&mut self, most_spent: usize) {
        let plan = self.plan.clone();
        let mut failures = self.failures(&plan, FIRST_TIMINGS) + self.failures(&plan, FURTHER_TIMINGS);

        while failures < ENOUGH && self.spent < most_spent && !self.effort.is_interrupted() {
            self.spent += 1;
            let plan = shifted(&self.plan, self.spent as u64);
            let Some(run) = self.failing(plan.clone()) else { continue };

            let first = self.failures(&plan, FIRST_TIMINGS);
            let is_promising = 3 * first > failures;
            let all = if is_promising { first + self.failures(&plan, FURTHER_TIMINGS) } else { 0 };
            if all > failures {
                failures = all;
                self.accept(run);
            }
        }
    }

    /// Removes the faults that only give the rest of the plan the right timing.
    fn cut_faults_of_timing(&mut self) {
        for at in (0..self.plan.faults.len()).rev() {
            let without = self.plan.edited(|plan| plan.remove_fault(plan.faults[at].id));
            self.take_first((1..=SHIFTS_WITHOUT_FAULT).map(|nth| shifted(&without, nth)).collect());
        }
    }

    fn failing(&self, plan: RunSpec) -> Option<JudgedRun> {
        self.pairing.run(plan.encode()).ok().filter(|run| self.failure.is_kept_by(run, &self.best))
    }

    fn failures(&mut self, plan: &RunSpec, timings: RangeInclusive<u64>) -> usize {
        let timings = Vec::from_iter(timings);
        self.spent += timings.len();

        let fails =
            |nth: &u64| self.pairing.run(retimed(plan, *nth).encode()).is_ok_and(|run| self.failure.is_in(&run));
        parallel::map_until(self.effort.threads, &timings, fails, |_| false).into_iter().filter(|fails| *fails).count()
    }
}
