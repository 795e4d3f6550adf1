//! Turns a failing run into a kept failure.

use std::collections::BTreeMap;
use std::path::Path;

use shakedown_checkers::parallel;
use shakedown_results::store::directory;
use shakedown_results::store::journal::Journal;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::plan::{Plan, PlanError};

use super::trial::{repeats, variant};
use super::{Acceptance, KeptError, KeptFailure, KeptFile, Needs, Original, SCHEMA, TestName};
use crate::campaign::Job;
use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::shrink::{Symptom, shrink};
use crate::reproduce::Effort;

/// The number of runs of a costly plan, such as one of real processes.
const FEW_RUNS: u16 = 3;
/// The number of variants that are tried if a plan itself passes.
const NEARBY: u64 = 32;

/// Keeps the failures of one pairing.
pub struct Keeper<'a> {
    pub pairing: &'a dyn Pairing,
    /// The runs of a usual campaign.
    pub ordinary: &'a [Job<'a>],
    pub effort: Effort,
}

/// Searches the variants of a plan for a failure, including the plan itself.
pub fn fails_nearby(pairing: &dyn Pairing, plan: &Plan, threads: usize) -> Option<JudgedRun> {
    let is_costly = pairing.is_real() || pairing.has_open_load();
    let numbers = Vec::from_iter(0..if is_costly { FEW_RUNS.into() } else { NEARBY });
    let failing = |nth: &u64| pairing.run(variant(pairing, plan, *nth).sealed()).ok().filter(fails);
    parallel::map_until(if repeats(pairing, plan) { threads } else { 1 }, &numbers, failing, Option::is_some).pop()?
}

pub(super) fn fails(run: &JudgedRun) -> bool {
    run.record.verdict == VerdictWord::Invalid
}

impl Keeper<'_> {
    /// Keeps the failure of a `plan.json` in a folder, or accepts one that is kept already.
    pub fn keep(&self, file: &Path, folder: &Path, reason: Option<&str>) -> Result<KeptFile, KeptError> {
        self.keep_for(None, file, folder, reason)
    }

    pub(crate) fn keep_for(
        &self,
        test: Option<TestName>,
        file: &Path,
        folder: &Path,
        reason: Option<&str>,
    ) -> Result<KeptFile, KeptError> {
        if reason.is_some_and(|reason| reason.trim().is_empty()) {
            return Err(KeptError::new(file, "an accepted failure needs a reason"));
        }

        let invalid = |error: PlanError| KeptError::new(file, error);
        if KeptFile::is_at(file) {
            let mut kept = KeptFile::read(file)?;
            let reason = reason.ok_or_else(|| KeptError::new(file, "this failure is kept already"))?;
            let failing = self.failing_run(&kept.failure.plan, file)?;
            kept.failure.accepted = Some(self.acceptance(reason, &failing, &kept.failure, file).map_err(invalid)?);
            return kept.write().map(|()| kept);
        }

        let plan = Plan::read(file).map_err(invalid)?;
        let failing = self.failing_run(&plan, file)?;
        let mut failure = KeptFailure { test, ..self.kept_failure(&failing, original_of(file)) };
        failure.accepted =
            reason.map(|reason| self.acceptance(reason, &failing, &failure, file)).transpose().map_err(invalid)?;
        KeptFile::add(folder, failure)
    }

    fn failing_run(&self, plan: &Plan, file: &Path) -> Result<JudgedRun, KeptError> {
        let run = self.pairing.run(plan.clone().sealed()).map_err(|error| KeptError::new(file, error))?;
        if fails(&run) {
            return Ok(run);
        }

        let problem = "neither this plan nor a similar one fails. Keep a failure before you fix it";
        fails_nearby(self.pairing, &run.plan, self.effort.threads).ok_or_else(|| KeptError::new(file, problem))
    }

    fn kept_failure(&self, failing: &JudgedRun, original: Option<Plan>) -> KeptFailure {
        if !repeats(self.pairing, &failing.plan) {
            return KeptFailure::new(failing);
        }
        // A probe aims at its requests, whatever their timing.
        if failing.plan.probe().is_some() {
            return KeptFailure { runs: 1, ..KeptFailure::new(failing) };
        }
        if self.pairing.is_real() {
            let original = original.map(|plan| Original { runs: FEW_RUNS, plan: renamed(&plan) });
            return KeptFailure { original, ..KeptFailure::new(failing) };
        }
        if failing.record.is_reduced() {
            return self.within_budget(failing, original.and_then(|plan| self.pairing.run(plan).ok()).filter(fails));
        }

        match shrink(self.pairing, failing.clone(), self.effort) {
            Some(reduced) => self.within_budget(&reduced, Some(failing.clone())),
            None => self.within_budget(failing, None),
        }
    }

    /// One bug shows as several anomalies. Accepts those of the kept plans, and those that ordinary runs have together with
    /// one of the failing run. The rates also count the campaign to which the plan's `file` belongs.
    fn acceptance(
        &self,
        reason: &str,
        failing: &JudgedRun,
        kept: &KeptFailure,
        file: &Path,
    ) -> Result<Acceptance, PlanError> {
        let own: Vec<Symptom> = Symptom::all_of(failing).collect();
        let mut of_runs: Vec<Vec<Symptom>> = Vec::new();
        let mut records: Vec<Option<RunRecord>> = Vec::new();
        if !self.pairing.is_real() {
            let of_job = |job: &Job<'_>| {
                let run = job.pairing.draw(job.scenario, job.seed).and_then(|plan| job.pairing.run(plan));
                (run.as_ref().ok().map(|run| run.record.clone()), symptoms(run))
            };
            (records, of_runs) =
                parallel::map_until(self.effort.threads, self.ordinary, of_job, |_| false).into_iter().unzip();
            of_runs.retain(|all| all.iter().any(|one| own.contains(one)));
            of_runs.extend(kept.variants(self.pairing).map(|(_, plan)| symptoms(self.pairing.run(plan))));
        }

        let mut anomalies = Vec::new();
        for symptom in own.into_iter().chain(of_runs.concat()) {
            if !anomalies.contains(&symptom) {
                anomalies.push(symptom);
            }
        }

        let mut accepted = Acceptance { reason: reason.to_owned(), anomalies, rates: BTreeMap::new() };
        let folder = std::path::absolute(file).ok().and_then(|file| Some(file.parent()?.parent()?.to_owned()));
        let campaign = folder.and_then(|folder| Journal::read(&folder).ok()?);
        let runs = campaign.iter().flat_map(|campaign| &campaign.runs).chain(records.iter().flatten());

        let by_name: BTreeMap<&String, &RunRecord> = runs.map(|run| (&run.run, run)).collect();
        accepted.rates = accepted.rates_in(&kept.plan, by_name.into_values().map(|run| (run, 1)));
        Ok(accepted)
    }
}

