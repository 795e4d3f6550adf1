//! Searches for runs that break a guarantee, with the plainest faults first, and reduces them.

use shakedown_checkers::sorting::SharedSort;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::failure::shrink::{self, shrink};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::Plan;

use super::aimed::{Aimed, Counts};
use super::kept::Kept;
use super::trial::Trial;
use super::{Examples, plans, quorums};

/// The limits of a search.
#[derive(Clone, Copy)]
pub(crate) struct Effort {
    /// Number of entries of [`FAULTS`] to try.
    pub faults: usize,
    /// Number of plans for each entry.
    pub plans: u64,
    /// Maximum number of plans for each reduction.
    pub reductions: usize,
}

/// The effort while a user waits.
pub(crate) const SHORT: Effort = Effort { faults: 4, plans: 4, reductions: 300 };

/// The kinds of faults to draw from, the plainest first.
pub(crate) const FAULTS: &[&[&str]] = &[
    &[],
    &[Kind::Partition.name()],
    &[Kind::Kill.name()],
    &[Kind::ClockJump.name()],
    &[Kind::Delay.name()],
    &[Kind::Pause.name()],
    &[Kind::EmptyCache.name()],
    &[Kind::Burst.name()],
    &[Kind::Loss.name()],
    &[Kind::PowerLoss.name()],
    &[Kind::SlowLink.name(), Kind::OneWay.name()],
    &[Kind::Partition.name(), Kind::Kill.name(), Kind::Pause.name()],
    &[Kind::ClockDrift.name()],
    &[Kind::Partition.name(), Kind::Loss.name(), Kind::Delay.name(), Kind::ClockJump.name()],
];

/// Faults under which some modes give up a promise of the matrix. Other faults that a mode excludes prove nothing.
const CONDITIONS: [&str; 2] = [Kind::Partition.name(), Kind::PowerLoss.name()];

/// The largest number of operations that a kept plan lists.
pub(crate) const MAX_OPERATIONS: usize = 60;

/// The number of operations above which a plan is kept as it was drawn. It shows an overload, which needs them all.
const MAX_REDUCED: usize = 1_000;

/// The [`size`] of an example that ends the search for a smaller one.
const SMALL: usize = 11;

/// Maximum number of plans for the reduction of a textbook plan, which is nearly minimal.
const TEXTBOOK_REDUCTIONS: usize = 12;

/// Tries the textbook plans on the open guarantees. Returns the plans of the new examples.
pub(crate) fn try_textbook(trial: &Trial<'_>, examples: &mut Examples) -> Vec<Kept> {
    let mut found = Vec::new();
    for (aim, kept) in quorums::plans(trial) {
        let is_fair = kept.faults.iter().all(|fault| is_fair(trial, fault.kind().name()));
        let is_wanted = is_fair && examples.open.iter().any(|name| name == aim);
        let Some(run) = is_wanted.then(|| trial.run(kept.plan(trial)?, &examples.open)).flatten() else { continue };
        // The example of a weak guarantee also serves the stronger ones, which come first in a row.
        for name in examples.open.clone().iter().rev() {
            let gains = examples.gain(trial, &run, name).is_some();
            let Some(reduced) = gains.then(|| reduce(trial, &run, name, TEXTBOOK_REDUCTIONS)).flatten() else {
                continue;
            };
            found.extend(examples.replay(trial, [Kept::new(&reduced, false)].iter()).into_iter().cloned());
        }
    }
    found
}

fn is_fair(trial: &Trial<'_>, kind: &str) -> bool {
    trial.mode.properties.excludes.iter().all(|excluded| excluded.name() != kind) || CONDITIONS.contains(&kind)
}

/// Looks for examples of the open guarantees. Returns the plans of the new examples.
pub(crate) fn search(trial: &Trial<'_>, examples: &mut Examples, effort: Effort) -> Vec<Kept> {
    let (mut found, mut large) = (Vec::new(), Vec::new());
    for faults in FAULTS.iter().take(effort.faults).filter(|faults| faults.iter().all(|kind| is_fair(trial, kind))) {
        // After a reduction that stayed large, other faults are more promising than other seeds.
        let mut wanted = examples.open.clone();
        for plan in (0..effort.plans).filter_map(|seed| plans::draw(trial, faults, seed)) {
            wanted.retain(|name| examples.open.contains(name));
            let Some(run) = (!wanted.is_empty()).then(|| trial.run(plan, &wanted)).flatten() else { continue };
            for name in wanted.clone() {
                let gains = examples.gain(trial, &run, &name).is_some();
                let Some(reduced) = gains.then(|| reduce(trial, &run, &name, effort.reductions)).flatten() else {
                    continue;
                };
                let is_drawn = reduced.operations() > MAX_OPERATIONS;
                let kept = Kept::new(if is_drawn { &run.plan } else { &reduced }, is_drawn);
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

/// Reduces the plan of a run to the parts that it needs to break a guarantee. The run keeps its grade.
pub(crate) fn reduce(trial: &Trial<'_>, run: &JudgedRun, guarantee: &str, runs: usize) -> Option<Plan> {
    let plan = &run.plan;
    if plan.operations() > MAX_REDUCED {
        return Some(plan.clone());
    }
    let base = trial.pairing(&plan.workload.name)?;
    let counts = Counts::Planned(trial.grade(run, guarantee)?);
    let aimed = Aimed { trial, base, guarantee: [guarantee.to_owned()], counts };
    let effort = shrink::Effort { runs, threads: 1, work: None, interrupted: None };
    let reduced = shrink(&aimed, aimed.run(plan.clone()).ok()?, effort)?.plan;
    (base.has_open_load() || reduced.operations() <= MAX_OPERATIONS).then_some(reduced)
}
