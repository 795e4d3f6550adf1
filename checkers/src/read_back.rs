//! **Acknowledged writes that were read back after a fault.** A valid history in which there are none says nothing about
//! durability.
//!
//! ```text
//!   write x=1   write y=1   write y=2   ┃ fault ┃   read x → 1   read y → 2      x=1 and y=2 were read back
//! ```
//!
//! The count is a lower bound. A value that was written several times counts for its last write before the read. A
//! deletion never counts, because a store that forgets everything shows it too.
//!
//! *Cost:* two passes. A set, list or string is searched only if no later read before the next fault is as long.

use rustc_hash::FxHashMap;

use crate::history::{EventPosition, History, Item, List, Operation, OperationId, Outcome};
use crate::sorting::SharedSort;

/// Counts the writes that a read returned, with one of the `fault_times` between the acknowledgement and the read.
///
/// Returns `None` unless the history has integers in registers, sets, lists, strings, logs or counters.
pub fn count(history: &History, fault_times: &[u64]) -> Option<u64> {
    assert!(fault_times.is_sorted(), "the times of the faults are sorted");

    let mut writes =
        Writes { fault_times, all: Vec::new(), by_value: FxHashMap::default(), keys: FxHashMap::default() };
    writes.by_value.reserve(history.len());
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        writes.add_operation(operation)?;
    }

    let backwards = (0..history.len() as u32).rev().map(|row| history.operation(OperationId(row)));
    for operation in backwards.filter(|operation| operation.outcome() == Outcome::Ok) {
        writes.confirm_operation(operation)?;
    }
    Some(writes.all.iter().filter(|write| write.is_read_back).count() as u64)
}

/// `None` in a history of one object.
type Key = Option<i64>;

/// The number of fault times up to some moment.
type Period = usize;

/// The writes that may have taken effect.
struct Writes<'a> {
    fault_times: &'a [u64],
    /// In the order of their invocations.
    all: Vec<Write>,
    /// The positions of the writes of each value.
    by_value: FxHashMap<(Key, i64), Vec<usize>>,
    keys: FxHashMap<Key, Object>,
}

struct Write {
    key: Key,
    value: i64,
    invoked: EventPosition,
    acknowledged: Option<Period>,
    is_read_back: bool,
}

#[derive(Default)]
struct Object {
    /// True for sets and counters.
    has_adds: bool,
    /// The period and the length of the read that was searched last.
    searched: Option<(Period, usize)>,
}

#[derive(Clone, Copy)]
struct Read {
    key: Key,
    began: Period,
    completed: EventPosition,
}

impl Write {
    fn precedes_fault_before(&self, read: Read) -> bool {
        self.acknowledged.is_some_and(|period| period < read.began)
    }
}

