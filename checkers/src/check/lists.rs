//! Session and causal levels for lists that transactions append to.
//!
//! Reads reveal the order of appends, so the dependency analysis decides the levels that have one order of all
//! transactions. Session guarantees, and levels at which two sessions may see different orders, depend on the appends
//! that a read shows. For those, each element is treated as a register of its own (`causal/lists.rs`). Session
//! guarantees hold if the reads also agree with one order of all appends; the other levels can only be refuted.

use std::cell::OnceCell;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::{Operation, OperationId, Outcome, Value};
use crate::levels::Level;
use crate::transactions::Analysis;
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};
use crate::{History, causal, model};

/// The transactional level whose analysis helps to decide this session level.
pub(super) fn near(level: Level) -> Level {
    // For atomic transactions, sequential equals strong-session serializable.
    if level == Level::CausalConvergence { Level::CausalCerone } else { Level::StrongSessionSerializable }
}

/// Caches the compiled history and the result of [`missed`], which are the same for all levels.
#[derive(Default)]
pub(super) struct Elements<'h> {
    case: Option<causal::Case<'h>>,
    missed: OnceCell<Option<Anomaly>>,
}

/// Decides one level.
pub(super) fn judge<'h>(
    history: &'h History,
    level: Level,
    analysis: &Analysis,
    budget: &Budget,
    elements: &mut Elements<'h>,
) -> Result<Verdict, model::ModelMismatch> {
    let by_dependencies = analysis.verdict(level);
    if !matches!(by_dependencies, Verdict::Unknown(_)) || matches!(level, Level::CausalConvergence | Level::Sequential)
    {
        return Ok(by_dependencies);
    }
    let by_elements = match &mut elements.case {
        Some(case) => case.check(level),
        none => none.insert(causal::Case::of(history, None, *budget)?).check(level),
    };
    if by_elements != Verdict::Valid || level == Level::ReadYourWrites {
        return Ok(by_elements);
    }
    // Single elements show which appends a session misses, but not in which order it sees the others, nor which of them
    // belong to one transaction.
    let missed = || elements.missed.get_or_init(|| missed(history));
    let found = reversed(history, level).or_else(|| (level == Level::MonotonicReads).then(missed)?.clone());
    if let Some(anomaly) = found {
        return Ok(Verdict::Invalid(vec![anomaly]));
    }
    // If one order of all appends agrees with every read and every session, no session sees another one.
    let is_guarantee = matches!(level, Level::MonotonicReads | Level::MonotonicWrites | Level::WritesFollowReads);
    if is_guarantee && analysis.verdict(Level::StrongSessionReadCommitted) == Verdict::Valid && missed().is_none() {
        return Ok(Verdict::Valid);
    }
    let reason =
        "every session sees the required appends, but the order that this level requires cannot be checked for lists";
    Ok(Verdict::Unknown(Undecided { reason: reason.to_owned() }))
}

/// Finds a read that misses an append, although its session has already seen another append of the same transaction.
fn missed(history: &History) -> Option<Anomaly> {
    let writers = only_writers(history);
    // For each session: the transactions that it has seen, with the first read of each, and the elements that it must
    // see.
    let mut seen: FxHashMap<u32, FxHashMap<OperationId, OperationId>> = FxHashMap::default();
    let mut required: FxHashMap<(u32, &Value), FxHashSet<&Value>> = FxHashMap::default();
    for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
        let session = operation.process();
        let reads = || accesses(operation).filter(|(word, ..)| *word == "r");
        for (_, key, read) in reads() {
            let Some(required) = required.get(&(session, key)) else { continue };
            let shown: FxHashSet<&Value> =
                elements_of(read).iter().filter(|element| required.contains(element)).collect();
            let Some(missing) = required.iter().filter(|element| !shown.contains(*element)).min() else { continue };
            let writer = writers[&(key, *missing)];
            let mut proof = vec![writer, seen[&session][&writer], operation.id()];
            proof.sort_unstable();
            proof.dedup();
            let sentence = format!(
                "process {session} read list {key} without {missing}, although it had seen another append of the same \
                 transaction"
            );
            return Some(Anomaly { name: "monotonic-reads", proof, sentence, ..Anomaly::default() });
        }
        for (_, key, read) in reads() {
            for element in elements_of(read) {
                let Some(&writer) = writers.get(&(key, element)) else { continue };
                if writer != operation.id() && seen.entry(session).or_default().insert(writer, operation.id()).is_none()
                {
                    for (key, value) in appends(history.operation(writer)).filter(|one| writers.contains_key(one)) {
                        required.entry((session, key)).or_default().insert(value);
                    }
                }
            }
        }
    }
    None
}

