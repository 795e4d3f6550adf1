//! Turns a failing run into a kept failure: chooses its plans, and the number of runs that each can afford.

use std::path::Path;

use shakedown_checkers::parallel;
use shakedown_results::{VerdictWord, directory};

use super::trial::variant;
use super::{Acceptance, KeptError, KeptFailure, KeptFile, LargerPlan, Needs, SCHEMA, TestName};
use crate::campaign::Job;
use crate::catalogue::{JudgedRun, Pairing};
use crate::plan::Plan;
use crate::runner::MILLISECOND;
use crate::shrink::{Effort, Failure, Symptom, shrink, until};

/// A kept failure that passes may cost as much as this many ordinary runs.
const ORDINARY_RUNS: u64 = 4;
/// The number of seeds that show what an ordinary run costs.
const SAMPLED_SEEDS: usize = 6;
/// The number of runs of real processes, whose timing varies by itself.
const REAL_RUNS: u16 = 3;
/// The number of variants that are tried if a plan itself passes.
const NEARBY: u64 = 32;
const MOST_RUNS: u64 = 200;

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
    let numbers = Vec::from_iter(0..if is_costly { REAL_RUNS.into() } else { NEARBY });
    let failing = |nth: &u64| pairing.run(variant(pairing, plan, *nth).sealed()).ok().filter(fails);
    parallel::map_until(if pairing.is_real() { 1 } else { threads }, &numbers, failing, Option::is_some).pop()?
}

fn fails(run: &JudgedRun) -> bool {
    run.record.verdict == VerdictWord::Invalid
}

/// An estimate of a run's CPU time, in units of one message. A measured time would make the file depend on the machine.
fn work(run: &JudgedRun) -> u64 {
    const START: u64 = 150;
    const START_OF_SERVER: u64 = 600;

    let busy_ms = (run.record.phases.ended / MILLISECOND).saturating_sub(run.execution.skipped_ms);
    START + START_OF_SERVER * run.spec().servers.len() as u64 + run.record.messages.sent + busy_ms / 6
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

        if KeptFile::is_at(file) {
            let mut kept = KeptFile::read(file)?;
            let reason = reason.ok_or_else(|| KeptError::new(file, "this failure is kept already"))?;
            let failing = self.failing_run(&kept.failure.plan, file)?;
            kept.failure.accepted = Some(self.acceptance(reason, &failing, &kept.failure));
            return kept.write().map(|()| kept);
        }

        let plan = Plan::read(file).map_err(|error| KeptError::new(file, error))?;
        let failing = self.failing_run(&plan, file)?;
        let mut failure = KeptFailure { test, ..self.kept_failure(&failing, original_of(file)) };
        failure.accepted = reason.map(|reason| self.acceptance(reason, &failing, &failure));
        KeptFile::add(folder, failure)
    }

    fn failing_run(&self, plan: &Plan, file: &Path) -> Result<JudgedRun, KeptError> {
        let run = self.pairing.run(plan.clone().sealed()).map_err(|error| KeptError::new(file, error))?;
        if fails(&run) {
            return Ok(run);
        }

        let problem = "neither this plan nor a similar one fails. Keep a failure before you fix it";
        fails_nearby(self.pairing, plan, self.effort.threads).ok_or_else(|| KeptError::new(file, problem))
    }

    pub fn kept_failure(&self, failing: &JudgedRun, original: Option<Plan>) -> KeptFailure {
        if self.pairing.is_real() {
            return KeptFailure::of(failing, REAL_RUNS);
        }

        let (reduced, original) = match failing.record.is_reduced() {
            true => (failing.clone(), original.and_then(|plan| self.pairing.run(plan).ok()).filter(fails)),
            false => (
                shrink(self.pairing, failing.clone(), self.effort).unwrap_or_else(|| failing.clone()),
                Some(failing.clone()),
            ),
        };
        let budget = ORDINARY_RUNS * self.ordinary_work();
        let original = original.map(|run| self.cheapest(run));
        let cheap = self.cheapest(reduced);
        let larger = Vec::from_iter(original.iter().map(|run| LargerPlan {
            runs: (budget / 3 / work(run)).clamp(1, MOST_RUNS) as u16,
            plan: renamed(&run.plan),
        }));
        KeptFailure { larger, ..KeptFailure::of(&cheap, (2 * budget / 3 / work(&cheap)).clamp(1, MOST_RUNS) as u16) }
    }

    fn ordinary_work(&self) -> u64 {
        let jobs: Vec<&Job<'_>> = self
            .ordinary
            .iter()
            .filter(|job| job.pairing.workload() == self.pairing.workload())
            .take(SAMPLED_SEEDS)
            .collect();
        let work_of = |job: &&Job<'_>| {
            let plan = job.pairing.draw(job.scenario, job.seed).ok()?;
            Some(work(&job.pairing.run(Plan { defect: None, ..plan }).ok()?))
        };
        parallel::map_until(self.effort.threads, &jobs, work_of, |_| false).into_iter().flatten().sum::<u64>()
            / jobs.len().max(1) as u64
    }

    /// Removes what follows the failure.
    fn cheapest(&self, run: JudgedRun) -> JudgedRun {
        let Some(at) = Failure::of(&run).and_then(|failure| failure.complete_at(&run)) else { return run };
        let plan = if at < run.record.phases.healed { until(&run, at / MILLISECOND + 50) } else { run.plan.clone() };
        let plan = Plan { quiet_ms: 0, ..plan };
        self.pairing.run(plan).ok().filter(fails).unwrap_or(run)
    }

    /// One bug shows as several anomalies. Accepts those that occur together with one of the failing run.
    fn acceptance(&self, reason: &str, failing: &JudgedRun, kept: &KeptFailure) -> Acceptance {
        let mut plans: Vec<(&dyn Pairing, Plan)> = Vec::new();
        if !self.pairing.is_real() {
            plans.extend((0..kept.runs).map(|nth| (self.pairing, variant(self.pairing, &kept.plan, nth.into()))));
            plans.extend(kept.larger.iter().map(|larger| (self.pairing, larger.plan.clone())));
            plans.extend(
                self.ordinary
                    .iter()
                    .filter_map(|job| Some((job.pairing, job.pairing.draw(job.scenario, job.seed).ok()?))),
            );
        }

        let symptoms = |(pairing, plan): &(&dyn Pairing, Plan)| -> Vec<Symptom> {
            pairing.run(plan.clone()).iter().flat_map(Symptom::all_of).collect()
        };
        let own: Vec<Symptom> = Symptom::all_of(failing).collect();
        let mut of_runs = parallel::map_until(self.effort.threads, &plans, symptoms, |_| false);
        of_runs.retain(|all| {
            all.iter().any(|one| own.iter().any(|own| (&own.breaks, &own.reason) == (&one.breaks, &one.reason)))
        });

        let mut anomalies = Vec::new();
        for symptom in own.into_iter().chain(of_runs.concat()) {
            if !anomalies.contains(&symptom) {
                anomalies.push(symptom);
            }
        }
        Acceptance { reason: reason.to_owned(), anomalies }
    }
}

