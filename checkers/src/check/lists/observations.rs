//! The elements that each read of a list shows, and the violations of session guarantees that only whole reads reveal.
//!
//! An element that several transactions appended to one list is left out: a read does not show which append it saw.

use std::ops::Range;

use rustc_hash::FxHashMap;

use crate::History;
use crate::causal::lists::micro_operations;
use crate::history::{Client, Operation, OperationId, Outcome, Value};
use crate::verdict::Anomaly;

/// The appends and the successful reads of a history.
pub(super) struct Observations<'h> {
    history: &'h History,
    /// In the order of their first append. Elsewhere, an element is its index in this list.
    elements: Vec<Element<'h>>,
    /// For each row: the elements that it was the first to append.
    appended: Vec<Range<usize>>,
    reads: Vec<Read<'h>>,
}

struct Element<'h> {
    key: &'h Value,
    value: &'h Value,
    writer: OperationId,
    has_other_writers: bool,
}

struct Read<'h> {
    operation: Operation<'h>,
    key: &'h Value,
    /// An element that the read shows twice counts where it is first.
    elements: Vec<usize>,
}

impl<'h> Observations<'h> {
    pub(crate) fn new(history: &'h History) -> Observations<'h> {
        let mut elements: Vec<Element<'h>> = Vec::new();
        let mut appended = Vec::new();
        let mut numbers: FxHashMap<&Value, FxHashMap<&Value, usize>> = FxHashMap::default();
        for operation in history.operations() {
            let writer = operation.id();
            let first = elements.len();
            for (key, value) in appends(operation) {
                let number = *numbers.entry(key).or_default().entry(value).or_insert(elements.len());
                match elements.get_mut(number) {
                    Some(known) => known.has_other_writers |= known.writer != writer,
                    None => elements.push(Element { key, value, writer, has_other_writers: false }),
                }
            }
            appended.push(first..elements.len());
        }

        let mut reads = Vec::new();
        // For each element: the last read that showed it, to drop repetitions within one read.
        let mut last_read = vec![usize::MAX; elements.len()];
        for operation in history.operations() {
            for (key, read) in recorded_reads(operation) {
                let numbers = numbers.get(key);
                let shown = items(read).iter().filter_map(|value| numbers?.get(value).copied());
                let mut is_new =
                    |element: usize| std::mem::replace(&mut last_read[element], reads.len()) != reads.len();
                let shown = shown.filter(|&element| !elements[element].has_other_writers && is_new(element)).collect();
                reads.push(Read { operation, key, elements: shown });
            }
        }
        Observations { history, elements, appended, reads }
    }

    /// Finds a read that misses an append, although its session has seen another append of the same transaction.
    pub(crate) fn missed(&self) -> Option<Anomaly> {
        // For each session: the transactions that it has seen, with the last read of each, and the elements that it
        // must see.
        let mut seen: FxHashMap<(u32, OperationId), OperationId> = FxHashMap::default();
        let mut required: FxHashMap<(u32, &Value), Vec<usize>> = FxHashMap::default();
        let mut is_shown = vec![false; self.elements.len()];
        for reads in self.reads.chunk_by(|one, other| one.operation.id() == other.operation.id()) {
            let (session, reader) = (reads[0].operation.process(), reads[0].operation.id());
            for read in reads {
                read.elements.iter().for_each(|&element| is_shown[element] = true);
                let required = required.get(&(session, read.key)).into_iter().flatten();
                let missing = required.filter(|&&element| !is_shown[element]).map(|&element| &self.elements[element]);
                if let Some(Element { key, value, writer, .. }) = missing.min_by_key(|element| element.value) {
                    let sentence = format!(
                        "client {} read list {key} without {value}, although it had seen another append of the same \
                         transaction",
                        read.operation.client()
                    );
                    return Some(anomaly("monotonic-reads", [*writer, seen[&(session, *writer)], reader], sentence));
                }
                read.elements.iter().for_each(|&element| is_shown[element] = false);
            }
            for writer in reads.iter().flat_map(|read| &read.elements).map(|&element| self.elements[element].writer) {
                if writer != reader && seen.insert((session, writer), reader).is_none() {
                    for element in self.appended[writer.row()].clone() {
                        let Element { key, has_other_writers: false, .. } = self.elements[element] else { continue };
                        required.entry((session, key)).or_default().push(element);
                    }
                }
            }
        }
        None
    }

    /// Finds a read that shows two elements in another order than an earlier read of the same session.
    pub(crate) fn against_earlier_reads(&self) -> Option<Anomaly> {
        // For each session and element: its place in the last read that showed it, and that read.
        let mut places: FxHashMap<(u32, usize), (usize, OperationId)> = FxHashMap::default();
        for read in &self.reads {
            let (session, reader) = (read.operation.process(), read.operation.id());
            let mut last = None;
            for (now, &element) in read.elements.iter().enumerate() {
                let Some((place, shown_by)) = places.insert((session, element), (now, reader)) else { continue };
                if let Some((_, other, before)) = last.replace((place, shown_by, element)).filter(|last| last.0 > place)
                {
                    let sentence = self.reversal(read, [before, element], read.operation.client(), "had read");
                    return Some(anomaly("monotonic-reads", [shown_by, other, reader], sentence));
                }
            }
        }
        None
    }

    /// Finds a read that shows two elements in another order than one session appended them.
    pub(crate) fn against_appends(&self) -> Option<Anomaly> {
        // The last element of each session in the current read.
        let mut last: FxHashMap<u32, usize> = FxHashMap::default();
        for read in &self.reads {
            last.clear();
            for &element in &read.elements {
                let writer = self.history.operation(self.elements[element].writer);
                // An append of unknown outcome may have taken effect in any order.
                if writer.outcome() == Outcome::Ok
                    && let Some(before) = last.insert(writer.process(), element).filter(|&before| before > element)
                {
                    let sentence = self.reversal(read, [before, element], writer.client(), "appended");
                    let proof = [writer.id(), self.elements[before].writer, read.operation.id()];
                    return Some(anomaly("monotonic-writes", proof, sentence));
                }
            }
        }
        None
    }

    /// Describes a read of two elements that `session` read or appended in the opposite order.
    fn reversal(&self, read: &Read<'_>, elements: [usize; 2], session: Client<'_>, verb: &str) -> String {
        let [first, second] = elements.map(|element| self.elements[element].value);
        let reader = read.operation.client();
        let key = read.key;
        format!(
            "client {reader} read {first} before {second} in list {key}, although client {session} {verb} {second} \
             before {first}"
        )
    }
}

fn anomaly(name: &'static str, operations: [OperationId; 3], sentence: String) -> Anomaly {
    let mut proof = operations.to_vec();
    proof.sort_unstable();
    proof.dedup();
    Anomaly { name, proof, sentence, ..Anomaly::default() }
}

fn items(list: &Value) -> &[Value] {
    if let Value::List(items) = list { items } else { &[] }
}

/// The keys and elements that a transaction may have appended. Earlier checks have rejected malformed accesses.
fn appends(operation: Operation<'_>) -> impl Iterator<Item = (&Value, &Value)> {
    let accesses = micro_operations(operation).ok().filter(|_| operation.outcome() != Outcome::Fail);
    accesses.into_iter().flatten().filter_map(|(is_append, key, value)| is_append.then_some((key, value)))
}

/// The keys and lists that a transaction is known to have read.
fn recorded_reads(operation: Operation<'_>) -> impl Iterator<Item = (&Value, &Value)> {
    let is_recorded = operation.outcome() == Outcome::Ok && *operation.result() != Value::Nil;
    let accesses = micro_operations(operation).ok().filter(|_| is_recorded);
    accesses.into_iter().flatten().filter_map(|(is_append, key, list)| (!is_append).then_some((key, list)))
}
