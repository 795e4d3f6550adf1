//! The operations that prove an anomaly, with the faults active at the time.

use std::collections::{HashMap, HashSet};

use shakedown_checkers::history::NEVER;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, OperationId, Outcome, Value};

use super::client_labels::{LANE, client_labels};
use super::long_values::LongValues;
use super::roles::Answer;
use crate::record::trace::TraceLine;
use crate::record::{AnomalyRecord, FaultRecord};
use crate::text::{clipped, operation_words, outcome_word, seconds, shortened, visible};

/// The time range around an anomaly without operations, in simulated nanoseconds.
const AROUND: u64 = 500_000_000;
/// The maximum ratio between the time range of a chart and that of its operations.
const WIDEST: u64 = 20;
/// The shortest time range worth a link.
const SHORT: u64 = 20_000_000;

/// One operation of a witness.
#[derive(Clone)]
pub(crate) struct Proof {
    /// Example: `A`. Letters follow the order of the record. Operations that sentences name by number have it here: `#6`.
    pub letter: String,
    pub id: OperationId,
    /// The index of the invocation.
    pub index: u64,
    pub process: u32,
    /// The name that the history has for the process, or `client 3`.
    pub client: String,
    /// The short name on the client's lane.
    pub client_label: String,
    /// Example: `write 7=5`.
    pub words: String,
    /// The text of the bar, before the chart shortens it. A transaction has only its steps.
    pub bar_words: String,
    /// The time of the invocation.
    pub from: u64,
    /// The time of the completion, if there is one.
    pub to: Option<u64>,
    pub outcome: Outcome,
    /// Example: `n1, leader of term 2`.
    pub answered: Option<String>,
    /// The error of an operation that didn't end `ok`.
    pub error: Option<String>,
}

impl Proof {
    /// Example: `0.871..0.902`.
    pub(crate) fn span(&self) -> String {
        match self.to {
            Some(to) => format!("{}..{}", seconds(self.from), seconds(to)),
            None => format!("{}..never", seconds(self.from)),
        }
    }

    pub(crate) fn outcome(&self) -> &'static str {
        outcome_word(self.outcome)
    }
}

/// An anomaly with its operations from the history.
pub(crate) struct Witness {
    /// The operations, in the order of the record.
    pub proofs: Vec<Proof>,
    /// Indices in the record that the history doesn't contain.
    pub missing: Vec<u64>,
    /// The start of the first operation, or half a second before an anomaly without operations.
    pub from: u64,
    /// The end of the last operation, or half a second after an anomaly without operations.
    pub to: u64,
    /// The time at which the anomaly was complete.
    pub at: Option<u64>,
    /// The first and last of the additional times that the chart shows: see [`Witness::including`].
    pub included: Option<(u64, u64)>,
    /// True if operations are labelled with their numbers, because the sentences mention these.
    pub is_numbered: bool,
    pub long_values: LongValues,
}

