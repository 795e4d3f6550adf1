//! The `sometimes` rules of a test: requires that each was reached, and searches on from the moments that reached them.
//!
//! ```text
//!   seed 7          ──────── sold out ───────────── kill ────►
//!   seed 7, aimed   ──────── sold out, kill ─────────────────►
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_checkers::Rule;
use shakedown_checkers::measure::time_figure;
use shakedown_simulator::faults::Group;
use shakedown_simulator::plan::{Fault, LASTING_MS, Onset, Plan, PlanError};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::{Profile, Scenario};

use super::execution::ErasedTest;
use super::{Summary, TestFailure};
use crate::catalogue::{Adapter, Pairing};

/// One further run for this many seeds.
const SEEDS_PER_AIM: usize = 2;

/// The seeds that reached a goal, each with the time in milliseconds.
fn moments(goal: &Rule, summary: &Summary) -> Vec<(u64, u64)> {
    let figure = time_figure(goal.name);
    summary.runs.iter().filter_map(|run| Some((run.seed, run.figures.get(&figure)? / MILLISECOND))).collect()
}

/// A sentence for each goal that no run reached.
pub(crate) fn missed(goals: &[Rule], summary: &Summary) -> Vec<String> {
    let sentence =
        |goal: &Rule| format!("never happened: {}. Draw operations that lead there, or run more seeds", goal.summary);
    goals.iter().filter(|goal| moments(goal, summary).is_empty()).map(sentence).collect()
}

/// Adds the aimed runs to a test whose seeds have all passed.
pub(crate) fn run_aimed(
    test: &ErasedTest<'_>,
    goals: &[Rule],
    passed: Summary,
    limit: Option<Duration>,
) -> Result<Summary, TestFailure> {
    let mut reached: Vec<_> = goals.iter().map(|goal| moments(goal, &passed)).collect();
    // Each goal gets its share, and a seed that reached several serves the rarest.
    reached.sort_by_key(Vec::len);
    let share = passed.runs.len().div_ceil(SEEDS_PER_AIM * goals.len().max(1));
    let mut aimed = Aimed { base: test.pairing, moments: BTreeMap::new() };
    for runs in reached {
        let is_new = |(seed, at_ms): &(u64, u64)| {
            let has_fault = |mut plan| next_fault(&mut plan, *at_ms).is_some();
            !aimed.moments.contains_key(seed)
                && test.pairing.draft(&test.scenario, *seed, &Profile::default()).is_ok_and(has_fault)
        };
        let chosen: Vec<_> = runs.into_iter().filter(is_new).take(share).collect();
        aimed.moments.extend(chosen);
    }
    if aimed.moments.is_empty() || limit.is_some_and(|limit| passed.took >= limit) {
        return Ok(passed);
    }
    let seeds: Vec<u64> = aimed.moments.keys().copied().collect();
    let more = ErasedTest { pairing: &aimed, ..test.clone() }.seeds(&seeds, limit.map(|limit| limit - passed.took));
    let more = more.map_err(|failure| {
        let report = format!("all seeds passed; with faults aimed at `sometimes`, it {failure}");
        failure.with_report(report)
    })?;
    let mut runs = [passed.runs, more.runs].concat();
    runs.sort_by_key(|run| run.seed);
    Ok(Summary { runs, took: passed.took + more.took })
}

/// The plans of another pairing, each with its next fault moved to a given time. The run is the same until then.
struct Aimed<'a> {
    base: &'a dyn Pairing,
    /// The time for each seed, in milliseconds.
    moments: BTreeMap<u64, u64>,
}

impl Adapter for Aimed<'_> {
    fn base(&self) -> &dyn Pairing {
        self.base
    }

    fn plan(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        let mut plan = self.base.draft(scenario, seed, profile)?;
        let at_ms = self.moments[&seed];
        if let Some(fault) = next_fault(&mut plan, at_ms) {
            fault.begins = Onset::At { at_ms: at_ms + 1 };
        }
        Ok(Plan { name: format!("{}-aimed", plan.name), ..plan })
    }
}

/// The first fault after a time that can begin earlier. The steps of a rollout and changes of members have an order.
fn next_fault(plan: &mut Plan, after_ms: u64) -> Option<&mut Fault> {
    let begins = |fault: &Fault| match (&fault.begins, fault.kind().group()) {
        (Onset::On { .. }, _) | (_, Group::Rollout | Group::Cluster) => None,
        (Onset::At { at_ms }, _) => Some(*at_ms).filter(|at_ms| *at_ms > after_ms + 1 && fault.lasts_ms < LASTING_MS),
    };
    plan.faults.iter_mut().filter(|fault| begins(fault).is_some()).min_by_key(|fault| begins(fault))
}
