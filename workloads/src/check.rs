//! The checks for the history of a workload.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use shakedown_checkers::{
    Budget, Claim, Consistency, History, Level, Model, Operation, OperationId, Question, Rule, Subject, Undecided,
    Value, Verdict, check, invariants, linearizability, read_rounds,
};

use crate::final_state::{self, EarlierReads};

/// One check of the history of a run.
#[derive(Clone)]
pub enum Check {
    /// Determines which consistency levels the history satisfies.
    Levels(Subject),
    /// Decides a single claim with its own judge.
    Claim {
        /// The claim.
        claim: Claim,
        /// The function that decides it.
        judge: Judge,
        /// The levels that imply this claim. A system that promises one of them, or a stronger one, also promises the
        /// claim.
        follows_from: &'static [Level],
    },
}

/// Decides whether a history satisfies a claim.
pub type Judge = Arc<dyn Fn(&History, &Budget) -> Verdict + Send + Sync>;

impl Check {
    /// Creates a claim with a judge that needs only the history.
    ///
    /// ```
    /// use shakedown_checkers::{Rule, Verdict};
    /// use shakedown_workloads::Check;
    ///
    /// const SOME: Rule = Rule { name: "something-happened", summary: "some operation was invoked" };
    /// let check = Check::claim(SOME, |history, _| {
    ///     assert!(!history.is_empty());
    ///     Verdict::Valid
    /// });
    /// ```
    pub fn claim(
        claim: impl Into<Claim>,
        judge: impl Fn(&History, &Budget) -> Verdict + Send + Sync + 'static,
    ) -> Check {
        Check::Claim { claim: claim.into(), judge: Arc::new(judge), follows_from: &[] }
    }

    /// Creates a claim that holds if each key of the history is linearizable under this model.
    pub fn model<M: Model + Send + Sync + 'static>(claim: impl Into<Claim>, model: M) -> Check {
        Check::claim(claim, move |history, budget| {
            linearizability::check_keys_with(history, &model, *budget).unwrap_or_else(unknown_verdict)
        })
    }

    /// Creates a claim that holds if [`check()`] answers `valid` to this question.
    pub fn question(claim: impl Into<Claim>, question: Question) -> Check {
        Check::claim(claim, move |history, budget| match check(history, &question, budget) {
            Ok(answer) => answer.verdict().clone(),
            Err(error) => unknown_verdict(error),
        })
    }

    /// Creates a claim that holds if the answer to this question is valid for each key separately, with transactions
    /// reduced to their operations on that key. Stores keep this promise even if a transaction may commit at one shard
    /// and abort at another.
    pub(crate) fn on_each_key(claim: impl Into<Claim>, question: Question) -> Check {
        Check::claim(claim, move |history, budget| judge_each_key(history, &question, budget))
    }

    /// Creates a rule from an invariant of the checkers, such as a constant total.
    pub fn invariant(rule: Rule, invariant: invariants::Invariant, options: invariants::Options) -> Check {
        let question = Question::new(Subject::Invariant(invariant), Consistency::Invariant);
        Check::question(rule, Question { invariants: options, ..question })
    }
}

impl Check {
    /// Sets the levels that imply the claim. Systems that promise one of them, or a stronger one, are checked for it.
    #[must_use]
    pub(crate) fn following_from(self, levels: &'static [Level]) -> Check {
        match self {
            Check::Claim { claim, judge, .. } => Check::Claim { claim, judge, follows_from: levels },
            Check::Levels(_) => self,
        }
    }

    /// Replaces the judge with one derived from it.
    pub(crate) fn map_judge<J>(self, by: impl FnOnce(Judge) -> J) -> Check
    where
        J: Fn(&History, &Budget) -> Verdict + Send + Sync + 'static,
    {
        match self {
            Check::Claim { claim, judge, follows_from } => {
                Check::Claim { claim, judge: Arc::new(by(judge)), follows_from }
            }
            Check::Levels(_) => self,
        }
    }

    /// Restricts the judge to the final state, as read after all faults were healed. Earlier reads may be stale if the
    /// mode allows it, and say nothing about the final state. The judge sees one read of each key at a time, and must
    /// accept the answers of all nodes.
    #[must_use]
    pub(crate) fn in_the_last_look(self) -> Check {
        self.on_each_final_answer(EarlierReads::Hidden)
    }

    pub(crate) fn on_each_final_answer(self, earlier: EarlierReads) -> Check {
        self.map_judge(|judge| {
            move |history: &History, budget: &Budget| final_state::judge_each_answer(&judge, history, budget, earlier)
        })
    }