/// The anomalies of a run, without panics and exits. Those are bugs of their own.
fn symptoms(run: Result<JudgedRun, PlanError>) -> Vec<Symptom> {
    run.iter().flat_map(Symptom::all_of).filter(|symptom| symptom.reason.is_none()).collect()
}

/// The plan from which a stored run was reduced, if its directory is still there.
fn original_of(file: &Path) -> Option<Plan> {
    let folder = std::path::absolute(file).ok()?.parent()?.to_owned();
    let name = directory::read_record(&folder).ok()?.shrunk?.from;
    let original = directory::find(folder.parent()?, &name, |run| run.verdict == VerdictWord::Invalid)?;
    Plan::read(&Path::new(&original.directory?).join("plan.json")).ok()
}

impl KeptFailure {
    pub(super) fn new(failing: &JudgedRun) -> KeptFailure {
        let anomaly = failing.record.anomalies.iter().find(|anomaly| anomaly.claimed);
        KeptFailure {
            failure: anomaly.map(|anomaly| format!("{}: {:.300}", anomaly.name, anomaly.sentence)).unwrap_or_default(),
            needs: Needs::new(failing),
            runs: FEW_RUNS,
            ..KeptFailure::around(&failing.record, renamed(&failing.plan), None)
        }
    }

    /// A search around the plan of a stored run, which need not fail any more.
    pub fn around(record: &RunRecord, plan: Plan, original: Option<Plan>) -> KeptFailure {
        KeptFailure {
            schema: SCHEMA.to_owned(),
            failure: String::new(),
            test: None,
            accepted: None,
            needs: Needs::from_record(record),
            runs: NEARBY as u16,
            plan,
            ends_early: false,
            original: original.map(|plan| Original { runs: FEW_RUNS, plan }),
        }
    }
}

/// The runs of a kept failure must not replace those from which it was made.
pub(super) fn renamed(plan: &Plan) -> Plan {
    Plan { name: format!("kept-{:.8}", plan.content_hash()), ..plan.clone() }.sealed()
}