/// The plan from which a stored run was reduced, if its directory is still there.
fn original_of(file: &Path) -> Option<Plan> {
    let folder = std::path::absolute(file).ok()?.parent()?.to_owned();
    let name = directory::read_record(&folder).ok()?.shrunk?.from;
    let original = directory::find(folder.parent()?, &name, |run| run.verdict == VerdictWord::Invalid)?;
    Plan::read(&Path::new(&original.directory?).join("plan.json")).ok()
}

impl KeptFailure {
    fn of(failing: &JudgedRun, runs: u16) -> KeptFailure {
        let anomaly = failing.record.anomalies.iter().find(|anomaly| anomaly.claimed);
        KeptFailure {
            failure: anomaly.map(|anomaly| format!("{}: {:.300}", anomaly.name, anomaly.sentence)).unwrap_or_default(),
            needs: Needs::of(failing),
            runs,
            ..KeptFailure::around(renamed(&failing.plan), None)
        }
    }

    /// A search around plans that need not fail any more.
    pub fn around(plan: Plan, original: Option<Plan>) -> KeptFailure {
        KeptFailure {
            schema: SCHEMA.to_owned(),
            failure: String::new(),
            test: None,
            accepted: None,
            needs: Needs::default(),
            runs: NEARBY as u16,
            plan,
            larger: Vec::from_iter(original.map(|plan| LargerPlan { runs: ORDINARY_RUNS as u16, plan })),
        }
    }
}

/// The runs of a kept failure must not replace those from which it was made.
fn renamed(plan: &Plan) -> Plan {
    Plan { name: format!("kept-{:.8}", plan.content_hash()), ..plan.clone() }.sealed()
}
