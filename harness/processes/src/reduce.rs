//! Reduces a failing plan of real processes to few faults, few operations and a short time.
//!
//! ```text
//!   a failing run ──► rounds of smaller plans, one run each ──► count how often the smallest one fails
//!                 ──► count the same without each of its faults
//! ```

mod cuts;

use std::collections::BTreeSet;

use shakedown_checkers::parallel;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::plan::Plan;
use shakedown_engine::reproduce::{Reduction, Repetitions, RunError};
use shakedown_engine::shrink::Effort;
use shakedown_results::{RunRecord, ShrunkRecord};

use crate::repeat::{Sampling, reported};
use cuts::Cuts;

const PLANS_PER_ROUND: usize = 5;

pub fn reduce(
    pairing: &dyn Pairing,
    original: &Plan,
    sampling: &Sampling,
    effort: Effort,
    repetitions: Repetitions<'_>,
) -> Result<Reduction, RunError> {
    let mut search = Search {
        pairing,
        repetitions,
        name: shakedown_results::record::reduced_name(&original.name_and_hash().0),
        width: sampling.width.unwrap_or(effort.threads).max(1),
        breaks: None,
        plans_left: effort.runs,
        runs: 0,
    };

    let Some(whole) = search.first_failure(&vec![original; repetitions.times])? else {
        return Ok(Reduction::NotReproduced);
    };
    search.breaks = broken(&whole).next().map(str::to_owned);
    let whole_record = whole.record.clone();

    let smallest = search.cut(whole.clone(), sampling)?;
    let mut best = search.measure(smallest)?;
    // A plan that failed only by luck is of less use than the whole one.
    if best.failures == 0 && best.run.plan != whole.plan {
        best = search.measure(whole)?;
    }

    let mut run = search.test_each_fault(best)?;
    run.record.shrunk = Some(summary(original, &whole_record, &run.plan, search.runs));
    Ok(Reduction::Reduced { run: Box::new(run), original: Box::new(whole_record) })
}

struct Search<'a> {
    pairing: &'a dyn Pairing,
    repetitions: Repetitions<'a>,
    /// The name of all runs.
    name: String,
    /// The number of runs at a time.
    width: usize,
    /// The claim that a run must break to count as a failure. At first, any claim will do.
    breaks: Option<String>,
    plans_left: usize,
    runs: usize,
}

/// A failing run, with the number of repetitions in which its plan failed.
struct Measured {
    run: JudgedRun,
    failures: usize,
}

impl Search<'_> {
    /// Each round continues with the first smaller plan that fails.
    fn cut(&mut self, mut best: JudgedRun, sampling: &Sampling) -> Result<JudgedRun, RunError> {
        let mut tried = BTreeSet::new();
        for round in 0..sampling.rounds {
            // The test of each fault needs a plan too.
            let room = self.plans_left.saturating_sub(best.plan.faults.len());
            let cuts = Cuts::of(&best, sampling.shortens_faults);
            let untried = cuts.smaller_plans(round == 0).filter(|plan| tried.insert(plan.content_hash()));
            let plans: Vec<Plan> = untried.take(PLANS_PER_ROUND.min(room)).collect();

            let before = self.runs;
            if let Some(smaller) = self.first_failure(&Vec::from_iter(&plans))? {
                best = smaller;
            }

            let spent = self.runs - before;
            self.plans_left -= spent;
            for skipped in &plans[spent..] {
                tried.remove(&skipped.content_hash());
            }
        }
        Ok(best)
    }

    /// The search stops at each first failure, so its own runs would overstate the share of failures.
    fn measure(&mut self, run: JudgedRun) -> Result<Measured, RunError> {
        let failures = self.repeat(&run.plan)?.map_or(0, |again| again.failures);
        Ok(Measured { run, failures })
    }

    /// Removes each fault without which the plan fails as often. The explanation gets the counts of the others.
    fn test_each_fault(&mut self, mut best: Measured) -> Result<JudgedRun, RunError> {
        let times = self.repetitions.times;
        let mut facts = Vec::new();

        // Later faults go first, since they can't have caused an earlier violation.
        for fault in best.run.record.applied_faults.clone().iter().rev().take(self.plans_left) {
            match self.repeat(&cuts::with_faults(&best.run.plan, &|id| id != fault.id))? {
                Some(without) if without.failures >= best.failures => {
                    best = without;
                    facts.clear();
                }
                without => {
                    let failures = without.map_or(0, |without| without.failures);
                    let fault = format!("{} ({})", fault.kind, fault.description);
                    facts.push(format!("Without the {fault}, it failed {failures} of {times} times"));
                }
            }
        }

        let Measured { mut run, failures } = best;
        facts.push(format!("This plan failed {failures} of {times} times"));
        facts.reverse();

        run.record.set_repetitions(failures, times);
        run.add_facts(facts);
        Ok(run)
    }

    /// Returns `None` if no repetition fails.
    fn repeat(&mut self, plan: &Plan) -> Result<Option<Measured>, RunError> {
        let mut measured = None;
        for batch in vec![plan; self.repetitions.times].chunks(self.width) {
            for run in self.failures(batch)? {
                measured.get_or_insert(Measured { run, failures: 0 }).failures += 1;
            }
        }
        Ok(measured)
    }

    fn first_failure(&mut self, plans: &[&Plan]) -> Result<Option<JudgedRun>, RunError> {
        for batch in plans.chunks(self.width) {
            if let Some(run) = self.failures(batch)?.into_iter().next() {
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    /// Runs these plans at the same time, and returns the runs that fail.
    fn failures(&mut self, plans: &[&Plan]) -> Result<Vec<JudgedRun>, RunError> {
        self.runs += plans.len();
        let Search { pairing, name, .. } = &*self;
        let runs = parallel::map_until(
            plans.len(),
            plans,
            |&plan| pairing.run(Plan { name: name.clone(), ..plan.clone() }.sealed()),
            |_| false,
        );

        let mut failures = Vec::new();
        for run in runs {
            let run = reported(run?, self.repetitions)?;
            if broken(&run).any(|claim| self.breaks.as_ref().is_none_or(|breaks| breaks == claim)) {
                failures.push(run);
            }
        }
        Ok(failures)
    }
}

fn broken(run: &JudgedRun) -> impl Iterator<Item = &str> {
    run.record.anomalies.iter().filter(|anomaly| anomaly.claimed).map(|anomaly| anomaly.breaks.as_str())
}

/// `whole` is a run of the original plan.
fn summary(original: &Plan, whole: &RunRecord, smaller: &Plan, runs: usize) -> ShrunkRecord {
    let mut left_out = whole.applied_faults.clone();
    left_out.retain(|fault| smaller.faults.iter().all(|left| left.id != fault.id));

    ShrunkRecord {
        from: original.name_and_hash().0,
        operations: [original, smaller].map(Plan::operations),
        faults: [original, smaller].map(|plan| plan.faults.len()),
        nodes: [original.nodes.len(); 2],
        runs,
        is_minimal: false,
        left_out,
    }
}
