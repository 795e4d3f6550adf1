//! `--against`: compares a campaign with an earlier one. Other seeds may miss a failure, so one that is missing is tried
//! again before it is called gone.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use shakedown_checkers::parallel;
use shakedown_engine::campaign::cause;
use shakedown_engine::failure::kept::{Finding, KeptFailure, Trial};
use shakedown_processes::Programs;
use shakedown_results::record::kept::KeptResult;
use shakedown_results::store::directory;
use shakedown_results::store::journal::{EARLIER_SUMMARY, Journal, SUMMARY};
use shakedown_results::{RunRecord, Tally, VerdictWord, plural, visible};
use shakedown_simulator::plan::{Plan, SystemPlan};

use crate::failure::kept;
use crate::failure::replay::pairing_of;
use crate::failure::stored::found;
use crate::options::limits;
use crate::output::{CliError, warn};

/// The part of an earlier campaign that is compared.
#[derive(Deserialize)]
pub(crate) struct EarlierCampaign {
    #[serde(skip)]
    pub path: PathBuf,
    causes: BTreeMap<String, usize>,
    reach: BTreeMap<String, u64>,
    #[serde(default)]
    kept: Vec<KeptResult>,
    /// By cause. They are read at once, because the new campaign may replace their files.
    #[serde(skip)]
    failures: BTreeMap<String, KeptFailure>,
}

impl EarlierCampaign {
    /// Reads a `summary.json`, or the one in a directory. A missing file gives a note instead of an error, so that the
    /// first nightly run passes.
    pub(crate) fn read(path: &Path) -> Result<Option<EarlierCampaign>, CliError> {
        let file = if path.extension().is_some_and(|extension| extension == "json") {
            path.to_owned()
        } else {
            path.join(SUMMARY)
        };
        // After a campaign was killed, its directory has only the summary of the one before.
        let earlier_file = file.with_file_name(EARLIER_SUMMARY);
        let file = if file.ends_with(SUMMARY) && !file.exists() && earlier_file.exists() { earlier_file } else { file };

        let unreadable = |error: &dyn std::fmt::Display| CliError(format!("--against {}: {error}", file.display()));
        match std::fs::read(&file) {
            Ok(bytes) => {
                let earlier: EarlierCampaign = serde_json::from_slice(&bytes).map_err(|error| unreadable(&error))?;
                let failures = file.parent().map(|folder| failures_in(folder, &earlier.kept)).unwrap_or_default();
                let causes = with_kept(&earlier.causes, &earlier.kept);
                Ok(Some(EarlierCampaign { path: path.to_owned(), causes, failures, ..earlier }))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                warn(format_args!("{} does not exist yet: there is nothing to compare with", file.display()));
                Ok(None)
            }
            Err(error) => Err(unreadable(&error)),
        }
    }

    /// Lists new causes, earlier causes that no run had, and states that are no longer reached.
    pub(crate) fn differences(&self, runs: &Tally, causes: &BTreeMap<String, usize>) -> Vec<String> {
        let causes = with_kept(causes, runs.kept());
        let new = causes.iter().filter(|(cause, _)| !self.causes.contains_key(*cause));
        let new = new.map(|(cause, runs)| format!("new: {cause} ({})", plural(*runs, "run")));

        let missing = self.causes.keys().filter(|cause| !causes.contains_key(*cause));
        let missing = missing.map(|cause| match self.try_again(cause, runs) {
            Ok(Trial { finding: Finding::Passes, .. }) => format!("gone: {cause}"),
            Ok(Trial { finding: Finding::Fails(_) | Finding::Accepted, .. }) => {
                format!("its plan still fails: {cause}")
            }
            Ok(Trial { finding: Finding::Unfit(reason), .. }) | Err(CliError(reason)) => {
                format!("not tried: {cause} ({reason})")
            }
        });

        let reach = runs.reach();
        let is_lost = |mark: &str| reach.get(mark).is_none_or(|reached| reached.times == 0);
        let lost = self.reach.iter().filter(|(mark, times)| **times > 0 && is_lost(mark));
        let lost = lost.map(|(mark, _)| format!("no longer reached: {mark}"));
        new.chain(missing).chain(lost).map(|line| visible(&line)).collect()
    }

    fn try_again(&self, cause: &str, runs: &Tally) -> Result<Trial, CliError> {
        let mut failure = self.failures.get(cause).ok_or("no simulated run of it is stored")?.clone();
        failure.plans().try_for_each(limits::check_plan)?;

        if failure.plan.has_programs() {
            return Err("its plan names programs".into());
        }

        let SystemPlan { name: system, mode, defect, .. } = &failure.plan.system;
        let alike = [defect, &None].into_iter().find_map(|defect| {
            runs.listed()
                .iter()
                .find(|run| (&run.system, &run.mode, &run.defect) == (system, mode, defect) && !run.has_programs())
        });
        failure.plant(alike.ok_or("this campaign tests something else")?.defect.as_deref());

        Ok(failure.try_again(&*pairing_of(&failure.plan, &self.path, &Programs::default())?, parallel::cores()))
    }
}

fn with_kept(causes: &BTreeMap<String, usize>, kept: &[KeptResult]) -> BTreeMap<String, usize> {
    let mut causes = causes.clone();
    for cause in kept.iter().filter_map(|result| result.cause.clone()) {
        *causes.entry(cause).or_default() += 1;
    }
    causes
}

/// A search around the first stored run of each cause.
fn failures_in(folder: &Path, kept: &[KeptResult]) -> BTreeMap<String, KeptFailure> {
    let Ok(Some(Journal { mut runs, campaign, .. })) = Journal::read(folder) else { return BTreeMap::new() };
    runs.retain(|run| run.verdict == VerdictWord::Invalid && !run.has_programs());

    let of_kept = kept.iter().filter_map(|result| {
        let run = kept::run_in(folder, result)?;
        Some(RunRecord { directory: Some(run.display().to_string()), ..directory::read_record(&run).ok()? })
    });

    let mut failures = BTreeMap::new();
    for run in found(runs, &campaign, folder).into_iter().chain(of_kept) {
        let Some(original) = plan_of(&run) else { continue };
        let reduced = directory::reduction_of(&run).and_then(|record| Some((plan_of(&record)?, record)));
        failures.entry(cause(&run)).or_insert_with(|| match reduced {
            Some((plan, record)) => KeptFailure::around(&record, plan, Some(original)),
            None => KeptFailure::around(&run, original, None),
        });
    }
    failures
}

fn plan_of(run: &RunRecord) -> Option<Plan> {
    Plan::read(&Path::new(run.directory.as_ref()?).join("plan.json")).ok()
}
