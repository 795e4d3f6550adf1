//! Why a run failed, in a few sentences: what went wrong, what the trace proves, and what experiments showed.
//!
//! `Stale read: … n2 answered as leader of term 1, although n1 had replaced it at 0.475 s. The run passes without the
//! partition (n2 (leader) | the others, 0.300..0.677 s)`
//!
//! Nothing here knows a protocol. A system adds its own words and rules through its glossary.

mod cycles;
pub(crate) mod roles;
pub(crate) mod tested;

use serde::{Deserialize, Serialize};
use shakedown_checkers::history::NEVER;
use shakedown_checkers::{History, Operation, Outcome};

use crate::explain::cycle;
use crate::explain::diagram::{Diagram, Outline};
use crate::explain::explanation::{Explanation, Timings};
use crate::explain::long_values::LongValues;
use crate::explain::verdict::failing;
use crate::record::names::{both_names, common_name_in, is_lost_write};
use crate::record::trace::TraceLine;
use crate::record::{AnomalyRecord, FaultRecord, RunRecord};
use crate::text::{anomaly_words, seconds, shortened, visible};

/// The maximum length of the symptom, in characters.
const SYMPTOM: usize = 300;

/// The facts about a failure that one run gives, without experiments.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cause {
    /// The name of the failure in plain words: `Stale read`.
    pub title: String,
    /// The wrong result, or the wrong step of a node.
    pub symptom: String,
    /// The requirement of the broken invariant.
    pub rule: Option<String>,
    /// The possible consequence of breaking that invariant.
    pub risk: Option<String>,
    /// The place of a panic: `log.rs:88`.
    pub place: Option<String>,
    /// The event that broke an invariant.
    pub trigger: Option<TraceLine>,
    /// The events that prove the violations of invariants up to the failure, in order.
    pub evidence: Vec<TraceLine>,
    /// The trigger, and the earlier events that are most similar to it.
    pub events: Vec<TraceLine>,
    /// Sentences that the trace proves.
    pub facts: Vec<String>,
    /// True if only invariants of the nodes were violated.
    pub is_internal: bool,
}

impl Cause {
    /// Returns `None` for a run that didn't fail, and for a history file, which says nothing about nodes.
    pub fn new(
        record: &RunRecord,
        history: &History,
        trace: &[TraceLine],
        trigger: Option<TraceLine>,
    ) -> Option<Cause> {
        if record.nodes.is_empty() {
            return None;
        }
        let anomaly = failing(record)?;
        let wrong = wrong_operation(anomaly, history);
        let replaced = wrong.and_then(|wrong| roles::replaced(record, trace, wrong));

        let is_transaction = wrong.is_some_and(|wrong| wrong.function() == "txn");
        let cycle_sentence = if is_transaction { cycles::sentence(anomaly) } else { None };
        let values = LongValues::in_anomaly(history, anomaly);
        let mut symptom = match cycle_sentence {
            Some(sentence) => values.apply(&sentence),
            None => shortened(&values.apply(&anomaly.sentence), SYMPTOM),
        };
        if let Some(transaction) = trigger.as_ref().and_then(|trigger| trigger.number("transaction")) {
            symptom = format!("in transaction {transaction}, {symptom}");
        }

        Some(Cause {
            title: title(record, anomaly, history),
            symptom,
            trigger,
            facts: replaced.into_iter().chain(earlier_violation(record, anomaly)).collect(),
            ..Cause::default()
        })
    }

    /// The title with the symptom.
    pub fn headline(&self) -> String {
        visible(&format!("{}: {}", self.title, self.symptom))
    }
}

impl Explanation {
    /// The sentences under "Why": facts of the trace, then conclusions from experiments.
    pub fn why(&self, record: &RunRecord) -> Vec<String> {
        let sentences =
            self.cause.facts.iter().cloned().chain(tested::sentences(record, &self.experiments, self.timings));
        let mut sentences: Vec<String> = sentences.map(|sentence| visible(&sentence)).collect();
        sentences.dedup();
        sentences
    }

    /// The moments of the failure. A run that was stored without them gets those that its `events` show.
    pub(crate) fn outline(&self, record: &RunRecord, events: Option<(&History, &[TraceLine])>) -> Option<Outline> {
        let stored = self.diagram.as_ref().and_then(Diagram::outline).cloned();
        stored.or_else(|| events.and_then(|(history, trace)| Outline::for_run(record, history, trace, self)))
    }

    /// Like [`Explanation::why`], without what the moments tell.
    pub(crate) fn remarks(&self, record: &RunRecord, outline: &Outline) -> Vec<String> {
        // The moments of a minimal plan are the faults that it needs.
        let is_needed = |fault: &FaultRecord| fault.began.is_none() || self.without(fault).is_some();
        let shows_needs =
            record.is_minimal() && outline.has_all_faults() && record.applied_faults.iter().all(is_needed);
        let needs = if shows_needs { tested::needs(record, &self.experiments) } else { Vec::new() };

        let mut remarks = self.why(record);
        remarks.retain(|remark| !outline.tells(remark) && !needs.iter().any(|need| visible(need) == *remark));
        if !record.is_reduced() && self.experiments.is_empty() && outline.has_faults() {
            remarks.push("This run is not shrunk, so its faults need not be causes".to_owned());
        }
        remarks
    }

