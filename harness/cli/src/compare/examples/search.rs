//! Searches for runs that break a guarantee, with the plainest faults first, and reduces them.

use shakedown_checkers::sorting::SharedSort;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::plan::{Plan, PlanError};
use shakedown_engine::scenario::Scenario;
use shakedown_engine::shrink::{self, shrink};
use shakedown_results::AnomalyRecord;
use shakedown_system::SystemInfo;

use super::kept::Kept;
use super::trial::Trial;
use super::{Examples, plans};
use crate::compare::guarantees::breach;

/// The limits of a search.
#[derive(Clone, Copy)]
pub struct Effort {
    /// Number of entries of [`FAULTS`] to try.
    pub faults: usize,
    /// Number of plans for each entry.
    pub plans: u64,
    /// Maximum number of plans for each reduction.
    pub reductions: usize,
}

/// The effort while a user waits.
pub const SHORT: Effort = Effort { faults: 4, plans: 4, reductions: 300 };

/// The kinds of faults to draw from, the plainest first.
pub const FAULTS: &[&[&str]] = &[
    &[],
    &["partition"],
    &["kill"],
    &["clock-jump"],
    &["delay"],
    &["pause"],
    &["empty-cache"],
    &["burst"],
    &["loss"],
    &["power-loss"],
    &["slow-link", "one-way"],
    &["partition", "kill", "pause"],
    &["clock-drift"],
    &["partition", "loss", "delay", "clock-jump"],
];

/// Faults under which some modes give up a promise of the matrix. Other faults that a mode excludes prove nothing.
const CONDITIONS: [&str; 2] = ["partition", "power-loss"];

/// The largest number of operations that a kept plan lists.
const MOST_OPERATIONS: usize = 60;

/// The number of operations above which a plan is kept as it was drawn. It shows an overload, which needs them all.
const MOST_REDUCED: usize = 1_000;

/// The [`size`] of an example that ends the search for a smaller one.
const SMALL: usize = 11;

/// Looks for examples of the open guarantees. Returns the plans of the new examples.
pub fn search(trial: &Trial<'_>, examples: &mut Examples, effort: Effort) -> Vec<Kept> {
    let is_fair = |kind: &&str| !trial.mode.excludes.contains(kind) || CONDITIONS.contains(kind);
    let (mut found, mut large) = (Vec::new(), Vec::new());
    for faults in FAULTS.iter().take(effort.faults).filter(|faults| faults.iter().all(is_fair)) {
        // After a reduction that stayed large, other faults are more promising than other seeds.
        let mut wanted = examples.open.clone();
        for plan in (0..effort.plans).filter_map(|seed| plans::draw(trial, faults, seed)) {
            wanted.retain(|name| examples.open.contains(name));
            let Some(run) = (!wanted.is_empty()).then(|| trial.run(plan, &wanted)).flatten() else { continue };
            for name in wanted.clone() {
                let is_shown = examples.open.contains(&name) && breach(&run.record, &name).is_some();
                let Some(reduced) = is_shown.then(|| reduce(trial, &run.plan, &name, effort)).flatten() else {
                    continue;
                };
                let is_drawn = reduced.operations() > MOST_OPERATIONS;
                let kept = Kept::of(if is_drawn { &run.plan } else { &reduced }, is_drawn);
                if size(&reduced) <= SMALL || trial.pairings().all(Pairing::has_open_load) {
                    examples.replay(trial, [&kept].into_iter());
                    found.push(kept);
                } else {
                    wanted.retain(|other| *other != name);
                    large.push((size(&reduced), kept));
                }
            }
        }
    }
    large.shared_sort_by_key(|(size, _)| *size);
    found.extend(examples.replay(trial, large.iter().map(|(_, kept)| kept)).into_iter().cloned());
    found
}

/// Estimates the effort of reading a plan. A fault counts as three operations.
fn size(plan: &Plan) -> usize {
    plan.operations() + 3 * plan.faults.len()
}

/// Reduces a plan to the parts that it needs to break a guarantee.
fn reduce(trial: &Trial<'_>, plan: &Plan, guarantee: &str, effort: Effort) -> Option<Plan> {
    if plan.operations() > MOST_REDUCED {
        return Some(plan.clone());
    }
    let base = trial.pairing(&plan.workload)?;
    let aimed = Aimed { trial, base, guarantee: [guarantee.to_owned()] };
    let effort = shrink::Effort { runs: effort.reductions, threads: 1, interrupted: None };
    let reduced = shrink(&aimed, aimed.run(plan.clone()).ok()?, effort)?.plan;
    (base.has_open_load() || reduced.operations() <= MOST_OPERATIONS).then_some(reduced)
}

/// A pairing whose runs fail only if they break one guarantee, so that reduction preserves its violation.
struct Aimed<'a> {
    trial: &'a Trial<'a>,
    base: &'a dyn Pairing,
    guarantee: [String; 1],
}

impl Pairing for Aimed<'_> {
    fn system(&self) -> &SystemInfo {
        self.base.system()
    }

    fn workload(&self) -> &'static str {
        self.base.workload()
    }

    fn workload_summary(&self) -> &'static str {
        self.base.workload_summary()
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        self.base.draw(scenario, seed)
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        // A kept plan stores only the number of its nodes.
        let is_numbered = plan.nodes.iter().zip(1..).all(|(node, number)| *node == format!("n{number}"));
        let suits = is_numbered && plan.nodes.len() >= self.trial.least_nodes() as usize;
        let refused = || PlanError::Nonsense { place: "plan".to_owned(), problem: "it is no example".to_owned() };
        let mut run = suits.then(|| self.trial.run(plan, &self.guarantee)).flatten().ok_or_else(refused)?;
        let [name] = &self.guarantee;
        let aimed = |anomaly| AnomalyRecord { breaks: name.clone(), claimed: true, ..anomaly };
        run.record.anomalies =
            breach(&run.record, name).filter(|found| is_planned(&run, found)).map(aimed).into_iter().collect();
        Ok(run)
    }
}

/// True if the plan has the writes of an anomaly. After the faults, clients write to see whether the cluster has
/// recovered, and an example that consists of these writes would have an empty plan.
fn is_planned(run: &JudgedRun, anomaly: &AnomalyRecord) -> bool {
    let mut late =
        run.execution.history.operations().filter(|late| late.invoked_at() >= Some(run.record.phases.healed));
    run.plan.operations() > 0
        && late.all(|late| late.function() == "read" || !anomaly.operations.contains(&late.index()))
}
