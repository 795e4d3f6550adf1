//! Reduces a failing plan of real processes to few faults, few operations and a short time.
//!
//! ```text
//!   count how often the whole plan fails
//!     ──► rounds of smaller plans: one that fails is repeated, and accepted if it fails as often
//!     ──► count again for the smallest one, and go back to a larger one if it falls short
//!     ──► count without each of its faults
//! ```
//!
//! The smaller plans are the engine's. In simulated time, one run decides on a plan, and the engine also does the search.

mod order;
pub(crate) mod repeat;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use shakedown_checkers::parallel;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::reproduce::{Effort, Reduction, Repetitions, RunError};
use shakedown_results::record::programs;
use shakedown_results::{RunRecord, ShrunkRecord, fault_noun};
use shakedown_simulator::plan::Plan;

use crate::reduce::repeat::{Sampling, reported};
use order::Order;

const PLANS_PER_ROUND: usize = 5;

pub(crate) fn reduce(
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
        width: effort.threads.max(1),
        effort,
        breaks: None,
        needed: 0,
        plans_left: effort.runs,
        runs: 0,
    };

    let Some(whole) = search.repeat(original, 1)? else {
        return Ok(Reduction::NotReproduced);
    };
    search.needed = whole.failures;
    let whole_record = whole.run.record.clone();

    let mut accepted = search.cut(&whole.run, sampling)?;
    let mut run = if effort.is_interrupted() {
        accepted.pop().unwrap_or(whole.run)
    } else {
        let best = search.smallest_reliable(&accepted)?.unwrap_or(whole);
        search.test_each_fault(best)?
    };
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
    effort: Effort,
    /// The claim that a run must break to count as a failure. The first failure decides it.
    breaks: Option<String>,
    /// The number of repetitions in which a smaller plan must fail.
    needed: usize,
    plans_left: usize,
    runs: usize,
}

/// A failing run, with the number of repetitions in which its plan failed.
struct Measured {
    run: JudgedRun,
    failures: usize,
}

impl Search<'_> {
    /// Returns a run of each of the accepted plans, each smaller than the one before.
    fn cut(&mut self, whole: &JudgedRun, sampling: &Sampling) -> Result<Vec<JudgedRun>, RunError> {
        let mut best = whole.clone();
        let mut accepted = Vec::new();
        let mut tried = BTreeSet::new();
        let hash = Plan::content_hash;

        for _ in 0..sampling.rounds {
            // The test of each fault needs a plan too.
            let room = self.plans_left.saturating_sub(best.plan.faults.len());
            let order = Order::new(&best, sampling.shortens_faults);
            let mut seen = tried.clone();
            let untried = order.smaller_plans(accepted.is_empty()).filter(|plan| seen.insert(hash(plan)));
            let plans: Vec<Plan> = untried.take(PLANS_PER_ROUND.min(room)).collect();

            for batch in Vec::from_iter(&plans).chunks(self.width) {
                if self.effort.is_interrupted() {
                    return Ok(accepted);
                }
                self.plans_left -= batch.len();
                tried.extend(batch.iter().copied().map(hash));

                if let Some(smaller) = self.first_confirmed(batch)? {
                    accepted.push(smaller.clone());
                    best = smaller;
                    break;
                }
            }
        }
        Ok(accepted)
    }

    /// Runs each plan once, and repeats those that fail until one does so often enough.
    fn first_confirmed(&mut self, plans: &[&Plan]) -> Result<Option<JudgedRun>, RunError> {
        for run in self.failures(plans)? {
            if self.repeat(&run.plan, self.needed)?.is_some() {
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    /// Among many plans, some are accepted by luck, so the result must prove itself in new runs.
    fn smallest_reliable(&mut self, accepted: &[JudgedRun]) -> Result<Option<Measured>, RunError> {
        for run in accepted.iter().rev() {
            if let Some(measured) = self.repeat(&run.plan, self.needed)? {
                return Ok(Some(measured));
            }
        }
        Ok(None)
    }

    /// Removes each fault without which the plan fails as often, in two series. The explanation gets the counts of the others.
    fn test_each_fault(&mut self, mut best: Measured) -> Result<JudgedRun, RunError> {
        let times = self.repetitions.times;
        let mut facts = Vec::new();

        // Later faults go first, since they can't have caused an earlier violation.
        for fault in best.run.record.applied_faults.clone().iter().rev().take(self.plans_left) {
            if self.effort.is_interrupted() {
                break;
            }
            let mut plan = best.run.plan.clone();
            plan.remove_fault(fault.id);
            let mut failures = self.repeat(&plan, 0)?.map_or(0, |without| without.failures);
            let mut all = times;

            if failures >= self.needed {
                match self.repeat(&plan, 0)? {
                    Some(again) if again.failures >= self.needed => {
                        best = again;
                        facts.clear();
                        continue;
                    }
                    again => failures += again.map_or(0, |again| again.failures),
                }
                all += times;
            }

            let fault = format!("{} ({})", fault_noun(&fault.kind), fault.description);
            facts.push(format!("Without the {fault}, it failed {failures} of {all} times"));
        }

        let Measured { mut run, failures } = best;
        facts.push(format!("This plan failed {failures} of {times} times"));
        facts.reverse();

        run.record.edit_programs(|facts| {
            facts.repetitions = Some(programs::Repetitions { failed: failures as u64, all: times as u64 })
        });
        run.add_facts(facts);
        Ok(run)
    }

    /// Returns `None` if no repetition fails, or as soon as fewer than `least` can.
    fn repeat(&mut self, plan: &Plan, least: usize) -> Result<Option<Measured>, RunError> {
        let mut measured = None;
        let mut possible = self.repetitions.times;

        for batch in vec![plan; self.repetitions.times].chunks(self.width) {
            let failures = self.failures(batch)?;
            possible -= batch.len() - failures.len();
            if possible < least {
                return Ok(None);
            }

            for run in failures {
                measured.get_or_insert(Measured { run, failures: 0 }).failures += 1;
            }
        }
        Ok(measured)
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
            if self.breaks.is_none() {
                self.breaks = broken(&run).next().map(str::to_owned);
            }
            if broken(&run).any(|claim| self.breaks.as_deref() == Some(claim)) {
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
