//! Leaves a local minimum. A plan from which no part can go may still be an unlikely way to its failure, so the search
//! looks for the same failure again, with fewer kinds of fault, and keeps the simpler story.
//!
//! All new plans are made of the original's operations and faults, so they ask no more of the system than its test does.

use rand::RngExt;
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::pick;
use shakedown_simulator::simulation::chance::Seed;

use super::anchors::{ANCHORS, tied};
use super::steady::TOLERATED_PASSES;
use super::{AT_ONCE, Budget, Search};
use crate::failure::variants::{has_free_order, shifted};

impl Search<'_> {
    /// `whole` is the plan before the cuts. Each step gets a share of the work that these took.
    pub(crate) fn simplify_story(&mut self, whole: &Plan) {
        if self.pairing.has_open_load() || self.meter.left() == 0 || self.effort.is_interrupted() {
            return;
        }

        let of_cuts = self.work;
        // The last cuts, and those of the choices, need work too.
        let reserve = self.meter.left() / 2;
        let budget = self.budget;
        let before = self.plan.clone();
        self.timings = 1;

        self.allow(of_cuts / 2, reserve);
        self.try_edit(|plan| plan.quiet_ms = 0);
        let mut passes = self.settle();
        while self.work < 2 * of_cuts
            && (passes > TOLERATED_PASSES || self.plan.faults.len() > 1)
            && let Some(of_better) = self.try_another_story(whole, passes, of_cuts, reserve)
        {
            passes = of_better;
        }

        self.budget = budget;
        self.restore_final_reads(before.quiet_ms);
        if self.plan != before {
            self.cut_without_loss(passes);
        }
    }

    /// Keeps the better of the present plan and a new one, and returns its passes. `None` if no new one was found.
    fn try_another_story(&mut self, whole: &Plan, passes: usize, of_cuts: u64, reserve: u64) -> Option<usize> {
        let first = self.best.clone();
        self.allow(of_cuts / 3, reserve);
        if !self.find_again(whole, passes <= TOLERATED_PASSES) {
            return None;
        }

        self.allow(of_cuts, reserve);
        self.reduce_under_one_timing();
        let is_cut_short = self.is_spent();
        self.allow(of_cuts / 3, reserve);
        let now = self.settle();

        let is_larger = self.plan.faults.len() > first.plan.faults.len()
            || is_cut_short && self.plan.operations() > first.plan.operations();
        if !is_larger && rank(&self.plan, now) < rank(&first.plan, passes) {
            return Some(now);
        }
        self.accept(first);
        Some(passes)
    }

    /// The moves may have made parts needless. They stay if the plan would fail under far fewer timings without them.
    fn cut_without_loss(&mut self, passes: usize) {
        let steady = self.best.clone();
        loop {
            let known = self.plan.clone();
            self.cut_faults();
            self.cut_operations();
            self.cut_releases();
            if self.plan == known {
                break;
            }
        }

        if self.plan != steady.plan
            && self.may_count_timings()
            && self.passes() > passes.saturating_add(TOLERATED_PASSES)
        {
            self.accept(steady);
            self.has_spare_parts = true;
        }
    }

    /// Gives the next step this work, or less if the meter would keep less than `reserve`.
    fn allow(&mut self, work: u64, reserve: u64) {
        let work = work.min(self.meter.left().saturating_sub(reserve));
        self.budget =
            Budget { runs: self.effort.runs, simulated_ms: u64::MAX, may_rise: false, work: self.work + work };
    }

    /// The timings of a large plan are not worth counting.
    fn may_count_timings(&self) -> bool {
        !self.is_large() && self.trials_left() > 0
    }

    /// Returns the number of timings under which the plan passes, or the largest number if they are not counted.
    fn settle(&mut self) -> usize {
        if !self.may_count_timings() || self.effort.is_interrupted() {
            return usize::MAX;
        }

        self.list_hits();
        self.cut_faults_of_timing();
        self.climb()
    }

    /// Accepts a larger plan with the same failure.
    fn find_again(&mut self, whole: &Plan, needs_fewer: bool) -> bool {
        while !self.is_spent() {
            let before = self.spent;
            let plans = (before..before + AT_ONCE).map(|nth| self.another_plan(whole, nth as u64, needs_fewer));
            if self.take_first(plans.collect()).is_some() {
                return true;
            }
            if self.spent == before {
                break;
            }
        }
        false
    }

    /// Some of the remaining faults, at another time of the original's load.
    fn another_plan(&self, whole: &Plan, nth: u64, needs_fewer: bool) -> Plan {
        let chance = &mut Seed(nth).stream("again");
        let mut plan = Plan { faults: self.plan.faults.clone(), quiet_ms: self.plan.quiet_ms, ..whole.clone() };
        plan.search = self.plan.search.clone();
        plan.search.hits.clear();

        if plan.faults.len() > 1 && (needs_fewer || chance.random_bool(0.5)) {
            let one = plan.faults.remove(chance.random_range(0..plan.faults.len()));
            if chance.random_bool(0.3) {
                plan.faults = vec![one];
            }
        }

        // The original has tried these kinds on other nodes, and for other durations.
        if chance.random_bool(0.2) {
            let is_left = |fault: &&Fault| plan.faults.iter().any(|left| left.id == fault.id);
            let kinds: Vec<_> = whole.faults.iter().filter(is_left).map(Fault::kind).collect();
            return shifted(&whole.edited(|plan| plan.faults.retain(|fault| kinds.contains(&fault.kind()))), nth);
        }

        if has_free_order(&plan) && chance.random_bool(0.5) {
            let later = chance.random_range(0..4);
            plan = tied(&plan, &self.best, chance.random_range(0..ANCHORS), |nth| nth + later);
        }

        let lasted_ms = self.best.record.phases.healed / MILLISECOND;
        let offset_ms = chance.random_range(0..=lasted_ms.max(whole.stop_ms / 10));
        for fault in &mut plan.faults {
            if let Onset::At { at_ms } = &mut fault.begins {
                *at_ms += offset_ms;
            }
        }
        plan.stop_ms = whole.stop_ms.min(offset_ms + lasted_ms * pick(&[5, 8], chance) / 4);
        shifted(&plan, nth)
    }
}

/// The better story has the lower rank.
fn rank(plan: &Plan, passes: usize) -> impl Ord + use<> {
    let surplus_passes = passes.saturating_sub(TOLERATED_PASSES);
    // A single surplus pass weighs less than a fault.
    (surplus_passes.saturating_sub(1), plan.faults.len(), surplus_passes, plan.operations())
}
