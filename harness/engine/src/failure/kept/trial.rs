//! Runs a kept failure, and decides whether its passing runs have tested anything.

use std::ops::ControlFlow;
use std::path::Path;

use shakedown_checkers::{Outcome, parallel};
use shakedown_results::record::kept::{KeptResult, KeptStatus};
use shakedown_results::{RunRecord, VerdictWord, plural};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::programs::limit_preemptions;

use super::{KeptError, KeptFailure, KeptFile, Needs};
use crate::campaign;
use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::shrink::shrink;
use crate::failure::variants;
use crate::reproduce::Effort;

pub struct Trial {
    /// The runs up to the first one that failed.
    pub runs: usize,
    pub finding: Finding,
    /// True if the acceptance also covers other failures than those of these runs.
    pub is_too_wide: bool,
}

pub enum Finding {
    Passes,
    /// Runs fail, but only in accepted ways.
    Accepted,
    Fails(Box<JudgedRun>),
    /// The reason why the runs say nothing about the failure.
    Unfit(String),
}

/// A kept plan of programs has its own choice between real and simulated time.
pub(super) fn repeats(pairing: &dyn Pairing, plan: &Plan) -> bool {
    !pairing.is_real() || plan.programs().is_some()
}

/// The plan itself for 0, and otherwise a variant that suits the pairing.
pub(super) fn variant(pairing: &dyn Pairing, plan: &Plan, nth: u64) -> Plan {
    if nth == 0 || !repeats(pairing, plan) {
        plan.clone()
    } else if pairing.is_real() {
        variants::nearby(plan, nth).edited(|plan| plan.edit_machines(limit_preemptions))
    } else if pairing.has_open_load() {
        // The judge of an overload relies on the planned times.
        variants::retimed(plan, nth)
    } else {
        variants::nearby(plan, nth)
    }
}

impl KeptFailure {
    /// The plans of all runs, each with its number among the variants of its plan.
    pub(super) fn variants(&self, pairing: &dyn Pairing) -> impl Iterator<Item = (u64, Plan)> {
        let mut plans = vec![(&self.plan, self.runs, self.ends_early)];
        if let Some(original) = &self.original {
            plans.push((&original.plan, original.runs, false));
        }

        plans.into_iter().flat_map(move |(plan, runs, ends_early)| {
            (0..runs.into()).map(move |nth| {
                let quiet_ms = if ends_early && nth > 0 { 0 } else { plan.quiet_ms };
                (nth, Plan { quiet_ms, ..variant(pairing, plan, nth) })
            })
        })
    }

    /// The result does not depend on the number of threads.
    pub fn try_again(&self, pairing: &dyn Pairing, threads: usize) -> Trial {
        if let Err(error) = self.plans().try_for_each(Plan::validate) {
            return Trial { runs: 0, finding: Finding::Unfit(error.to_string()), is_too_wide: false };
        }

        let mut running = RunningTrial::new(self);
        parallel::for_each(
            if repeats(pairing, &self.plan) { threads } else { 1 },
            self.variants(pairing),
            |(nth, plan)| (nth, pairing.run(plan.sealed())),
            |(nth, run)| match run {
                Ok(run) => running.add(run),
                Err(error) if nth == 0 => running.stop(Finding::Unfit(error.to_string())),
                // A shift has exceeded a limit of plans.
                Err(_) => ControlFlow::Continue(()),
            },
        );
        running.finish()
    }
}

struct RunningTrial<'a> {
    failure: &'a KeptFailure,
    trial: Trial,
    /// The needs of the failure that no run has met so far.
    missing: Needs,
    has_passed: bool,
}

impl RunningTrial<'_> {
    fn new(failure: &KeptFailure) -> RunningTrial<'_> {
        let trial = Trial { runs: 0, finding: Finding::Passes, is_too_wide: false };
        RunningTrial { failure, trial, missing: failure.needs.clone(), has_passed: false }
    }

    fn add(&mut self, run: JudgedRun) -> ControlFlow<()> {
        self.trial.runs += 1;

        if run.record.marks.is_accepted {
            self.trial.finding = Finding::Accepted;
            self.trial.is_too_wide |=
                self.failure.accepted.as_ref().is_some_and(|accepted| accepted.is_too_wide_for(&run));
            return ControlFlow::Continue(());
        }
        if run.record.verdict == VerdictWord::Invalid {
            return self.stop(Finding::Fails(Box::new(run)));
        }
        if let Some(reason) = run.record.abort_reason() {
            return self.stop(Finding::Unfit(reason.to_owned()));
        }

        self.has_passed |= run.record.verdict == VerdictWord::Valid;
        self.missing.remove_all_of(&run);
        ControlFlow::Continue(())
    }

    fn stop(&mut self, finding: Finding) -> ControlFlow<()> {
        self.trial.finding = finding;
        ControlFlow::Break(())
    }

    /// Rejects a pass that has not tested what the failure needs.
    fn finish(self) -> Trial {
        let RunningTrial { mut trial, missing, has_passed, .. } = self;
        if let Finding::Passes = trial.finding {
            let doubt = if has_passed { missing.first() } else { Some("none of its runs could be judged".to_owned()) };
            trial.finding = doubt.map_or(Finding::Passes, Finding::Unfit);
        }
        trial
    }
}

