//! Decides the guarantees that a mode does not promise, by minimal runs that break them.
//!
//! ```text
//!   listed mode                                   replay kept plans
//!   mode created at run time   textbook plans ──► replay kept plans ──► short search
//! ```
//!
//! Every example is run and judged, and new ones are reduced. The kept plans come from the same search with more
//! effort. They hold no verdicts: a plan that no longer breaks a guarantee yields no example. A plan that shows
//! one of the `lessons` is preferred to any other.

mod aimed;
mod kept;
mod lessons;
mod page;
mod plans;
mod quorums;
mod search;
#[cfg(test)]
mod tests;
mod trial;

use std::collections::BTreeMap;

use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::comparison::{ExampleRecord, GuaranteeRecord, ModeRecord};
use shakedown_results::{AnomalyRecord, VerdictWord};
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::search::Scenario;

use super::guarantees::table::is_listed;
use super::guarantees::{add_failure, breach, example};
use kept::Kept;
use page::Depth;
use trial::{Grade, Trial};

/// Finds a minimal run for each guarantee that the mode does not promise, and makes it the guarantee's example. Returns
/// the runs that the examples name. A run that breaks a promise counts against the mode.
pub(crate) fn complete(pairings: &[Box<dyn Pairing>], mode: &mut ModeRecord) -> Vec<JudgedRun> {
    let Some(trial) = Trial::new(pairings, &mode.system, &mode.mode) else { return Vec::new() };
    let runs = Examples::find(&trial, mode).pages(&trial, mode);
    with_failure(runs, trial, mode)
}

/// Like [`complete`], but promises with a condition also get the example in which that condition is not met.
pub(crate) fn complete_with_conditions(pairings: &[Box<dyn Pairing>], mode: &mut ModeRecord) -> Vec<JudgedRun> {
    let Some(trial) = Trial::new(pairings, &mode.system, &mode.mode) else { return Vec::new() };
    let is_wanted =
        |guarantee: &&GuaranteeRecord| !guarantee.claimed || !mode.unless.is_empty() && guarantee.broken == 0;
    let mut examples = Examples::new(mode.guarantees.iter().filter(is_wanted).map(|one| one.name.clone()).collect());

    examples.search(&trial);
    let runs = examples.pages(&trial, mode);
    with_failure(runs, trial, mode)
}

/// Adds the run of a trial that broke a promise, if there is one.
fn with_failure(mut runs: Vec<JudgedRun>, trial: Trial<'_>, mode: &mut ModeRecord) -> Vec<JudgedRun> {
    if let Some(mut failure) = trial.failure.into_inner() {
        add_failure(mode, &failure.record);
        failure.explain();
        runs.push(failure);
    }
    runs
}

/// Makes the page of an example from a measured plan, which is too long to be shrunk.
pub(crate) fn of_measured(
    pairings: &[Box<dyn Pairing>],
    plan: Plan,
    guarantee: &mut GuaranteeRecord,
) -> Option<JudgedRun> {
    give_page(&Trial::new(pairings, &plan.system.name, &plan.system.mode)?, &plan, guarantee)
}

/// Runs the plan of a stored example again, and tests its causes.
pub fn replay(plan: Plan, guarantee: &str) -> Option<JudgedRun> {
    let pairings = crate::built_in::pairings_with(&[&plan.system.mode]).ok()?;
    page::of(&Trial::new(&pairings, &plan.system.name, &plan.system.mode)?, plan, guarantee, Depth::Experiments)
}

/// Makes the run of a plan the example of a guarantee.
fn give_page(trial: &Trial<'_>, plan: &Plan, guarantee: &mut GuaranteeRecord) -> Option<JudgedRun> {
    let plan = Plan { name: page::name(plan, &guarantee.name), ..plan.clone() }.sealed();
    let run = page::of(trial, plan, &guarantee.name, Depth::Story)?;

    let shown = example(&run.record, &run.record.anomalies[0]);
    guarantee.example = Some(ExampleRecord { run: Some(run.record.run.clone()), ..shown });
    Some(run)
}

/// Like [`complete`], for a real system. The examples come from its `measured` runs, and from one ordinary run, whose
/// operations conflict far more often.
pub(crate) fn of_real(
    pairing: &dyn Pairing,
    measured: &[JudgedRun],
    mode: &mut ModeRecord,
) -> Result<Vec<JudgedRun>, PlanError> {
    let ordinary = pairing.run(pairing.draw(&Scenario::new(&mode.system, &mode.mode), 0)?)?;
    let mut runs = Vec::new();
    if ordinary.record.verdict == VerdictWord::Invalid {
        add_failure(mode, &ordinary.record);
        runs.push(ordinary.clone());
    }

    for guarantee in &mut mode.guarantees {
        let mut all = measured.iter().chain([&ordinary]);
        let Some((run, anomaly)) = all.find_map(|run| Some((run, breach(&run.record, &guarantee.name)?))) else {
            continue;
        };

        let mut run = run.clone();
        let shown = example(&run.record, &anomaly);
        if !guarantee.claimed && run.record.verdict != VerdictWord::Invalid {
            // The diagram of a passing run has its first messages, which are not those of the anomaly.
            run.remove_explanation();
            run.record.run = format!("{}-{}", run.record.run, guarantee.name);
            run.record.make_example(AnomalyRecord { breaks: guarantee.name.clone(), ..anomaly });
        }
        guarantee.example = Some(ExampleRecord { run: Some(run.record.run.clone()), ..shown });
        if runs.iter().all(|known| known.record.run != run.record.run) {
            runs.push(run);
        }
    }
    Ok(runs)
}

