//! Decides whether a round shows the state to which a system promises to converge. It asks the workload's own checks, as
//! if the run had ended with that round.

use std::ops::{Range, RangeInclusive};

use rustc_hash::FxHashMap;
use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{
    Anomaly, Budget, Claim, Consistency, History, Level, Outcome, Question, Subject, Verdict, check, convergence,
    read_rounds,
};
use shakedown_system::ModeInfo;
use shakedown_workloads::saga::SAGAS_WHOLE;
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::{Check, Judge, Workload};

use crate::run::judge::{BUDGET, checks_of};

/// The budget for rules other than `writes-kept`. A rule that searches longer judges the order of all operations, which
/// waiting can't repair and probes can't hide. The judge of the run gives it the whole budget.
const SHORT_SEARCH: Budget = Budget::of_configurations(20_000);

/// After a stale read, the final reads get this many chances to meet a wrong replica, in this range of rounds. Sixty rounds
/// miss one replica of ten in 1 of 500 runs.
const READS_AFTER_STALE: u32 = 240;
const ROUNDS_AFTER_STALE: RangeInclusive<u32> = 3..=60;

/// The conditions on the final state. The default has none.
#[derive(Clone, Default)]
pub struct FinalState {
    conditions: Vec<Condition>,
    /// The kind of objects, if the mode allows stale reads of them.
    objects: Option<Subject>,
}

#[derive(Clone)]
struct Condition {
    claim: Claim,
    /// `None` for the condition that all reads of a key agree.
    judge: Option<Judge>,
    is_claimed: bool,
    is_awaited: bool,
}

#[derive(Default)]
pub(super) struct Assessment {
    pub waits: bool,
    /// The claims that the round breaks.
    pub broken: Vec<Claim>,
    /// The unclaimed rules that are broken.
    pub allowed: Vec<(Claim, Verdict)>,
}

impl FinalState {
    pub fn new<W: Workload>(mode: &ModeInfo, workload: &W) -> FinalState {
        let mut checks = checks_of(mode, workload);
        checks.retain(|check| match check {
            Check::Claim { claim: Claim::Rule(rule), .. } => workload.may_converge_to(*rule),
            _ => true,
        });
        FinalState::from_checks(&mode.claims, checks)
    }

    fn from_checks(claims: &[Claim], checks: Vec<Check>) -> FinalState {
        let is_claimed = |claim| claims.iter().any(|promise| promise.covers(claim));
        // These levels already forbid every read that lacks an acknowledged write.
        let is_current = [Level::Linearizable, Level::StrictSerializable].map(Claim::Level).into_iter().any(is_claimed);

        let mut conditions = Vec::new();
        let mut objects = None;
        for check in checks {
            let (claim, judge) = match check {
                Check::Levels(subject @ Subject::Objects(_)) if !is_current => {
                    objects = Some(subject);
                    (Claim::Level(Level::Eventual), None)
                }
                Check::Claim { claim, .. } if is_current && claim == Claim::Rule(WRITES_KEPT) => continue,
                Check::Claim { claim: claim @ Claim::Rule(_), judge, follows_from: [] } => (claim, Some(judge)),
                // Below strict serializability, a read may come from an old snapshot, which lacks the latest orders.
                Check::Claim { claim, judge, .. }
                    if claim == Claim::Rule(SAGAS_WHOLE) && is_claimed(claim) && !is_current =>
                {
                    (claim, Some(judge))
                }
                // Without a level that implies it, the rule may hold only in the end, as for sagas.
                Check::Claim { claim: claim @ Claim::Rule(_), judge, follows_from }
                    if is_claimed(claim) && !follows_from.iter().any(|level| is_claimed(Claim::Level(*level))) =>
                {
                    (claim, Some(judge))
                }
                _ => continue,
            };
            conditions.push(Condition { claim, judge, is_claimed: is_claimed(claim), is_awaited: is_claimed(claim) });
        }
        FinalState { conditions, objects }
    }

    /// Also waits for replicas that do not claim to agree. Real ones may lag for seconds, which would be reported as a
    /// loss that the mode allows.
    #[must_use]
    pub fn awaiting_agreement(mut self) -> FinalState {
        for condition in &mut self.conditions {
            condition.is_awaited |= condition.judge.is_none();
        }
        self
    }

    /// True if no check gives the nodes time to converge.
    pub fn is_immediate(&self) -> bool {
        self.conditions.is_empty()
    }

    /// The number of right rounds that make it unlikely that a replica is still wrong. It is 0 if no read was stale.
    pub(super) fn rounds_to_meet_all_replicas(&self, history: &History) -> u32 {
        let is_claimed = self.conditions.iter().any(|condition| condition.is_claimed);
        let (true, Some(subject), Some(round)) = (is_claimed, self.objects, read_rounds::last(history)) else {
            return 0;
        };

        let question = Question::new(subject, Consistency::Level(Level::Linearizable));
        let answer = shakedown_machine::unsimulated(|| check(history, &question, &SHORT_SEARCH));
        if answer.is_ok_and(|answer| *answer.verdict() == Verdict::Valid) {
            return 0;
        }

        let reads = history.operations().filter(|read| round.contains(&read.invoked())).count() as u32;
        (READS_AFTER_STALE / reads.max(1)).clamp(*ROUNDS_AFTER_STALE.start(), *ROUNDS_AFTER_STALE.end())
    }

    pub(super) fn assess(&self, history: &History) -> Assessment {
        let mut assessment = Assessment::default();
        let Some(round) = read_rounds::last(history) else { return assessment };
        if history.operations().all(|operation| operation.invoked() < round.start) {
            return assessment;
        }

        // The judge of the run sees the round after the probes anyway.
        let precedes_probes = read_rounds::before_probes(history).is_none();
        for condition in &self.conditions {
            let is_reported = precedes_probes && condition.judge.is_some();
            if !condition.is_awaited && !is_reported {
                continue;
            }

            // Checkers may start threads, which are no part of the simulation.
            let Some(verdict) = shakedown_machine::unsimulated(|| condition.objection(history, &round)) else {
                continue;
            };

            assessment.waits |= condition.is_awaited;
            if condition.is_claimed {
                assessment.broken.push(condition.claim);
            } else if is_reported {
                assessment.allowed.push((condition.claim, verdict));
            }
        }
        assessment
    }
}

impl Condition {
    /// The verdict, if the reads of this round keep the condition from holding.
    fn objection(&self, history: &History, round: &Range<EventPosition>) -> Option<Verdict> {
        let Some(judge) = &self.judge else {
            if reads_agree(history, round) {
                return None;
            }
            return Some(convergence::check(history, None, round.start)).filter(|verdict| *verdict != Verdict::Valid);
        };

        let budget = if self.claim == Claim::Rule(WRITES_KEPT) { BUDGET } else { SHORT_SEARCH };
        let verdict = judge(history, &budget);
        verdict.anomalies().iter().any(|anomaly| may_involve(anomaly, history, round)).then_some(verdict)
    }
}

fn reads_agree(history: &History, round: &Range<EventPosition>) -> bool {
    let mut first = FxHashMap::default();
    let mut reads =
        history.operations().filter(|read| round.contains(&read.invoked()) && read.outcome() == Outcome::Ok);
    reads.all(|read| *first.entry(read.key_id()).or_insert(read.result_id()) == read.result_id())
}

fn may_involve(anomaly: &Anomaly, history: &History, round: &Range<EventPosition>) -> bool {
    let operations = anomaly.operations();
    operations.is_empty() || operations.into_iter().any(|id| round.contains(&history.operation(id).invoked()))
}