impl Witness {
    /// Finds the operations of an anomaly. Returns `None` for an anomaly without operations and time.
    pub(crate) fn new(
        anomaly: &AnomalyRecord,
        history: &History,
        answers: &HashMap<u64, Answer<'_>>,
    ) -> Option<Witness> {
        let named = named(anomaly);
        let place_by_index: HashMap<u64, usize> =
            named.iter().enumerate().map(|(place, &index)| (index, place)).collect();
        let mut found: Vec<(usize, OperationId)> = history
            .operations()
            .filter_map(|operation| place_by_index.get(&operation.index()).map(|&place| (place, operation.id())))
            .collect();
        // The operations keep the order in which the anomaly names them.
        found.shared_sort_by(Ord::cmp);
        found.dedup_by_key(|(place, _)| *place);

        let is_numbered = is_numbered(anomaly, history);
        let label = |n: usize, id: OperationId| match is_numbered {
            true => format!("#{}", history.operation(id).index()),
            false => letter(n),
        };
        let long_values = LongValues::in_operations(history, found.iter().map(|(_, id)| history.operation(*id)));
        let clients = client_labels(history, LANE);
        let proof = |(n, (_, id))| proof(label(n, id), history.operation(id), answers, &long_values, &clients);
        let proofs: Vec<Proof> = found.into_iter().enumerate().map(proof).collect();
        let missing = named.into_iter().filter(|index| proofs.iter().all(|proof| proof.index != *index)).collect();

        // Without operations, the witness covers the time around the anomaly.
        let (from, to) = match (proofs.iter().map(|proof| proof.from).min(), anomaly.at) {
            (Some(from), _) => {
                let to = proofs.iter().map(|proof| proof.to.unwrap_or(proof.from)).max().unwrap_or(from);
                (from, to)
            }
            (None, Some(at)) => (at.saturating_sub(AROUND), at + AROUND),
            (None, None) => return None,
        };
        Some(Witness { proofs, missing, from, to, at: anomaly.at, included: None, is_numbered, long_values })
    }

    /// Moves a witness without operations to the event of the mistake. Some rules are only checked at the end of the run.
    pub(crate) fn centred(mut self, mistake: Option<&TraceLine>) -> Witness {
        if let Some(at) = mistake.map(|event| event.time).filter(|_| self.proofs.is_empty()) {
            (self.from, self.to, self.at) = (at.saturating_sub(AROUND), at + SHORT, Some(at));
        }
        self
    }

    /// Widens the chart to these times, except those after the witness or too long before it.
    pub(crate) fn including(mut self, times: &[u64]) -> Witness {
        let most = WIDEST * (self.to - self.from).max(SHORT);
        let near = || times.iter().copied().filter(|time| (self.to.saturating_sub(most)..=self.to).contains(time));
        self.included = near().min().zip(near().max());
        self
    }

    /// Returns the times of the operations, or those just before an anomaly without operations.
    pub(crate) fn mistake(&self) -> (u64, u64) {
        let (from, to) = self.at.filter(|_| self.proofs.is_empty()).map_or((self.from, self.to), |at| (at, at));
        if to - from < SHORT { (from.saturating_sub(SHORT), to) } else { (from, to) }
    }

    /// Returns the faults that were active during the witness.
    pub(crate) fn faults<'a>(&self, faults: &'a [FaultRecord]) -> Vec<&'a FaultRecord> {
        faults
            .iter()
            .filter(|fault| {
                fault.began.is_some_and(|began| began <= self.to) && fault.ended.is_none_or(|ended| ended >= self.from)
            })
            .collect()
    }
}

/// Returns true if operations are named by their numbers, as the checkers name transactions and the ends of edges:
/// `#6 → #2 → #6`.
pub(crate) fn is_numbered(anomaly: &AnomalyRecord, history: &History) -> bool {
    let first = history.operations().find(|operation| anomaly.operations.first() == Some(&operation.index()));
    !anomaly.explanation.edges.is_empty() || first.is_some_and(|first| first.function() == "txn")
}

/// Returns the distinct operations of an anomaly: first those of the record, in order, then those that only occur in
/// edges.
fn named(anomaly: &AnomalyRecord) -> Vec<u64> {
    let edges = anomaly.explanation.edges.iter().flat_map(|edge| [edge.from, edge.to]);
    let mut seen = HashSet::new();
    anomaly.operations.iter().copied().chain(edges).filter(|index| seen.insert(*index)).collect()
}