    /// Restricts the judge to anomalies with this name.
    pub(crate) fn only_for_anomaly(self, name: &'static str) -> Check {
        self.map_judge(|judge| {
            move |history: &History, budget: &Budget| match judge(history, budget) {
                Verdict::Invalid(mut anomalies) => {
                    anomalies.retain(|anomaly| anomaly.name == name);
                    if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid(anomalies) }
                }
                decided => decided,
            }
        })
    }
}

impl fmt::Debug for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Check::Levels(subject) => write!(f, "levels of {}", subject.name()),
            Check::Claim { claim, .. } => write!(f, "{claim}"),
        }
    }
}

/// The function of the nemesis event that marks the beginning of the final reads in a history.
pub const LAST_LOOK: &str = read_rounds::LAST_LOOK;

/// Judges the history of each key separately.
fn judge_each_key(history: &History, question: &Question, budget: &Budget) -> Verdict {
    // If the whole history is valid, that of each key is too. This is the usual case.
    if check(history, question, budget).is_ok_and(|answer| *answer.verdict() == Verdict::Valid) {
        return Verdict::Valid;
    }
    let keys: BTreeSet<&Value> =
        history.operations().flat_map(|operation| items(operation.argument()).iter().filter_map(key_of)).collect();
    let mut verdict = Verdict::Valid;
    for key in keys {
        let (of_key, kept) = restricted_to_key(history, key);
        match check(&of_key, question, budget).map_or_else(unknown_verdict, |answer| answer.verdict().clone()) {
            Verdict::Valid => {}
            invalid @ Verdict::Invalid(_) => return with_original_ids(invalid, &kept),
            unknown @ Verdict::Unknown(_) => verdict = unknown,
        }
    }
    verdict
}

/// Returns the transactions on a key, reduced to their steps on it, with their ids in the whole history.
fn restricted_to_key(history: &History, key: &Value) -> (History, Vec<OperationId>) {
    let is_of_key = |step: &&Value| key_of(step) == Some(key);
    let has_key = |operation: &Operation<'_>| items(operation.argument()).iter().any(|step| is_of_key(&step));
    let kept: Vec<OperationId> = history.operations().filter(has_key).map(Operation::id).collect();
    let of_key = history.restricted_to(|id| kept.binary_search(&id).is_ok()).with_values(|value| match value {
        Value::List(steps) => Value::List(steps.iter().filter(is_of_key).cloned().collect()),
        other => other.clone(),
    });
    (of_key, kept)
}

/// Judges some operations of a history.
pub(crate) fn judge_part(
    judge: &Judge,
    history: &History,
    budget: &Budget,
    is_kept: &dyn Fn(&Operation<'_>) -> bool,
) -> Verdict {
    let kept: Vec<OperationId> = history.operations().filter(is_kept).map(Operation::id).collect();
    with_original_ids(judge(&history.restricted_to(|id| kept.binary_search(&id).is_ok()), budget), &kept)
}

/// Returns the statistics of an invariant for a history.
pub(crate) fn figures_of(
    history: &History,
    invariant: invariants::Invariant,
    options: &invariants::Options,
) -> Vec<(&'static str, u64)> {
    let question = Question::new(Subject::Invariant(invariant), Consistency::Invariant);
    let question = Question { invariants: options.clone(), ..question };
    check(history, &question, &Budget::default()).map_or_else(|_| Vec::new(), |answer| answer.figures().to_vec())
}

/// Translates the operation ids in the verdict on a part of a history to those in the whole history: `kept` holds the
/// original id of each operation of the part. Zones and orders also contain ids; they are removed instead.
pub(crate) fn with_original_ids(mut verdict: Verdict, kept: &[OperationId]) -> Verdict {
    if let Verdict::Invalid(anomalies) = &mut verdict {
        for anomaly in anomalies {
            let edges = anomaly.edges.iter_mut().flat_map(|edge| [&mut edge.from, &mut edge.to]);
            let named = anomaly.proof.iter_mut().chain(&mut anomaly.sources).chain(edges);
            named.for_each(|id| *id = kept[id.row()]);
            (anomaly.zones, anomaly.orders) = Default::default();
        }
    }
    verdict
}

/// Returns the micro-operations of a transaction.
pub(crate) fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

/// Returns the key of a micro-operation: 3 for `["r", 3, null]`.
fn key_of(step: &Value) -> Option<&Value> {
    items(step).get(1)
}

/// Turns an error into an `unknown` verdict.
pub(crate) fn unknown_verdict(error: impl fmt::Display) -> Verdict {
    Verdict::Unknown(Undecided { reason: error.to_string() })
}
