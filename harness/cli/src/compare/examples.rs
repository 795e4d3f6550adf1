//! Decides the guarantees that a mode does not promise, by minimal runs that break them.
//!
//! ```text
//!   kept plans ──► replay ──► judge ──► cells still open? ──► search ──► reduce
//!                                       (only in modes that were created at run time)
//! ```
//!
//! The kept plans come from the same search with more effort. They hold no verdicts: a plan that no longer breaks a
//! guarantee yields no example.

mod kept;
mod plans;
mod reads;
mod search;
#[cfg(test)]
mod tests;
mod trial;

use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::comparison::{ExampleRecord, ModeRecord};

use super::guarantees::{breach, example, is_listed};
use kept::Kept;
use trial::Trial;

/// Finds a minimal run for each guarantee that the mode does not promise, and makes it the guarantee's example. Returns
/// the runs that the examples name.
pub fn complete(pairings: &[Box<dyn Pairing>], mode: &mut ModeRecord) -> Vec<JudgedRun> {
    let Some(trial) = Trial::new(pairings, &mode.system, &mode.mode) else { return Vec::new() };
    let open = mode.guarantees.iter().filter(|guarantee| !guarantee.claimed);
    let mut examples = Examples { open: open.map(|guarantee| guarantee.name.clone()).collect(), runs: Vec::new() };
    let is_listed = is_listed(&mode.system, &mode.mode);
    let suits = |kept: &&Kept| kept.system == mode.system && (!is_listed || kept.modes.contains(&mode.mode));
    examples.replay(&trial, kept::all().iter().filter(suits));
    if !is_listed {
        search::search(&trial, &mut examples, search::SHORT);
    }
    for guarantee in mode.guarantees.iter_mut().filter(|guarantee| !guarantee.claimed) {
        let shown = |run: &JudgedRun| {
            let anomaly = breach(&run.record, &guarantee.name)?;
            Some(ExampleRecord { run: Some(run.record.run.clone()), ..example(&run.record, &anomaly) })
        };
        if let Some(example) = examples.runs.iter().find_map(shown) {
            guarantee.example = Some(example);
            guarantee.broken = guarantee.broken.max(1);
        }
    }
    examples.runs
}

/// The examples of a mode so far.
struct Examples {
    /// The guarantees without an example.
    open: Vec<String>,
    runs: Vec<JudgedRun>,
}

impl Examples {
    /// Runs plans, and keeps each run that is the first to break a guarantee. Returns the plans of these runs.
    fn replay<'a>(&mut self, trial: &Trial<'_>, plans: impl Iterator<Item = &'a Kept>) -> Vec<&'a Kept> {
        let mut useful = Vec::new();
        for kept in plans {
            let before = self.open.len();
            if before == 0 {
                break;
            }
            let Some(run) = kept.plan(trial).and_then(|plan| trial.run(plan, &self.open)) else { continue };
            self.open.retain(|name| breach(&run.record, name).is_none());
            if self.open.len() < before {
                self.runs.push(run);
                useful.push(kept);
            }
        }
        useful
    }
}
