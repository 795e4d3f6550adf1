//! Judges a run: decides each claim of the mode and collects all anomalies.
//!
//! A run fails if a claim is broken, a node panics, an invariant breaks that belongs to no claim, or the cluster does
//! not recover. Anomalies that the mode permits are reported, but do not fail the run.

mod catching_up;
mod evidence;
mod leaders;
mod proof;
mod versions;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::transactions::NO_DEPENDENCY;
use shakedown_checkers::{
    Anomaly, Budget, Claim, Consistency, Fingerprint, History, Level, Operation, Question, Undecided, Verdict, check,
};
use shakedown_record::evidence::Evidence;
use shakedown_record::replay::ReplayCommand;
use shakedown_record::{
    AnomalyRecord, ClaimRecord, ExplanationRecord, FaultRecord, Marks, Outcomes, RUN_SCHEMA, RuledOut, RunRecord,
    VerdictWord,
};
use shakedown_system::ModeInfo;
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::{Check, Workload};

use crate::faults::{FaultKind, Kind};
use crate::plan::{Fault, Plan};
use crate::run::ending::Overdue;
use crate::run::runner::{Execution, Finding, WARNINGS};

pub use proof::proved;

/// The search budget for one run. It is deterministic, and much larger than valid histories of this size need. It also
/// limits bytes, because a single state can be large, such as the content of a shopping cart.
pub(crate) const BUDGET: Budget = Budget { bytes: Some(64 << 20), ..Budget::of_configurations(3_000_000) };
/// A comparison has thousands of sessions, and up to a thousand times the usual operations.
const LOAD_BUDGET: Budget = Budget { bytes: Some(1 << 30), ..BUDGET };
/// Below 8,192 configurations, the checker also spends little on shortening its proofs.
const QUICK_BUDGET: Budget = Budget { bytes: BUDGET.bytes, ..Budget::of_configurations(8_000) };

/// Invariants of built-in systems that break before clients can notice. For example, a node has forgotten its vote, but
/// no other candidate has asked for it yet. A later violation is more informative, so it is reported before these.
const PRECURSORS: [&str; 9] = [
    "persistent-state",
    "durable-writes",
    "durable-commits",
    "durable-outcomes",
    "current-reads",
    "stable-answers",
    "cache-coherence",
    "deletions-kept",
    "features-known",
];

/// Judges the execution of a plan. Its callers know the [`Plan::content_hash`] already.
pub fn judge<W: Workload>(
    plan: &Plan,
    plan_hash: String,
    mode: &ModeInfo,
    workload: &W,
    execution: &Execution,
) -> RunRecord {
    let figures = workload.figures(&execution.history);
    let is_requested = |check: &Check| {
        mode.claims.iter().any(|claim| decides(check, *claim) && !execution.judged_inside.contains(claim))
    };
    let mut checks = checks_of(mode, workload);
    checks.extend(workload.checks_on_request().into_iter().filter(is_requested));

    let judged = Judgement::for_claims(plan, mode, &checks, execution);
    record(plan, plan_hash, mode, judged, &figures, execution)
}

/// Like [`judge`], for checks that belong to no [`Workload`].
pub fn judge_by(plan: &Plan, plan_hash: String, mode: &ModeInfo, checks: &[Check], execution: &Execution) -> RunRecord {
    record(plan, plan_hash, mode, Judgement::new(checks, execution, &BUDGET), &[], execution)
}

pub(crate) fn checks_of<W: Workload>(mode: &ModeInfo, workload: &W) -> Vec<Check> {
    if mode.properties.repeats { workload.checks_with_repeats() } else { workload.checks() }
}