impl Needs {
    pub(super) fn new(run: &JudgedRun) -> Needs {
        let operations = run.execution.history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        Needs {
            operations: distinct(operations.map(|one| one.function()).collect()),
            ..Needs::from_record(&run.record)
        }
    }

    pub(super) fn from_record(record: &RunRecord) -> Needs {
        let claims = record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Invalid);
        let faults = record.applied_faults.iter().filter(|fault| fault.began.is_some());
        Needs {
            claims: distinct(claims.map(|claim| &*claim.claim).collect()),
            faults: distinct(faults.map(|fault| &*fault.kind).collect()),
            operations: Vec::new(),
        }
    }

    fn remove_all_of(&mut self, run: &JudgedRun) {
        let met = Needs::new(run);
        let held = || run.record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Valid);
        self.claims.retain(|name| held().all(|held| held.claim != *name));
        self.faults.retain(|name| !met.faults.contains(name));
        self.operations.retain(|name| !met.operations.contains(name));
    }

    fn first(&self) -> Option<String> {
        let claim = self.claims.first().map(|claim| format!("no run has judged the guarantee `{claim}`"));
        let fault = self.faults.first().map(|kind| format!("its fault `{kind}` began in no run"));
        claim.or(fault).or(self.operations.first().map(|name| format!("its operation `{name}` succeeded in no run")))
    }
}

fn distinct(mut names: Vec<&str>) -> Vec<String> {
    names.sort_unstable();
    names.dedup();
    names.into_iter().map(str::to_owned).collect()
}

impl KeptFile {
    /// Runs the failure. `report` gets a failing run that is not accepted, after its reduction, and returns its text.
    pub fn run(&self, pairing: &dyn Pairing, effort: Effort, report: &dyn Fn(&mut JudgedRun) -> String) -> KeptResult {
        let Trial { runs, finding, is_too_wide } = self.failure.try_again(pairing, effort.threads);
        match finding {
            Finding::Unfit(reason) => KeptError::new(&self.path, reason).into(),
            Finding::Passes => self.passed(pairing, runs),
            Finding::Accepted => self.accepted(is_too_wide),
            Finding::Fails(run) => {
                let mut run = self.reduced(pairing, *run, effort);
                KeptResult {
                    finding: Some(report(&mut run)),
                    cause: Some(campaign::cause(&run.record)),
                    directory: run.record.directory,
                    ..result(&self.path, KeptStatus::Failed, format!("fails in run {runs}"))
                }
            }
        }
    }

    fn passed(&self, pairing: &dyn Pairing, runs: usize) -> KeptResult {
        let all = plural(runs, "run");
        let migrated = self.failure.plan.course_note().map(|note| format!(". {note}")).unwrap_or_default();
        if self.failure.accepted.is_none() {
            return result(&self.path, KeptStatus::Passed, format!("passed {all}{migrated}"));
        }

        let has_lapsed = repeats(pairing, &self.failure.plan) && migrated.is_empty();
        let lapse = if has_lapsed { ", so it accepts nothing" } else { "" };
        let sentence = format!("no longer fails in {all}{lapse}{migrated}. If it is fixed, delete the line `accepted`");
        result(&self.path, KeptStatus::NoLongerFails, sentence)
    }

    fn accepted(&self, is_too_wide: bool) -> KeptResult {
        let accepted = self.failure.accepted.as_ref();
        let reason = accepted.map_or("another file lists its anomalies", |accepted| &accepted.reason);

        let mut sentence = format!("fails, which is accepted: {reason}");
        if is_too_wide {
            sentence += ". That acceptance is too wide: it covers any role, status and message. To narrow it, run \
                         `keep` on this file with --accept";
        }
        result(&self.path, KeptStatus::Accepted, sentence)
    }

    fn reduced(&self, pairing: &dyn Pairing, run: JudgedRun, effort: Effort) -> JudgedRun {
        let smaller = if pairing.is_real() { None } else { shrink(pairing, run.clone(), effort) };
        let mut run = smaller.unwrap_or(run);
        run.verify_repetition(pairing, false);

        run.record.marks.is_kept = true;
        run.record.replay = campaign::replay(&self.path);
        run
    }
}

impl From<KeptError> for KeptResult {
    fn from(error: KeptError) -> KeptResult {
        result(&error.path, KeptStatus::Unfit, format!("no longer fits, and has tested nothing: {}", error.problem))
    }
}

pub(super) fn result(path: &Path, status: KeptStatus, sentence: String) -> KeptResult {
    KeptResult { file: path.display().to_string(), status, sentence, finding: None, cause: None, directory: None }
}
