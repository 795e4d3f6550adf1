//! Runs the kept failures that belong to a campaign.

use std::io::ErrorKind;
use std::path::Path;

use shakedown_engine::campaign;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::kept::{Accepting, FOLDER, KeptError, KeptFile};
use shakedown_engine::plan::Plan;
use shakedown_engine::shrink::Effort;
use shakedown_engine::spec::RunSpec;
use shakedown_results::kept::KeptResult;
use shakedown_results::{directory, plural};

use super::replay::pairing_of;
use super::selection::Selected;
use super::{CliError, limits, program, warn};

/// The file in the directory of a campaign.
const RESULTS: &str = "kept-results.json";
/// The number of smaller plans to try for a failure.
const SMALLER_PLANS: usize = 1_500;

pub(super) fn effort(threads: usize) -> Effort {
    Effort { runs: SMALLER_PLANS, threads, interrupted: None }
}

/// The content of a folder, without the failures of tests.
#[derive(Default)]
pub(super) struct Regressions {
    pub files: Vec<KeptFile>,
    unfit: Vec<KeptResult>,
}

impl Regressions {
    pub fn read(named: Option<&Path>) -> Result<Regressions, CliError> {
        if let Some(folder) = named.filter(|folder| !folder.is_dir()) {
            return Err(CliError(format!("--regressions {}: there is no such directory", folder.display())));
        }

        let mut found = Regressions::default();
        for file in KeptFile::read_all(named.unwrap_or(Path::new(FOLDER))) {
            match file {
                Ok(file) if file.failure.is_of_test() => {}
                Ok(file) => match check(&file) {
                    Ok(()) => found.files.push(file),
                    Err(CliError(problem)) => found.unfit.push(KeptError::new(&file.path, problem).into()),
                },
                Err(error) => found.unfit.push(error.into()),
            }
        }
        Ok(found)
    }

    /// Runs the failures of the selected modes and workloads, and saves their failing runs in `out`.
    pub fn run(&self, wanted: &[Selected<'_>], effort: Effort, out: Option<&Path>) -> Vec<KeptResult> {
        let mut results = self.unfit.clone();
        let mut others = 0;

        for file in &self.files {
            let Some((pairing, scenario)) = selection_of(&file.failure.plan, wanted) else {
                let Plan { system, mode, .. } = &file.failure.plan;
                let lacks_mode = |(pairing, scenario): &Selected<'_>| {
                    pairing.is_real() && scenario.system == *system && pairing.system().mode(mode).is_none()
                };
                match wanted.iter().any(lacks_mode) {
                    true => results.push(KeptError::new(&file.path, format!("there is no mode {mode:?}")).into()),
                    false => others += 1,
                }
                continue;
            };

            let mut file = file.clone();
            file.failure.plant(scenario.defect.as_deref());
            results.push(file.run(&Accepting::new(pairing, &self.files), effort, &|run| report(run, out)));
        }

        if others > 0 {
            warn(format_args!(
                "note: not run: {} of other systems, modes or workloads",
                plural(others, "kept failure")
            ));
        }
        results
    }
}

/// Refuses a file that no campaign would select. Only the campaign of a real system knows that system.
fn check(file: &KeptFile) -> Result<(), CliError> {
    let plan = &file.failure.plan;
    file.failure.plans().try_for_each(limits::check_plan)?;

    if !shakedown_processes::is_real(plan) {
        RunSpec::of(plan)?.mode_in(pairing_of(plan, &file.path)?.system(), &plan.workload)?;
    }
    Ok(())
}

/// A failure of a planted defect also runs without any defect, which stands for its fix.
fn selection_of<'s, 'p>(plan: &Plan, wanted: &'s [Selected<'p>]) -> Option<&'s Selected<'p>> {
    [&plan.defect, &None].into_iter().find_map(|defect| {
        wanted.iter().find(|(pairing, scenario)| {
            (&scenario.system, &scenario.mode, &scenario.defect) == (&plan.system, &plan.mode, defect)
                && pairing.workload() == plan.workload
        })
    })
}

/// Saves a failing run, and returns its text without styles.
pub(super) fn report(mut run: JudgedRun, out: Option<&Path>) -> String {
    let saved = out.map(|out| directory::prepare(out).and_then(|_root| run.save(out, &campaign::replay)));
    let place = match saved {
        Some(Ok(folder)) => format!("\nReport  {}/report.html", folder.display()),
        Some(Err(error)) => format!("\nnot saved: {error}"),
        None => String::new(),
    };
    format!("{}{place}", anstream::adapter::strip_str(&run.finding(program())))
}

/// Stores the results for `merge` before the seeds run, because a killed shard has no summary.
pub(super) fn store(results: &[KeptResult], out: &Path) -> Result<(), CliError> {
    if !results.is_empty() || out.join(RESULTS).exists() {
        directory::write_file(out, RESULTS, &serde_json::to_string(results)?)?;
    }
    Ok(())
}

pub(super) fn results_in(folder: &Path) -> Vec<KeptResult> {
    let path = folder.join(RESULTS);
    match std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
        Ok(results) => results,
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => vec![KeptError::new(&path, error).into()],
    }
}