impl Writes<'_> {
    fn period(&self, time: u64) -> Period {
        self.fault_times.partition_point(|fault| *fault <= time)
    }

    fn add_operation(&mut self, operation: Operation<'_>) -> Option<()> {
        let key = key_of(operation)?;
        match (operation.function(), operation.history().item(operation.argument_id())) {
            ("read" | "get" | "poll" | "assign" | "crash" | "remove", _) | ("write", Item::Nil) => {}
            ("write", Item::Int(value)) => self.add(operation, key, value),
            ("cas", pair) => self.add(operation, key, integer(pair.as_pair()?.1)?),
            ("append", Item::Text(piece)) => self.add(operation, key, piece.strip_prefix(' ')?.parse().ok()?),
            ("add", Item::Int(value)) => {
                self.keys.entry(key).or_default().has_adds = true;
                self.add(operation, key, value);
            }
            ("txn" | "send", Item::List(planned)) => {
                // Only the result has the writes of a transaction that decides them by its reads.
                let is_decided = operation.function() == "txn" && operation.outcome() == Outcome::Ok;
                let steps = if is_decided { list(operation.history().item(operation.result_id()))? } else { planned };
                self.add_steps(operation, steps)?;
            }
            _ => return None,
        }
        Some(())
    }

    fn add_steps(&mut self, operation: Operation<'_>, steps: List<'_>) -> Option<()> {
        for step in steps.iter() {
            let Step { function, key, value } = Step::from_step(step)?;
            match (function, value) {
                ("r", _) | ("w", Item::Nil) => {}
                ("w" | "append" | "send", Item::Int(value)) => self.add(operation, key, value),
                _ => return None,
            }
        }
        Some(())
    }

    fn add(&mut self, operation: Operation<'_>, key: Key, value: i64) {
        let acknowledged = match operation.outcome() {
            Outcome::Ok => operation.completed_at().map(|time| self.period(time)),
            Outcome::Fail | Outcome::Info => None,
        };
        self.by_value.entry((key, value)).or_default().push(self.all.len());
        self.all.push(Write { key, value, invoked: operation.invoked(), acknowledged, is_read_back: false });
    }

    fn confirm_operation(&mut self, operation: Operation<'_>) -> Option<()> {
        let began = self.period(operation.invoked_at()?);
        let read = Read { key: key_of(operation)?, began, completed: operation.completed() };
        let result = operation.history().item(operation.result_id());

        match operation.function() {
            "read" | "get" => self.confirm_value(read, result)?,
            // A successful `cas` has read the value that it expected.
            "cas" => self.confirm_value(read, result.as_pair()?.0)?,
            "txn" => {
                for step in list(result)?.iter() {
                    if let Step { function: "r", key, value } = Step::from_step(step)? {
                        self.confirm_value(Read { key, ..read }, value)?;
                    }
                }
            }
            "poll" => list(result)?.iter().try_for_each(|step| self.confirm_logs(read, step.as_pair()?.1))?,
            _ => {}
        }
        Some(())
    }

    /// `logs` is `{KEY [[OFFSET VALUE] …]}`.
    fn confirm_logs(&mut self, read: Read, logs: Item<'_>) -> Option<()> {
        let Item::Map(logs) = logs else { return None };

        let mut entries = logs.iter();
        while let (Some(key), Some(messages)) = (entries.next(), entries.next()) {
            let read = Read { key: Some(integer(key)?), ..read };
            for message in list(messages)?.iter() {
                self.confirm(read, integer(message.as_pair()?.1)?);
            }
        }
        Some(())
    }

    fn confirm_value(&mut self, read: Read, value: Item<'_>) -> Option<()> {
        let object = self.keys.entry(read.key).or_default();
        match value {
            Item::Int(sum) if object.has_adds => {
                let is_last_read = object.searched.replace((read.began, 0)).is_none();
                if is_last_read {
                    self.confirm_sum(read, sum)?;
                }
            }
            Item::Int(value) => self.confirm(read, value),
            Item::List(elements) if object.begins_search(read, elements.len()) => {
                for element in elements.iter() {
                    self.confirm(read, integer(element)?);
                }
            }
            Item::Text(pieces) if object.begins_search(read, pieces.len()) => {
                for piece in pieces.split_ascii_whitespace() {
                    self.confirm(read, piece.parse().ok()?);
                }
            }
            Item::Nil | Item::List(_) | Item::Text(_) => {}
            Item::Bool(_) | Item::Decimal(_) | Item::Map(_) => return None,
        }
        Some(())
    }

    fn confirm(&mut self, read: Read, value: i64) {
        let Some(positions) = self.by_value.get(&(read.key, value)) else { return };
        let earlier = positions.partition_point(|position| self.all[*position].invoked < read.completed);
        let Some(&position) = positions[..earlier].last() else { return };

        let write = &mut self.all[position];
        write.is_read_back |= write.precedes_fault_before(read);
    }

    /// A sum does not name its adds. It falls short of all increments by some amount, and the smallest increments that
    /// could make up this amount do not count. Decrements never count, since lost increments look the same. Returns
    /// `None` if adds took effect twice.
    fn confirm_sum(&mut self, read: Read, sum: i64) -> Option<()> {
        let mut adds: Vec<&mut Write> = self.all.iter_mut().filter(|add| add.key == read.key).collect();
        adds.retain(|add| add.value > 0 && add.invoked < read.completed);

        let mut missing = adds.iter().map(|add| i128::from(add.value)).sum::<i128>() - i128::from(sum);
        if missing < 0 {
            return None;
        }

        adds.retain(|add| add.precedes_fault_before(read));
        adds.shared_sort_by_key(|add| add.value);
        for add in adds {
            missing -= i128::from(add.value);
            add.is_read_back = missing < 0;
        }
        Some(())
    }
}

impl Object {
    /// Returns false if a read of the same period, and of at least this length, was searched.
    fn begins_search(&mut self, read: Read, length: usize) -> bool {
        let is_new = self.searched.is_none_or(|(period, longest)| period != read.began || length > longest);
        if is_new {
            self.searched = Some((read.began, length));
        }
        is_new
    }
}

/// A step of a transaction.
struct Step<'a> {
    function: &'a str,
    key: Key,
    value: Item<'a>,
}

impl Step<'_> {
    fn from_step(step: Item<'_>) -> Option<Step<'_>> {
        let mut parts = list(step)?.iter();
        let Item::Text(function) = parts.next()? else { return None };
        Some(Step { function, key: Some(integer(parts.next()?)?), value: parts.next()? })
    }
}

fn key_of(operation: Operation<'_>) -> Option<Key> {
    match operation.key_id() {
        Some(key) => integer(operation.history().item(key)).map(Some),
        None => Some(None),
    }
}

fn integer(item: Item<'_>) -> Option<i64> {
    if let Item::Int(number) = item { Some(number) } else { None }
}

fn list(item: Item<'_>) -> Option<List<'_>> {
    if let Item::List(items) = item { Some(items) } else { None }
}