fn proof(
    letter: String,
    operation: Operation<'_>,
    answers: &HashMap<u64, Answer<'_>>,
    values: &LongValues,
    client_labels: &HashMap<u32, String>,
) -> Proof {
    let words = operation_words(operation);
    let client = client_words(operation.history(), operation.process());

    Proof {
        letter,
        id: operation.id(),
        index: operation.index(),
        process: operation.process(),
        client_label: client_labels.get(&operation.process()).unwrap_or(&client).clone(),
        client,
        bar_words: steps(operation).unwrap_or_else(|| words.clone()),
        words: values.fitted(&words, 160),
        from: operation.invoked_at().unwrap_or_default(),
        to: if operation.completed() == NEVER { None } else { operation.completed_at() },
        outcome: operation.outcome(),
        answered: answers.get(&operation.index()).map(Answer::words),
        error: operation.error().map(|error| shortened(&error.to_string(), 160)),
    }
}

/// The name of a client in its history, or `client 3`.
pub(crate) fn client_words(history: &History, process: u32) -> String {
    match history.client_name(process) {
        Some(name) => visible(&Value::text(name).to_string()),
        None => format!("client {process}"),
    }
}

/// Returns the steps of a transaction without the surrounding `txn […]`, to save space in the chart.
fn steps(operation: Operation<'_>) -> Option<String> {
    if operation.function() != "txn" || operation.key().is_some() {
        return None;
    }

    let is_ok = operation.outcome() == Outcome::Ok;
    let steps = match (operation.argument(), operation.result()) {
        (Value::Nil | Value::List(_), Value::List(answered)) if is_ok => answered,
        (Value::List(asked), result) if !is_ok || *result == Value::Nil => asked,
        _ => return None,
    };
    Some(Vec::from_iter(steps.iter().map(Value::to_string)).join(" "))
}

/// Returns the letter for an operation of a witness: `A` to `Z`, then `AA`.
pub(crate) fn letter(mut n: usize) -> String {
    let mut letters = Vec::new();
    loop {
        letters.push(b'A' + (n % 26) as u8);
        if n < 26 {
            break;
        }
        n = n / 26 - 1;
    }
    letters.reverse();
    letters.into_iter().map(char::from).collect()
}

/// A row of a fault table.
pub(crate) struct FaultRow {
    pub id: u32,
    pub kind: String,
    pub description: String,
    /// Example: `0.640..1.400`.
    pub span: String,
    pub effects: String,
    /// True if it had an effect while an operation was in progress.
    pub felt: bool,
}

impl FaultRow {
    /// Returns the row of a fault in a checked file, whose effects are unknown.
    pub(crate) fn recorded(fault: &FaultRecord) -> FaultRow {
        let effects = format!("during {}", crate::text::counted(fault.operations, "operation"));
        FaultRow { effects, felt: fault.operations > 0, ..FaultRow::from(fault) }
    }
}

impl From<&FaultRecord> for FaultRow {
    fn from(fault: &FaultRecord) -> FaultRow {
        let effects = crate::text::effects(&fault.effects);
        let did = !effects.is_empty();
        FaultRow {
            id: fault.id,
            kind: clipped(&fault.kind, 40),
            description: shortened(&fault.description, 160),
            span: match (fault.began, fault.ended) {
                (Some(began), Some(ended)) => format!("{}..{}", seconds(began), seconds(ended)),
                (Some(began), None) => format!("{}..end", seconds(began)),
                (None, _) => "never began".to_owned(),
            },
            effects: match (fault.began, did, fault.operations) {
                (_, true, _) if fault.is_request() => format!("times of the requests; later, {effects}"),
                (Some(_), false, _) if fault.is_request() => "requested, but never confirmed".to_owned(),
                (_, true, 0) => format!("{effects}; no operation in progress"),
                (_, true, operations) => format!("{effects}; during {}", crate::text::counted(operations, "operation")),
                (Some(_), false, _) => "no effect".to_owned(),
                (None, false, _) => "–".to_owned(),
            },
            felt: fault.was_felt() || did && fault.is_request(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::letter;

    #[test]
    fn letters_continue_after_z() {
        assert_eq!([0, 25, 26, 51, 52, 701, 702].map(letter), ["A", "Z", "AA", "AZ", "BA", "ZZ", "AAA"]);
    }
}