/// The transaction that appended each element to each key. An element that several transactions appended is left out: a
/// read of it does not show which of them it saw.
fn only_writers(history: &History) -> FxHashMap<(&Value, &Value), OperationId> {
    let mut writers = FxHashMap::default();
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        for append in appends(operation) {
            let writer = writers.entry(append).or_insert(Some(operation.id()));
            *writer = writer.filter(|writer| *writer == operation.id());
        }
    }
    writers.into_iter().filter_map(|(append, writer)| Some((append, writer?))).collect()
}

/// Finds a read that shows two appends in another order than the session which issued them (monotonic writes), or than
/// an earlier read of the same session (monotonic reads).
fn reversed(history: &History, level: Level) -> Option<Anomaly> {
    if !matches!(level, Level::MonotonicReads | Level::MonotonicWrites) {
        return None;
    }
    // The place of each element in the order that must not be reversed, and the operation that shows it. For monotonic
    // reads, that is the order of the last read; for monotonic writes, the order of the session's appends.
    let mut places: FxHashMap<(u32, &Value, &Value), (usize, OperationId)> = FxHashMap::default();
    let mut writers: FxHashMap<(&Value, &Value), u32> = FxHashMap::default();
    if level == Level::MonotonicWrites {
        // An append that failed, or of unknown outcome, may have taken effect in any order.
        for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
            for (_, key, value) in accesses(operation).filter(|(word, ..)| *word == "append") {
                places.insert((operation.process(), key, value), (places.len(), operation.id()));
                writers.insert((key, value), operation.process());
            }
        }
    }
    for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
        for (_, key, read) in accesses(operation).filter(|(word, ..)| *word == "r") {
            // An element that was appended twice counts where it is first.
            let mut shown = FxHashSet::default();
            let elements: Vec<&Value> = elements_of(read).iter().filter(|element| shown.insert(*element)).collect();
            // The last element with a known place, for each session.
            let mut last: FxHashMap<u32, (usize, OperationId, &Value)> = FxHashMap::default();
            for &element in &elements {
                let session = match level {
                    Level::MonotonicWrites => writers.get(&(key, element)).copied(),
                    _ => Some(operation.process()),
                };
                let Some(session) = session else { continue };
                let Some(&(place, shown_by)) = places.get(&(session, key, element)) else { continue };
                if let Some((_, other, before)) =
                    last.insert(session, (place, shown_by, element)).filter(|it| it.0 > place)
                {
                    let mut proof = vec![shown_by, other, operation.id()];
                    proof.sort_unstable();
                    proof.dedup();
                    let (name, known) = match level {
                        Level::MonotonicWrites => ("monotonic-writes", "appended"),
                        _ => ("monotonic-reads", "had read"),
                    };
                    let sentence = format!(
                        "process {} read {before} before {element} in list {key}, although process {session} {known} \
                         {element} before {before}",
                        operation.process(),
                    );
                    return Some(Anomaly { name, proof, sentence, ..Anomaly::default() });
                }
            }
            if level == Level::MonotonicReads {
                for (place, element) in elements.into_iter().enumerate() {
                    places.insert((operation.process(), key, element), (place, operation.id()));
                }
            }
        }
    }
    None
}

fn elements_of(read: &Value) -> &[Value] {
    if let Value::List(elements) = read { elements } else { &[] }
}

fn appends(operation: Operation<'_>) -> impl Iterator<Item = (&Value, &Value)> {
    accesses(operation).filter(|(word, ..)| *word == "append").map(|(_, key, value)| (key, value))
}

/// The accesses of a transaction: the word, the key and the value.
fn accesses(operation: Operation<'_>) -> impl Iterator<Item = (&str, &Value, &Value)> {
    let list = if operation.outcome() == Outcome::Ok { operation.result() } else { operation.argument() };
    let accesses = if let Value::List(accesses) = list { &accesses[..] } else { &[] };
    accesses.iter().filter_map(|access| match access {
        Value::List(parts) => match &parts[..] {
            [Value::Text(word), key, value] => Some((&**word, key, value)),
            _ => None,
        },
        _ => None,
    })
}