/// Builds the record of a run, independently of the workload's type.
fn record(
    plan: &Plan,
    plan_hash: String,
    mode: &ModeInfo,
    mut judged: Judgement,
    figures: &[(&'static str, u64)],
    execution: &Execution,
) -> RunRecord {
    let history = &execution.history;
    judged.withdraw_unproven_loss(mode, execution);
    let anomalies = anomalies(&judged, mode, execution);
    let Decision { verdict, claims, undecided } = Decision::new(&judged, mode, execution, &anomalies);

    let [ok, fail, info] = history.outcomes();
    // An overloaded system answers again only because the load has ended.
    let stays_overloaded = anomalies.iter().any(|anomaly| anomaly.name == "metastable-failure");
    let reached = |mark: &str| (mark.to_owned(), execution.reach.get(mark).copied().unwrap_or(0));
    let figures = judged.figures.iter().chain(figures).chain(&execution.figures);
    let faults = if plan.has_windows() { execution.faults.len() } else { plan.faults.len() };
    let evidence = Evidence { runs: 1, faults_planned: faults as u64, ..evidence::measure(plan, mode, execution) };
    let excluded = excluded_faults(plan, mode, execution).map(|kind| kind.name().to_owned()).collect();
    let run = plan.run_name(&plan_hash);

    RunRecord {
        schema: RUN_SCHEMA.to_owned(),
        replay: ReplayCommand::new(run.as_ref()).to_string(),
        run,
        system: plan.system.name.clone(),
        mode: plan.system.mode.clone(),
        workload: plan.workload.name.clone(),
        seed: plan.seed,
        defect: plan.system.defect.clone(),
        planted_bug: None,
        verdict,
        claims,
        fingerprint: judged.fingerprint.strongest().into_iter().map(|level| level.name().to_owned()).collect(),
        ruled_out_by: ruled_out_by(&judged.fingerprint, history),
        mixed_versions: versions::mixture(&anomalies, execution, plan.own_nodes(&mode.properties.stand_ins)),
        anomalies,
        operations: Outcomes { ok, fail, info },
        faults,
        recovered: execution.phases.recovered.is_some() && !stays_overloaded,
        simulated_seconds: execution.phases.ended as f64 / 1e9,
        seconds: 0.0,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        plan_hash,
        events_hash: format!("{:016x}", execution.hash),
        directory: None,
        undecided,
        nodes: plan.nodes.clone(),
        roles: mode.properties.roles.iter().map(|role| (*role).to_owned()).collect(),
        applied_faults: with_operations(&execution.faults, history),
        phases: execution.phases,
        reach: mode.properties.marks.iter().map(|(mark, _)| reached(mark)).collect(),
        messages: execution.messages,
        evidence: Some(evidence),
        programs: None,
        marks: Marks { excluded, ..Marks::default() },
        figures: figures.map(|(name, count)| ((*name).to_owned(), *count)).collect(),
        shrunk: None,
        turning_point: None,
        place: None,
        cause: None,
    }
}

/// The kinds of the faults that have begun, although the mode promises nothing under them.
fn excluded_faults(plan: &Plan, mode: &ModeInfo, execution: &Execution) -> impl Iterator<Item = Kind> {
    let is_excluded = |fault: &&Fault| match (&fault.fault, mode.properties.drift_bound) {
        (FaultKind::ClockDrift(drift), Some(bound)) => drift.rate < 1.0 - bound || drift.rate > 1.0 + bound,
        (FaultKind::ClockFreeze(_), Some(_)) => true,
        _ => fault.kind().is_in(&mode.properties.excludes),
    };
    let has_begun = |fault: &&Fault| execution.faults.iter().any(|it| it.id == fault.id && it.began.is_some());
    plan.faults.iter().filter(is_excluded).filter(has_begun).map(Fault::kind)
}

/// All anomalies. Those that break a claim come first.
fn anomalies(judged: &Judgement, mode: &ModeInfo, execution: &Execution) -> Vec<AnomalyRecord> {
    let history = &execution.history;
    let mut anomalies: Vec<AnomalyRecord> = execution.findings.iter().map(|finding| found(finding, mode)).collect();
    for (level, broken) in broken(&judged.fingerprint, mode) {
        let claimed = mode.claims.contains(&Claim::Level(level));
        anomalies.extend(broken.iter().map(|anomaly| proved(anomaly, level.name(), claimed, history)));
    }
    for (broken, verdict) in &judged.claims {
        let claimed = mode.claims.iter().any(|claim| claim.covers(*broken));
        anomalies.extend(verdict.anomalies().iter().map(|anomaly| proved(anomaly, broken.name(), claimed, history)));
    }

    // The checker adds this remark as Elle does, but it breaks nothing.
    anomalies.retain(|anomaly| anomaly.name != NO_DEPENDENCY);

    if let Some(Overdue { claims, words }) = &execution.overdue {
        let is_overdue = |anomaly: &&mut AnomalyRecord| claims.iter().any(|claim| claim.name() == anomaly.breaks);
        anomalies.iter_mut().filter(is_overdue).for_each(|anomaly| anomaly.sentence += &format!(" ({words})"));
    }

    // The earliest anomaly is closest to the cause.
    anomalies.shared_sort_by_key(|anomaly| {
        let is_precursor = PRECURSORS.contains(&&*anomaly.name);
        (!anomaly.claimed, is_precursor, anomaly.at, anomaly.operations.len())
    });
    anomalies
}

/// The verdict on a run, and on each claim of its mode.
struct Decision {
    verdict: VerdictWord,
    claims: Vec<ClaimRecord>,
    /// The reason for the verdict `unknown`.
    undecided: Option<String>,
}

impl Decision {
    fn new(judged: &Judgement, mode: &ModeInfo, execution: &Execution, anomalies: &[AnomalyRecord]) -> Decision {
        let mut undecided = None;
        let mut claims = Vec::new();
        for claim in &mode.claims {
            let verdict = judged.verdict(*claim, execution);
            claims.push(ClaimRecord {
                claim: claim.name().to_owned(),
                summary: claim.summary().to_owned(),
                verdict: severity(&verdict),
            });
            if let Verdict::Unknown(Undecided { reason }) = verdict {
                undecided.get_or_insert(reason);
            }
        }

        let mut verdict = claims.iter().map(|claim| claim.verdict).max().unwrap_or(VerdictWord::Valid);
        for (record, claim) in claims.iter_mut().zip(&mode.claims) {
            // The run can pass without such a claim, but the claim does not count as held.
            if record.verdict == VerdictWord::Valid && execution.unexercised.contains(claim) {
                record.verdict = VerdictWord::Unknown;
            }
        }

        if verdict == VerdictWord::Valid
            && let Some(reason) = missing_evidence(execution)
        {
            verdict = VerdictWord::Unknown;
            claims.iter_mut().for_each(|claim| claim.verdict = VerdictWord::Unknown);
            undecided = Some(reason);
        }

        if anomalies.iter().any(|anomaly| anomaly.claimed) {
            verdict = VerdictWord::Invalid;
        }
        Decision { verdict, claims, undecided }
    }
}

fn missing_evidence(execution: &Execution) -> Option<String> {
    match execution.history.outcomes() {
        [0, ..] => Some("no operation succeeded: nothing was checked".to_owned()),
        _ => execution.unread.as_ref().map(ToString::to_string),
    }
}

/// The claims that a run with this workload can judge: those that the workload, the runner or an invariant checks,
/// and the rules of the workload that follow from a claimed level.
pub fn judged_claims(claims: &[Claim], checks: &[Check], inside: &[Claim]) -> Vec<Claim> {
    let mut judged = claims.to_vec();
    judged.retain(|claim| {
        let is_of_runner = WARNINGS.map(Claim::Rule).contains(claim);
        is_of_runner || inside.contains(claim) || checks.iter().any(|check| decides(check, *claim))
    });

    judged.extend(checks.iter().filter_map(|check| implied_claim(check, claims)));
    judged
}

fn decides(check: &Check, promised: Claim) -> bool {
    match (check, promised) {
        (Check::Levels(subject), Claim::Level(level)) => subject.decides(Consistency::Level(level)),
        (Check::Levels(_), Claim::Rule(_)) => false,
        (Check::Claim { claim, .. }, _) => *claim == promised,
    }
}

/// The claim of a check, if it is not among the promised ones but follows from them.
fn implied_claim(check: &Check, promised: &[Claim]) -> Option<Claim> {
    let Check::Claim { claim, follows_from, .. } = check else { return None };
    let follows = follows_from.iter().any(|level| promised.iter().any(|promise| promise.covers(Claim::Level(*level))));

    (follows && !promised.contains(claim)).then_some(*claim)
}

/// The results of a workload's checks.
#[derive(Default)]
struct Judgement {
    fingerprint: Fingerprint,
    /// The reason why the history has no fingerprint, although one was expected.
    misfit: Option<String>,
    /// The reason why the check of the levels gave up.
    gave_up: Option<String>,
    claims: Vec<(Claim, Verdict)>,
    figures: Vec<(&'static str, u64)>,
}

impl Judgement {
    /// Spends little on the levels that a passing run does not claim, because their search can cost as much as forty
    /// runs. Real runs, comparisons and plans that probe first get the whole budget.
    fn for_claims(plan: &Plan, mode: &ModeInfo, checks: &[Check], execution: &Execution) -> Judgement {
        if !plan.ending.probes_first
            && plan.system.file.is_none()
            && !plan.deployment.open_load
            && !mode.claims.is_empty()
        {
            let quick = Judgement::new(checks, execution, &QUICK_BUDGET);
            if mode.claims.iter().all(|claim| quick.verdict(*claim, execution) == Verdict::Valid) {
                return quick;
            }
        }
        let judged = Judgement::new(checks, execution, &BUDGET);
        let is_open = |claim: &Claim| matches!(judged.verdict(*claim, execution), Verdict::Unknown(_));
        if plan.terms.is_some() && mode.claims.iter().any(is_open) {
            return Judgement::new(checks, execution, &LOAD_BUDGET);
        }
        judged
    }

    /// A replica that is still catching up when the time is over breaks the promise to converge. Its reads do not prove
    /// that a write is lost.
    fn withdraw_unproven_loss(&mut self, mode: &ModeInfo, execution: &Execution) {
        let eventual = Claim::Level(Level::Eventual);
        let has_diverged =
            mode.claims.contains(&eventual) && matches!(self.verdict(eventual, execution), Verdict::Invalid(_));
        if !has_diverged {
            return;
        }

        for (claim, verdict) in &mut self.claims {
            let is_loss = *claim == Claim::Rule(WRITES_KEPT) && matches!(verdict, Verdict::Invalid(_));
            if is_loss && catching_up::may_explain(verdict.anomalies(), &execution.history) {
                let reason = "the final reads were still changing, so a missing write may yet arrive".to_owned();
                *verdict = Verdict::Unknown(Undecided { reason });
            }
        }
    }

    fn new(checks: &[Check], execution: &Execution, for_levels: &Budget) -> Judgement {
        let mut judged = Judgement::default();
        for one in checks {
            match one {
                Check::Claim { claim, judge, .. } => judged.claims.push((*claim, judge(&execution.history, &BUDGET))),
                Check::Levels(subject) => {
                    let question =
                        Question { quiet: execution.quiet, ..Question::new(*subject, Consistency::Fingerprint) };
                    judged.add_levels(&execution.history, &question, for_levels);
                }
            }
        }

        for (claim, verdict) in &execution.before_probes {
            judged.add_earlier(*claim, verdict);
        }
        judged
    }

    fn add_levels(&mut self, history: &History, question: &Question, budget: &Budget) {
        match check(history, question, budget) {
            Ok(answer) => {
                if let Verdict::Unknown(Undecided { reason }) = answer.verdict() {
                    self.gave_up = Some(reason.clone());
                }
                self.figures.extend(answer.figures());
                self.fingerprint.extend(answer.into_fingerprint());
            }
            Err(error) => self.misfit = Some(error.to_string()),
        }
    }

    /// Adds a violation that the probes may have repaired.
    fn add_earlier(&mut self, claim: Claim, verdict: &Verdict) {
        for (_, later) in self.claims.iter_mut().filter(|(judged, _)| *judged == claim) {
            *later = verdict.clone();
        }
    }

    /// The verdict on a claim. Combines the checks of the workload, the levels and the system's invariants, and returns
    /// the worst.
    fn verdict(&self, claim: Claim, execution: &Execution) -> Verdict {
        let mut known: Vec<Verdict> =
            self.claims.iter().filter(|(judged, _)| *judged == claim).map(|(_, verdict)| verdict.clone()).collect();

        if let Claim::Level(level) = claim {
            let print = &self.fingerprint;
            let was_looked_at = print.verdict(level).is_some() || print.holds(level) || print.is_ruled_out(level);
            if was_looked_at || known.is_empty() && self.misfit.is_none() && self.gave_up.is_none() {
                known.push(print.judged(level));
            }
        }

        if execution.findings.iter().any(|finding| finding.claim == Some(claim)) {
            known.push(Verdict::Invalid(Vec::new()));
        } else if execution.judged_inside.contains(&claim) {
            known.push(Verdict::Valid);
        }

        known.into_iter().max_by_key(severity).unwrap_or_else(|| self.untested(claim))
    }

    fn untested(&self, claim: Claim) -> Verdict {
        let reason = match self.misfit.as_ref().or(self.gave_up.as_ref()) {
            Some(reason) => reason.clone(),
            None => format!("nothing happened that could test the guarantee `{claim}`"),
        };
        Verdict::Unknown(Undecided { reason })
    }
}

fn severity(verdict: &Verdict) -> VerdictWord {
    match verdict {
        Verdict::Valid => VerdictWord::Valid,
        Verdict::Unknown(_) => VerdictWord::Unknown,
        Verdict::Invalid(_) => VerdictWord::Invalid,
    }
}

/// Returns copies of the faults' records, each with the number of operations that overlapped the fault.
fn with_operations(faults: &[FaultRecord], history: &History) -> Vec<FaultRecord> {
    let mut invoked: Vec<u64> = history.operations().map(|operation| operation.invoked_at().unwrap_or(0)).collect();
    let mut completed: Vec<u64> = history.operations().filter_map(Operation::completed_at).collect();
    invoked.sort_unstable();
    completed.sort_unstable();

    let mut faults = faults.to_vec();
    for fault in &mut faults {
        fault.operations = fault.began.map_or(0, |began| {
            let begun = invoked.partition_point(|time| fault.ended.is_none_or(|ended| *time <= ended));
            begun.saturating_sub(completed.partition_point(|time| *time < began)) as u64
        });
    }
    faults
}

/// The broken levels to report: `linearizable` and `eventual`, the claimed levels, and the levels directly above the
/// strongest ones that held.
fn broken<'a>(fingerprint: &'a Fingerprint, mode: &ModeInfo) -> Vec<(Level, Vec<&'a Anomaly>)> {
    let mut reported: Vec<(Level, Vec<&Anomaly>)> = Vec::new();
    let claims = mode.claims.iter().filter_map(|claim| claim.level());
    let just_above = fingerprint.just_above();
    for level in [Level::Linearizable, Level::Eventual].into_iter().chain(claims) {
        if reported.iter().any(|(other, _)| *other == level) {
            continue;
        }
        let own = fingerprint.verdict(level).map_or(&[][..], Verdict::anomalies);
        let below = just_above.iter().filter(|(below, _)| level.implies(*below)).map(|(_, anomaly)| *anomaly);
        // The checker may have stopped at a weaker level that is already broken.
        reported.push((level, if own.is_empty() { below.collect() } else { own.iter().collect() }));
    }

    for (level, anomaly) in just_above {
        let is_claimed = mode.claims.iter().any(|claim| claim.covers(Claim::Level(level)));
        if !is_claimed && reported.iter().all(|(_, others)| !others.contains(&anomaly)) {
            reported.push((level, vec![anomaly]));
        }
    }
    reported
}

/// The levels directly above the strongest ones that held, each with the anomaly that rules it out.
pub fn ruled_out_by(fingerprint: &Fingerprint, history: &History) -> Vec<RuledOut> {
    let of = |(level, anomaly): (Level, &Anomaly)| RuledOut {
        level: level.name().to_owned(),
        anomaly: anomaly.name.to_owned(),
        sentence: anomaly.sentence.clone(),
        operations: anomaly.operations().into_iter().map(|id| history.operation(id).index()).collect(),
    };
    fingerprint.just_above().into_iter().map(of).collect()
}

fn found(finding: &Finding, mode: &ModeInfo) -> AnomalyRecord {
    AnomalyRecord {
        name: finding.name.to_owned(),
        breaks: finding.claim.map_or(finding.name, Claim::name).to_owned(),
        claimed: finding.claim.is_none_or(|broken| mode.claims.iter().any(|claim| claim.covers(broken))),
        operations: Vec::new(),
        sources: Vec::new(),
        sentence: finding.sentence.clone(),
        why: Vec::new(),
        at: Some(finding.at),
        explanation: ExplanationRecord::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shakedown_workloads::{Bank, ListAppend, set::WRITES_KEPT};

    #[test]
    fn a_workload_judges_only_claims_that_it_checks() {
        let names = |claims: &[Claim], checks: Vec<Check>, inside: &[Claim]| -> Vec<&str> {
            judged_claims(claims, &checks, inside).into_iter().map(Claim::name).collect()
        };
        let strict = [Claim::Level(Level::StrictSerializable), Claim::Rule(WRITES_KEPT)];
        assert_eq!(names(&strict, ListAppend::default().checks(), &[]), ["strict-serializable"]);
        let of_banks = ["strict-serializable", "writes-kept", "totals-constant", "no-overdraft"];
        assert_eq!(names(&strict, Bank::default().checks(), &[]), of_banks);
        assert_eq!(names(&strict, Vec::new(), &strict[1..]), ["writes-kept"]);
        let weak = [Claim::Level(Level::ReadCommitted)];
        assert!(names(&weak, Bank::default().checks(), &[]).is_empty(), "it promises nothing of this");
    }
}
