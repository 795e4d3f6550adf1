//! Runs the kept failures that belong to a campaign.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use shakedown_engine::campaign;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::failure::kept::{Accepting, FOLDER, KeptError, KeptFile};
use shakedown_engine::reproduce::Effort;
use shakedown_processes::Programs;
use shakedown_results::plural;
use shakedown_results::record::kept::KeptResult;
use shakedown_results::store::directory;
use shakedown_results::store::journal::{CampaignRecord, Journal};
use shakedown_simulator::plan::{Plan, SystemPlan};
use xxhash_rust::xxh3::xxh3_64;

use super::replay::pairing_of;
use crate::options::limits;
use crate::options::selection::Selected;
use crate::output::{CliError, program, warn};

/// The file in the directory of a campaign.
pub(crate) const RESULTS: &str = "kept-results.json";
/// The number of smaller plans to try for a failure.
const SMALLER_PLANS: usize = 1_500;

pub(crate) fn effort(threads: usize) -> Effort {
    Effort { runs: SMALLER_PLANS, threads, work: None, interrupted: None }
}

/// The content of a folder, without the failures of tests.
#[derive(Default)]
pub(crate) struct Regressions {
    files: Vec<KeptFile>,
    /// The files whose acceptances count in this campaign.
    pub in_force: Vec<KeptFile>,
    unfit: Vec<KeptResult>,
}

