//! Evidence that a run could have failed: a pass is meaningless if nothing happened.

use std::collections::BTreeMap;

use litemap::LiteMap;
use shakedown_checkers::history::NEVER;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, ValueId};

use crate::record::{FaultRecord, RunRecord};
use crate::text;

/// The activity that makes a pass meaningful.
pub(crate) struct EvidenceView {
    pub sentence: Option<String>,
    pub functions: Vec<FunctionRow>,
    /// The number of pairs of concurrent operations.
    pub pairs: String,
    /// The number of those on the same key.
    pub same_object: String,
    /// True if the operations have keys.
    pub keyed: bool,
    pub kinds: Vec<KindRow>,
    pub reach: Vec<ReachRow>,
    pub never_reached: Vec<String>,
    /// Messages between the nodes and clients.
    pub sent: String,
    pub delivered: String,
    pub lost: String,
}

impl EvidenceView {
    pub(crate) fn new(record: &RunRecord, history: &History) -> EvidenceView {
        let (pairs, same_object) = overlapping_pairs(history);
        let (reach, never_reached) = reach(record);
        EvidenceView {
            sentence: record.evidence.as_ref().map(|evidence| evidence.sentence(history.operations().count() as u64)),
            functions: functions(history),
            pairs: text::grouped(pairs),
            same_object: text::grouped(same_object),
            keyed: history.operations().any(|operation| operation.key_id().is_some()),
            kinds: kinds(&record.applied_faults),
            reach,
            never_reached,
            sent: text::grouped(record.messages.sent),
            delivered: text::grouped(record.messages.delivered),
            lost: text::grouped(record.messages.lost),
        }
    }
}

/// The operations of one function, by outcome.
pub(crate) struct FunctionRow {
    /// Example: `read`.
    pub function: String,
    /// The numbers of `ok`, `fail` and `info`.
    pub outcomes: [String; 3],
    /// True if none ended `ok`, so that nothing is known about this function.
    pub untested: bool,
}

/// Counts the operations by function.
fn functions(history: &History) -> Vec<FunctionRow> {
    let mut counts: LiteMap<&str, [u64; 3]> = LiteMap::new();
    for operation in history.operations() {
        counts.entry(operation.function()).or_default()[operation.outcome() as usize] += 1;
    }
    counts
        .into_iter()
        .map(|(function, outcomes)| FunctionRow {
            function: text::clipped(function, 40),
            outcomes: outcomes.map(text::grouped),
            untested: outcomes[0] == 0,
        })
        .collect()
}

/// Returns the number of pairs of concurrent operations: in total, and on the same object. An `info` operation counts
/// until its client gave up.
fn overlapping_pairs(history: &History) -> (u64, u64) {
    let mut events: Vec<(u32, bool, Option<ValueId>)> = Vec::with_capacity(2 * history.len());
    for operation in history.operations() {
        events.push((operation.invoked(), true, operation.key_id()));
        if operation.completed() != NEVER {
            events.push((operation.completed(), false, operation.key_id()));
        }
    }
    events.sort_unstable_by_key(|(position, ..)| *position);

    // An invocation forms a pair with each operation that is still open.
    let mut open = 0_u64;
    let mut open_on: BTreeMap<Option<ValueId>, u64> = BTreeMap::new();
    let mut pairs = 0;
    let mut same_object = 0;
    for (_, is_invocation, key) in events {
        let on_key = open_on.entry(key).or_default();
        if is_invocation {
            pairs += open;
            same_object += *on_key;
            open += 1;
            *on_key += 1;
        } else {
            open -= 1;
            *on_key -= 1;
        }
    }
    (pairs, same_object)
}

/// The faults of one kind.
pub(crate) struct KindRow {
    /// Example: `partition`.
    pub kind: String,
    pub planned: usize,
    /// The number of faults that began.
    pub applied: usize,
    /// The number of faults that had an effect while an operation was in progress.
    pub felt: usize,
    pub effects: String,
}

/// Counts the faults by kind.
fn kinds(faults: &[FaultRecord]) -> Vec<KindRow> {
    let mut kinds: LiteMap<&str, Vec<&FaultRecord>> = LiteMap::new();
    for fault in faults {
        kinds.entry(&fault.kind).or_default().push(fault);
    }
    kinds
        .into_iter()
        .map(|(kind, faults)| {
            let mut effects: BTreeMap<String, u64> = BTreeMap::new();
            for (effect, count) in faults.iter().flat_map(|fault| &fault.effects) {
                *effects.entry(effect.clone()).or_default() += count;
            }
            KindRow {
                kind: text::visible(kind),
                planned: faults.len(),
                applied: faults.iter().filter(|fault| fault.began.is_some()).count(),
                felt: faults.iter().filter(|fault| fault.was_felt()).count(),
                effects: text::effects(&effects),
            }
        })
        .collect()
}

/// A notable state that the run reached.
pub(crate) struct ReachRow {
    pub mark: String,
    pub count: String,
}

/// Returns the states that the run reached, most frequent first, and the names of the others.
fn reach(record: &RunRecord) -> (Vec<ReachRow>, Vec<String>) {
    let mut reached: Vec<(&String, u64)> =
        record.reach.iter().map(|(mark, &count)| (mark, count)).filter(|(_, count)| *count > 0).collect();
    reached.shared_sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let row = |(mark, count): (&String, u64)| ReachRow { mark: text::visible(mark), count: text::grouped(count) };
    let never = record.reach.iter().filter(|(_, count)| **count == 0).map(|(mark, _)| text::visible(mark)).collect();
    (reached.into_iter().map(row).collect(), never)
}
