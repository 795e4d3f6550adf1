//! Finds lost writes in the history alone, so that a mistake in reconstructing the logs of the nodes cannot hide them.
//! It knows registers with distinct values, and sets.
//!
//! ```text
//!   ├─ write 1 ─┤ ├─ write 2 ─┤ ├─ read → 1 ─┤     the write of 2 is lost
//! ```

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::history::Outcome;
use shakedown_checkers::{History, Operation, Value};

/// An acknowledged write that a later read misses.
pub(crate) struct LostWrite<'a> {
    pub write: Operation<'a>,
    pub read: Operation<'a>,
    /// The older write whose value the read returned, if it returned one.
    pub older: Option<Operation<'a>>,
}

/// All lost writes. Reads must not be stale by design.
pub(crate) fn lost_writes(history: &History) -> Vec<LostWrite<'_>> {
    let mut objects: BTreeMap<_, Vec<Operation<'_>>> = BTreeMap::new();
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        objects.entry(operation.key()).or_default().push(operation);
    }
    objects.values().flat_map(|object| of_register(object).into_iter().chain(of_set(object))).collect()
}

fn completed<'a>(operations: &[Operation<'a>], function: &str) -> Vec<Operation<'a>> {
    operations.iter().copied().filter(|one| one.function() == function && one.outcome() == Outcome::Ok).collect()
}

/// The value that an operation writes to a register.
fn written(operation: Operation<'_>) -> Option<&Value> {
    match (operation.function(), operation.argument()) {
        ("write", value) => Some(value),
        ("cas", Value::List(pair)) => pair.last(),
        _ => None,
    }
}

fn of_register<'a>(operations: &[Operation<'a>]) -> Vec<LostWrite<'a>> {
    let mut writers: BTreeMap<&Value, Vec<Operation<'a>>> = BTreeMap::new();
    for operation in operations {
        written(*operation).into_iter().for_each(|value| writers.entry(value).or_default().push(*operation));
    }
    // The reads whose source is certain, in the order of their invocations.
    let with_source = |read: Operation<'a>| match writers.get(read.result()).map(Vec::as_slice) {
        None if *read.result() == Value::Nil => Some((read, None)),
        Some(&[only]) if only.outcome() == Outcome::Ok && *read.result() != Value::Nil => Some((read, Some(only))),
        _ => None,
    };
    let reads: Vec<_> = completed(operations, "read").into_iter().filter_map(with_source).collect();
    // For each read: of this one and all later ones, the read with the oldest source.
    let mut oldest = reads.clone();
    for at in (1..oldest.len()).rev() {
        if oldest[at].1.map(Operation::completed) < oldest[at - 1].1.map(Operation::completed) {
            oldest[at - 1] = oldest[at];
        }
    }
    let lost = |write: Operation<'a>| {
        let (read, older) = *oldest.get(reads.partition_point(|(read, _)| read.invoked() < write.completed()))?;
        older.is_none_or(|older| older.completed() < write.invoked()).then_some(LostWrite { write, read, older })
    };
    operations
        .iter()
        .copied()
        .filter(|one| one.outcome() == Outcome::Ok && written(*one).is_some())
        .filter_map(lost)
        .collect()
}

fn of_set<'a>(operations: &[Operation<'a>]) -> Vec<LostWrite<'a>> {
    let Some(read) = completed(operations, "read").pop() else { return Vec::new() };
    let Value::List(elements) = read.result() else { return Vec::new() };
    let elements: BTreeSet<&Value> = elements.iter().collect();
    let is_lost = |add: &Operation<'a>| add.completed() < read.invoked() && !elements.contains(add.argument());
    completed(operations, "add")
        .into_iter()
        .filter(is_lost)
        .map(|write| LostWrite { write, read, older: None })
        .collect()
}

#[cfg(test)]
mod tests {
    use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};

    use super::*;

    /// The lost values among operations that follow each other: function, outcome and value.
    fn lost(operations: &[(&str, EventType, Value)]) -> Vec<Value> {
        let mut history = HistoryBuilder::new();
        for (process, (function, outcome, value)) in (0..).zip(operations) {
            for event_type in [EventType::Invoke, *outcome] {
                let is_asking = *function == "read" && event_type == EventType::Invoke;
                let value = if is_asking { Value::Nil } else { value.clone() };
                let (process, function) = (Process::Client(process), (*function).to_owned());
                let event =
                    Event { index: None, time: None, process, event_type, function, key: None, value, error: None };
                history.push(event).unwrap();
            }
        }
        lost_writes(&history.finish()).iter().map(|lost| lost.write.argument().clone()).collect()
    }

    #[test]
    fn a_write_is_lost_if_a_later_read_returns_an_older_value() {
        let write = |value, outcome| ("write", outcome, Value::Int(value));
        let read = |value| ("read", EventType::Ok, Value::Int(value));
        assert_eq!(lost(&[write(1, EventType::Ok), write(2, EventType::Ok), read(1)]), [Value::Int(2)]);
        assert_eq!(lost(&[write(1, EventType::Ok), read(1), write(2, EventType::Ok), read(2)]), []);
        assert_eq!(lost(&[write(1, EventType::Ok), write(2, EventType::Info), read(1)]), []);
        // The first write may have taken effect last.
        assert_eq!(lost(&[write(1, EventType::Info), write(2, EventType::Ok), read(1)]), []);
    }

    #[test]
    fn an_element_is_lost_if_the_last_read_lacks_it() {
        let add = |element| ("add", EventType::Ok, Value::Int(element));
        let read = ("read", EventType::Ok, Value::List(vec![Value::Int(1)].into()));
        assert_eq!(lost(&[add(1), add(2), read, add(3)]), [Value::Int(2)]);
    }
}