    /// The result of the plan without a fault, if experiments prove that the fault makes a difference.
    pub(crate) fn without(&self, fault: &FaultRecord) -> Option<&'static str> {
        if self.timings.is_some_and(|control| !control.can_show_causes()) {
            return None;
        }
        tested::result_without(&self.experiments, fault)
    }

    /// Example: `fails in this way under 7 of 10 other timings`.
    pub(crate) fn steadiness(&self) -> Option<String> {
        self.timings
            .map(|Timings { failed, tried }| format!("fails in this way under {failed} of {tried} other timings"))
    }

    /// The value of [`RunRecord::cause`].
    pub fn sentence(&self, record: &RunRecord) -> String {
        [vec![self.cause.headline()], self.why(record)].concat().join(". ")
    }

    /// What clients saw, if the failure itself was found inside the system.
    pub fn harm(&self, record: &RunRecord) -> Option<String> {
        let none = match record.anomalies.iter().any(|anomaly| !anomaly.operations.is_empty()) {
            true => "clients saw only anomalies of kinds that this mode allows",
            false => "not proven: the clients' history breaks no guarantee",
        };
        self.seen_harm(record).or_else(|| self.cause.is_internal.then(|| none.to_owned()))
    }

    pub(crate) fn seen_harm(&self, record: &RunRecord) -> Option<String> {
        failing(record).filter(|anomaly| anomaly.operations.is_empty())?;
        let before = || Some(format!("in the original run, {}", self.original.as_ref()?.harm.as_ref()?));
        harm_in(record).or_else(before).map(|harm| visible(&harm))
    }
}

/// Returns the cause of a failed run in a few sentences: what went wrong, and what the trace proves about it. Returns
/// `None` if the run didn't fail, or if it's a history file, which says nothing about nodes.
pub fn sentence(record: &RunRecord, history: &History, trace: &[TraceLine]) -> Option<String> {
    Explanation::for_run(record, history, trace).map(|explanation| explanation.sentence(record))
}

/// Returns the first anomaly that clients saw: one that breaks a claim, or else a lost write.
pub(crate) fn seen_by_clients(record: &RunRecord) -> Option<&AnomalyRecord> {
    let seen = || record.anomalies.iter().filter(|anomaly| !anomaly.operations.is_empty());
    seen().find(|anomaly| anomaly.claimed).or_else(|| seen().find(|anomaly| anomaly.breaks == "writes-kept"))
}

/// Describes the anomaly of [`seen_by_clients`].
pub(crate) fn harm_in(record: &RunRecord) -> Option<String> {
    let seen = seen_by_clients(record)?;
    let allowed = if seen.claimed { "" } else { " (writes-kept is not promised)" };
    Some(shortened(&seen.sentence, SYMPTOM) + allowed)
}

/// Returns the operation to blame: the last one of the proof to complete, preferring those that ended `ok`.
pub fn wrong_operation<'h>(anomaly: &AnomalyRecord, history: &'h History) -> Option<Operation<'h>> {
    let proves = |operation: &Operation<'_>| {
        anomaly.operations.contains(&operation.index()) && !anomaly.sources.contains(&operation.index())
    };
    let completed = |operation: &Operation<'_>| (operation.outcome() == Outcome::Ok, operation.completed());
    history.operations().filter(proves).filter(|operation| operation.completed() != NEVER).max_by_key(completed)
}

/// Describes the first invariant that broke before the reported failure, such as a forgotten vote before a lost write.
fn earlier_violation(record: &RunRecord, failure: &AnomalyRecord) -> Option<String> {
    let inside = record.anomalies.iter().filter(|anomaly| anomaly.claimed && anomaly.operations.is_empty());
    let (at, first) = inside.filter_map(|anomaly| Some((anomaly.at?, anomaly))).min_by_key(|(at, _)| *at)?;
    (Some(at) < failure.at).then(|| format!("At {} s, {}", seconds(at), shortened(&first.sentence, SYMPTOM)))
}

fn title(record: &RunRecord, anomaly: &AnomalyRecord, history: &History) -> String {
    let words = anomaly_words(&anomaly.name);
    match &*anomaly.name {
        "panic" | "failure" => "Crash".to_owned(),
        "no-recovery" | "no-setup" | crate::record::STUCK_ADMINISTRATION => capitalised(&words),
        _ if is_lost_write(record, anomaly) => "Lost write".to_owned(),
        _ if common_name_in(anomaly, history).is_some() => capitalised(&both_names(anomaly, history)),
        _ if cycle::path(anomaly).is_some() => format!("Impossible order ({words})"),
        // An invariant or a rule of a test is named after what should hold.
        name if name == anomaly.breaks => format!("Violation of “{words}”"),
        _ => capitalised(&both_names(anomaly, history)),
    }
}

pub(crate) fn capitalised(words: &str) -> String {
    let mut characters = words.chars();
    characters.next().map_or_else(String::new, |first| first.to_uppercase().chain(characters).collect())
}
