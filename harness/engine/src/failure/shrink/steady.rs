//! The steps that make a small plan depend less on its timing.

use shakedown_checkers::parallel;
use shakedown_simulator::plan::Plan;

use super::anchors::{ANCHORS, tied};
use super::{AT_ONCE, Failure, Search, slack, work_of};
use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::variants::{has_free_order, retimed, shifted};

/// The number of timings that compare two plans.
const TIMINGS: u64 = 12;
/// The distance of their seeds. Reports count under the seeds in between, so that a lucky choice does not flatter them.
const SPACING: u64 = 1_000_000;
/// A plan that passes under more of them is worth improving.
pub(crate) const TOLERATED_PASSES: usize = 1;
/// A plan is dropped if it passes under this many of the timings under which the present one passes, and fails under none.
const FIRST_LOOK: usize = 2;
/// The number of shifted plans in which a fault must be needed.
const SHIFTS_WITHOUT_FAULT: u64 = 6;

/// The runs of a plan under the timings.
#[derive(Default)]
struct Trial {
    passed: Vec<u64>,
    failed: Vec<u64>,
    /// The first run that failed.
    run: Option<JudgedRun>,
    work: u64,
}

impl Trial {
    fn beats(&self, other: &Trial) -> bool {
        self.failed.len() > other.failed.len()
    }
}

impl Search<'_> {
    /// Removes the faults that only give the rest of the plan the right timing.
    pub(crate) fn cut_faults_of_timing(&mut self) {
        while !self.is_spent() {
            let faults = &self.plan.faults;
            let alone = faults.iter().map(|fault| self.plan.edited(|plan| plan.faults = vec![fault.clone()]));
            let without = faults.iter().map(|fault| self.plan.edited(|plan| plan.remove_fault(fault.id)));

            let smaller = alone.chain(without).filter(|plan| plan.faults.len() < faults.len());
            if self.take_first(smaller.flat_map(|plan| self.at_other_times(&plan)).collect()).is_none() {
                return;
            }
        }
    }

    fn at_other_times(&self, plan: &Plan) -> Vec<Plan> {
        let mut plans = Vec::new();
        if has_free_order(plan) {
            for anchor in 0..ANCHORS {
                // The removed faults may have caused earlier attempts.
                plans.extend([tied(plan, &self.best, anchor, |nth| nth), tied(plan, &self.best, anchor, |_| 1)]);
            }
        }
        plans.extend((1..=SHIFTS_WITHOUT_FAULT).map(|nth| shifted(plan, nth)));
        plans
    }

    /// Moves the parts of the plan until it fails under all timings. Returns the number under which it still passes.
    pub(crate) fn climb(&mut self) -> usize {
        let mut best = self.tester().trial(&self.plan, None);
        self.charge(&best);

        let mut proposals = slack::proposals(&self.best);
        // After a gain, the proposals that have had no turn come first.
        let mut turn = 0;
        while best.passed.len() > TOLERATED_PASSES && !self.is_spent() && self.trials_left() > 0 {
            if proposals.is_empty() {
                proposals.extend((0..AT_ONCE).map(|nth| shifted(&self.plan, (self.spent + nth) as u64)));
            }

            let at_once = AT_ONCE.min(self.trials_left());
            let batch: Vec<Plan> = proposals.drain(..proposals.len().min(at_once)).collect();
            let tester = self.tester();
            let try_one = |plan: &Plan| tester.trial(plan, Some(&best));
            let mut trials = parallel::map_until(self.effort.threads, &batch, try_one, |trial| trial.beats(&best));
            trials.iter().for_each(|trial| self.charge(trial));
            turn += trials.len();

            if let Some(better) = trials.pop_if(|trial| trial.beats(&best)) {
                best = better;
                self.accept(best.run.take().expect("it has failed at least once"));
                proposals = slack::proposals(&self.best);
                turn %= proposals.len();
                proposals.rotate_left(turn);
            }
        }
        best.passed.len()
    }

    /// The number of timings under which the plan passes.
    pub(crate) fn passes(&self) -> usize {
        let trial = self.tester().trial(&self.plan, None);
        self.meter.add(trial.work);
        trial.passed.len()
    }

    /// The number of plans that the search can still afford to run under all timings.
    pub(crate) fn trials_left(&self) -> usize {
        self.meter.runs_left(&self.best) / TIMINGS as usize
    }

    fn tester(&self) -> Tester<'_> {
        Tester { pairing: self.pairing, failure: &self.failure, larger: &self.best }
    }

    fn charge(&mut self, trial: &Trial) {
        self.spent += trial.passed.len() + trial.failed.len();
        self.work += trial.work;
        self.meter.add(trial.work);
        self.report_state();
    }
}

/// The parts of a search that its threads share.
struct Tester<'a> {
    pairing: &'a dyn Pairing,
    failure: &'a Failure,
    larger: &'a JudgedRun,
}

impl Tester<'_> {
    /// Stops as soon as the plan is unlikely to beat its rival.
    fn trial(&self, plan: &Plan, rival: Option<&Trial>) -> Trial {
        let plan = plan.edited(|plan| plan.branch = None);
        let timings = match rival {
            Some(rival) => [&rival.passed[..], &rival.failed].concat(),
            None => (1..=TIMINGS).map(|nth| nth * SPACING).collect(),
        };

        let mut trial = Trial::default();
        for timing in timings {
            let run = self.pairing.run(retimed(&plan, timing)).ok();
            trial.work += run.as_ref().map_or(0, work_of);
            match run.filter(|run| self.failure.is_kept_by(run, self.larger)) {
                Some(run) => {
                    trial.failed.push(timing);
                    trial.run.get_or_insert(run);
                }
                None => trial.passed.push(timing),
            }

            let has_no_gain = trial.failed.is_empty() && trial.passed.len() == FIRST_LOOK;
            if rival.is_some_and(|rival| has_no_gain || trial.passed.len() >= rival.passed.len()) {
                break;
            }
        }
        trial
    }
}
