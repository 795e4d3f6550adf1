//! Decides the guarantees that a mode does not promise, by minimal runs that break them.
//!
//! ```text
//!   listed mode                                   replay kept plans
//!   mode created at run time   textbook plans ──► replay kept plans ──► short search
//! ```
//!
//! Every example is run and judged, and new ones are reduced. The kept plans come from the same search with more
//! effort. They hold no verdicts: a plan that no longer breaks a guarantee yields no example.

mod kept;
mod plans;
mod quorums;
mod search;
#[cfg(test)]
mod tests;
mod trial;

use std::collections::BTreeMap;

use shakedown_engine::plan::PlanError;
use shakedown_engine::run::catalogue::{JudgedRun, Pairing};
use shakedown_engine::search::Scenario;
use shakedown_results::VerdictWord;
use shakedown_results::comparison::{ExampleRecord, ModeRecord};

use super::guarantees::{add_failure, breach, example, is_listed};
use kept::Kept;
use trial::Trial;

/// Finds a minimal run for each guarantee that the mode does not promise, and makes it the guarantee's example. Returns
/// the runs that the examples name. A run that breaks a promise counts against the mode.
pub fn complete(pairings: &[Box<dyn Pairing>], mode: &mut ModeRecord) -> Vec<JudgedRun> {
    let Some(trial) = Trial::new(pairings, &mode.system, &mode.mode) else { return Vec::new() };
    let mut runs = Examples::find(&trial, mode).record_in(mode);

    if let Some(mut failure) = trial.failure.into_inner() {
        add_failure(mode, &failure.record);
        failure.explain();
        runs.push(failure);
    }
    runs
}

/// Like [`complete`], for a real system. The examples come from its `measured` runs, and from one ordinary run, whose
/// operations conflict far more often.
pub fn of_real(
    pairing: &dyn Pairing,
    measured: &[JudgedRun],
    mode: &mut ModeRecord,
) -> Result<Vec<JudgedRun>, PlanError> {
    let ordinary = pairing.run(pairing.draw(&Scenario::new(&mode.system, &mode.mode), 0)?)?;
    let mut runs = BTreeMap::new();
    if ordinary.record.verdict == VerdictWord::Invalid {
        add_failure(mode, &ordinary.record);
        runs.insert(&ordinary.record.run, &ordinary);
    }

    for guarantee in &mut mode.guarantees {
        let mut all = measured.iter().chain([&ordinary]);
        let Some((run, anomaly)) = all.find_map(|run| Some((run, breach(&run.record, &guarantee.name)?))) else {
            continue;
        };
        guarantee.example = Some(ExampleRecord { run: Some(run.record.run.clone()), ..example(&run.record, &anomaly) });
        runs.insert(&run.record.run, run);
    }
    Ok(runs.into_values().cloned().collect())
}

/// The examples of a mode so far.
struct Examples {
    /// The guarantees without a [clear](Trial::is_clear) example.
    open: Vec<String>,
    /// For each guarantee, the index of the first run that shows it clearly, or else of the first that breaks it.
    chosen: BTreeMap<String, usize>,
    runs: Vec<JudgedRun>,
}

impl Examples {
    fn new(open: Vec<String>) -> Examples {
        Examples { open, chosen: BTreeMap::new(), runs: Vec::new() }
    }

    /// No examples yet, for the guarantees that a mode does not promise.
    fn wanted_by(mode: &ModeRecord) -> Examples {
        let open = mode.guarantees.iter().filter(|guarantee| !guarantee.claimed);
        Examples::new(open.map(|guarantee| guarantee.name.clone()).collect())
    }

    fn find(trial: &Trial<'_>, mode: &ModeRecord) -> Examples {
        let mut examples = Examples::wanted_by(mode);
        let of_system = kept::all().iter().filter(|kept| kept.system == mode.system);

        if is_listed(&mode.system, &mode.mode) {
            examples.replay(trial, of_system.filter(|kept| kept.modes.contains(&mode.mode)));
        } else {
            search::try_textbook(trial, &mut examples);
            examples.replay(trial, of_system);
            search::search(trial, &mut examples, search::SHORT);
        }
        examples
    }

    /// Gives each guarantee of a mode its example, and returns the runs that these name.
    fn record_in(self, mode: &mut ModeRecord) -> Vec<JudgedRun> {
        for guarantee in &mut mode.guarantees {
            let Some(run) = self.run_for(&guarantee.name) else { continue };
            guarantee.example = breach(&run.record, &guarantee.name)
                .map(|anomaly| ExampleRecord { run: Some(run.record.run.clone()), ..example(&run.record, &anomaly) });
        }

        let runs = self.runs.into_iter().enumerate();
        runs.filter(|(index, _)| self.chosen.values().any(|chosen| chosen == index)).map(|(_, run)| run).collect()
    }

    fn run_for(&self, guarantee: &str) -> Option<&JudgedRun> {
        self.chosen.get(guarantee).map(|index| &self.runs[*index])
    }

    /// True if a run would be the first example of a guarantee, or the first clear one.
    fn gains(&self, trial: &Trial<'_>, run: &JudgedRun, guarantee: &String) -> bool {
        let is_first = || !self.chosen.contains_key(guarantee) && breach(&run.record, guarantee).is_some();
        self.open.contains(guarantee) && (trial.is_clear(run, guarantee) || is_first())
    }

    /// Runs plans, and returns those whose runs are now examples.
    fn replay<'a>(&mut self, trial: &Trial<'_>, plans: impl Iterator<Item = &'a Kept>) -> Vec<&'a Kept> {
        let mut useful = Vec::new();
        for kept in plans {
            if self.open.is_empty() {
                break;
            }
            let Some(run) = kept.plan(trial).and_then(|plan| trial.run(plan, &self.open)) else { continue };
            let gained: Vec<String> = self.open.iter().filter(|name| self.gains(trial, &run, name)).cloned().collect();
            if !gained.is_empty() {
                let index = self.runs.len();
                self.chosen.extend(gained.into_iter().map(|name| (name, index)));
                self.open.retain(|name| !trial.is_clear(&run, name));
                self.runs.push(run);
                useful.push((index, kept));
            }
        }
        useful.retain(|(index, _)| self.chosen.values().any(|chosen| chosen == index));
        useful.into_iter().map(|(_, kept)| kept).collect()
    }
}