/// The examples of a mode so far.
struct Examples {
    wanted: Vec<String>,
    /// The wanted guarantees without a clear example.
    open: Vec<String>,
    /// For each guarantee, the first run with the best grade.
    chosen: BTreeMap<String, Choice>,
    runs: Vec<JudgedRun>,
}

struct Choice {
    /// An index of [`Examples::runs`].
    run: usize,
    grade: Grade,
}

impl Examples {
    fn new(wanted: Vec<String>) -> Examples {
        Examples { open: wanted.clone(), wanted, chosen: BTreeMap::new(), runs: Vec::new() }
    }

    /// No examples yet, for the guarantees that a mode does not promise.
    fn wanted_by(mode: &ModeRecord) -> Examples {
        let open = mode.guarantees.iter().filter(|guarantee| !guarantee.claimed);
        Examples::new(open.map(|guarantee| guarantee.name.clone()).collect())
    }

    fn find(trial: &Trial<'_>, mode: &ModeRecord) -> Examples {
        let mut examples = Examples::wanted_by(mode);
        examples.search(trial);
        examples
    }

    fn search(&mut self, trial: &Trial<'_>) {
        let of_system = kept::all().iter().filter(|kept| kept.system == trial.system);

        if is_listed(trial.system, &trial.mode.name) {
            self.replay(trial, of_system.filter(|kept| kept.modes.contains(&trial.mode.name)));
        } else {
            search::try_textbook(trial, self);
            self.replay(trial, of_system);
            search::search(trial, self, search::SHORT);
        }
    }

    /// Gives each guarantee of a mode its example, and returns the runs that these name.
    fn pages(&self, trial: &Trial<'_>, mode: &mut ModeRecord) -> Vec<JudgedRun> {
        let page = |guarantee: &mut GuaranteeRecord| give_page(trial, &self.run_for(&guarantee.name)?.plan, guarantee);
        mode.guarantees.iter_mut().filter_map(page).collect()
    }

    fn run_for(&self, guarantee: &str) -> Option<&JudgedRun> {
        self.chosen.get(guarantee).map(|chosen| &self.runs[chosen.run])
    }

    /// The grade of a run, if it would be the first example of a guarantee, or a better one.
    fn gain(&self, trial: &Trial<'_>, run: &JudgedRun, guarantee: &str) -> Option<Grade> {
        let so_far = self.chosen.get(guarantee).map(|chosen| chosen.grade);
        trial.grade(run, guarantee).filter(|grade| Some(*grade) > so_far)
    }

    /// The guarantees of which a plan could be a better example. Judging a run by the others would waste time.
    fn improvable_by(&self, plan: &Kept) -> Vec<String> {
        let has_lesson =
            |name: &str| lessons::all().iter().any(|lesson| lesson.illustrates(name) && lesson.is_in(plan));
        self.wanted.iter().filter(|name| self.open.contains(name) || has_lesson(name)).cloned().collect()
    }

    /// Makes a run the example of those guarantees that it shows better than earlier runs. Returns its index if so.
    fn offer(&mut self, trial: &Trial<'_>, run: JudgedRun, guarantees: &[String]) -> Option<usize> {
        let index = self.runs.len();
        for name in guarantees {
            let Some(grade) = self.gain(trial, &run, name) else { continue };
            self.chosen.insert(name.clone(), Choice { run: index, grade });
            if grade >= Grade::Clear {
                self.open.retain(|open| open != name);
            }
        }

        if !self.is_chosen(index) {
            return None;
        }
        self.runs.push(run);
        Some(index)
    }

    fn is_chosen(&self, run: usize) -> bool {
        self.chosen.values().any(|chosen| chosen.run == run)
    }

    /// Runs plans, and returns those whose runs are now examples.
    fn replay<'a>(&mut self, trial: &Trial<'_>, plans: impl Iterator<Item = &'a Kept>) -> Vec<&'a Kept> {
        let mut useful = Vec::new();
        for kept in plans {
            let improvable = self.improvable_by(kept);
            if improvable.is_empty() {
                continue;
            }
            let Some(run) = kept.plan(trial).and_then(|plan| trial.run(plan, &improvable)) else { continue };
            useful.extend(self.offer(trial, run, &improvable).map(|index| (index, kept)));
        }

        useful.retain(|(index, _)| self.is_chosen(*index));
        useful.into_iter().map(|(_, kept)| kept).collect()
    }
}