impl Regressions {
    pub(crate) fn read(named: Option<&Path>) -> Result<Regressions, CliError> {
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

    /// Adds to the build of a campaign what `--resume` and `merge` must not mix.
    pub(crate) fn mark(&self, campaign: &mut CampaignRecord) -> Result<(), CliError> {
        // Each record says whether it has only accepted failures.
        for accepted in self.in_force.iter().flat_map(|file| &file.failure.accepted) {
            campaign.build += &format!("-{:016x}", xxh3_64(&serde_json::to_vec(accepted)?));
        }

        // The first shard runs the files for all.
        if campaign.part.is_some() && self.files.len() + self.unfit.len() > 0 {
            let failures: Vec<_> = self.files.iter().map(|file| &file.failure).collect();
            campaign.build += &format!("-{:016x}", xxh3_64(&serde_json::to_vec(&failures)?));
            campaign.has_kept_results = true;
        }
        Ok(())
    }

    /// Runs the failures of the selected modes and workloads, and saves their failing runs in `out`.
    pub(crate) fn run(&self, wanted: &[Selected<'_>], effort: Effort, out: Option<&Path>) -> Vec<KeptResult> {
        let mut results = self.unfit.clone();
        let mut others = 0;

        for file in &self.files {
            let Some((pairing, scenario)) = selection_of(&file.failure.plan, wanted) else {
                let SystemPlan { name: system, mode, .. } = &file.failure.plan.system;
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
            results.push(file.run(&Accepting::new(pairing, &self.in_force), effort, &|run| report(run, out)));
        }

        if others > 0 {
            warn(format_args!(
                "note: not run: {} of other systems, modes, workloads or planted defects",
                plural(others, "kept failure")
            ));
        }
        results
    }

    /// Finds the acceptances that have not lapsed. Each shard does so, also if it runs only other workloads of the mode.
    pub(crate) fn test_acceptances(&mut self, wanted: &[Selected<'_>], pairings: &[Box<dyn Pairing>]) {
        self.in_force = self.files.clone();
        self.in_force.retain(|file| {
            let plan = &file.failure.plan;
            let is_tested = wanted.iter().any(|(_, scenario)| {
                (&scenario.system, &scenario.mode, &scenario.defect)
                    == (&plan.system.name, &plan.system.mode, &plan.system.defect)
            });
            let own = pairings.iter().find(|pairing| {
                let system = pairing.system();
                system.name == plan.system.name
                    && system.mode(&plan.system.mode).is_some()
                    && pairing.workload() == plan.workload.name
            });
            let (true, Some(pairing)) = (is_tested, own) else { return false };

            let has_lapsed = file.has_lapsed(&**pairing);
            if has_lapsed {
                let path = file.path.display();
                warn(format_args!(
                    "note: the acceptance in {path} has lapsed, since its plans no longer fail that way"
                ));
            }
            !has_lapsed
        });
    }
}

/// Refuses a file that no campaign would select. Only the campaign of a real system knows that system.
fn check(file: &KeptFile) -> Result<(), CliError> {
    let plan = &file.failure.plan;
    file.failure.plans().try_for_each(limits::check_plan)?;

    if !plan.has_programs() {
        plan.validate()?;
        plan.mode_in(pairing_of(plan, &file.path, &Programs::default())?.system(), &plan.workload.name)?;
    }
    Ok(())
}

/// A failure of a planted defect also runs without any defect, which stands for its fix.
fn selection_of<'s, 'p>(plan: &Plan, wanted: &'s [Selected<'p>]) -> Option<&'s Selected<'p>> {
    [&plan.system.defect, &None].into_iter().find_map(|defect| {
        wanted.iter().find(|(pairing, scenario)| {
            (&scenario.system, &scenario.mode, &scenario.defect) == (&plan.system.name, &plan.system.mode, defect)
                && pairing.workload() == plan.workload.name
        })
    })
}

/// Saves a failing run, and returns its text without styles.
pub(crate) fn report(run: &mut JudgedRun, out: Option<&Path>) -> String {
    let saved = out.map(|out| directory::prepare(out).and_then(|_root| run.save(out, &campaign::replay)));
    let place = match saved {
        Some(Ok(folder)) => format!("\nReport  {}/report.html", folder.display()),
        Some(Err(error)) => format!("\nnot saved: {error}"),
        None => String::new(),
    };
    format!("{}{place}", anstream::adapter::strip_str(&run.finding(program())))
}

/// Stores the results for `merge` before the seeds run, because a killed shard has no summary.
pub(crate) fn store(results: &[KeptResult], campaign: &CampaignRecord, out: &Path) -> Result<(), CliError> {
    if !results.is_empty() || must_have_results(campaign) || out.join(RESULTS).exists() {
        directory::write_file(out, RESULTS, &serde_json::to_string(results)?)?;
    }
    Ok(())
}

fn must_have_results(campaign: &CampaignRecord) -> bool {
    let has_results =
        campaign.has_kept_results || shakedown_results::record::migrate::has_kept_results(&campaign.build);
    has_results && campaign.part.is_none_or(|[part, _]| part == 1)
}

/// Reads the results of a shard, and copies its failing runs.
pub(crate) fn copy_results(part: &Journal, out: &Path) -> Result<Vec<KeptResult>, CliError> {
    let path = part.folder.join(RESULTS);
    let mut results: Vec<KeptResult> = match std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?))
    {
        Ok(results) => results,
        Err(error) if error.kind() == ErrorKind::NotFound && !must_have_results(&part.campaign) => Vec::new(),
        Err(error) => return Err(CliError(format!("the results of the kept failures, {}: {error}", path.display()))),
    };

    for result in &mut results {
        let Some(run) = run_in(&part.folder, result) else { continue };
        let name = run.file_name().unwrap_or_default().to_string_lossy();
        let copy = directory::copy_as(&run, out, &name)?.display().to_string();
        if let (Some(finding), Some(earlier)) = (&mut result.finding, &result.directory) {
            *finding = finding.replace(earlier, &copy);
        }
        result.directory = Some(copy);
    }
    Ok(results)
}

/// The failing run of a result in the directory of its campaign, which may have moved.
pub(crate) fn run_in(campaign: &Path, result: &KeptResult) -> Option<PathBuf> {
    let name = Path::new(result.directory.as_ref()?).file_name()?;
    Some(campaign.join(name)).filter(|run| run.is_dir())
}
