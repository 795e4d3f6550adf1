//! Stale reads and lost writes, as clients saw them. No value is written twice, so a read shows which writes it missed.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{EventPosition, History, Operation, Outcome, Value};

/// The acknowledged writes of a history, by key.
pub struct Writes<'a> {
    history: &'a History,
    keys: BTreeMap<Option<&'a Value>, Key<'a>>,
}

#[derive(Default)]
struct Key<'a> {
    /// In the order of their invocations.
    writes: Vec<Write<'a>>,
    acknowledged: BTreeMap<&'a Value, u64>,
}

struct Write<'a> {
    value: &'a Value,
    invoked: u64,
    acknowledged: u64,
}

/// A value that an operation read or wrote, with its key.
#[derive(Clone, Copy)]
struct Access<'a> {
    key: Option<&'a Value>,
    value: &'a Value,
}

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Read,
    Write,
}

impl<'a> Writes<'a> {
    /// Indexes the writes that have times. Registers must not hold lists, which count as collections of elements.
    pub fn new(history: &'a History) -> Writes<'a> {
        let mut keys: BTreeMap<_, Key<'_>> = BTreeMap::new();
        for operation in history.operations() {
            let (Some(invoked), Some(acknowledged)) = (operation.invoked_at(), operation.completed_at()) else {
                continue;
            };
            for Access { key, value } in accesses(operation, Direction::Write) {
                let key = keys.entry(key).or_default();
                key.writes.push(Write { value, invoked, acknowledged });
                key.acknowledged.insert(value, acknowledged);
            }
        }

        Writes { history, keys }
    }

    /// The number of keys with an acknowledged write.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// The time from the acknowledgement of the first write that a read missed to the start of the read, in
    /// nanoseconds. It is 0 for a current read.
    pub fn staleness(&self, read: Operation<'a>) -> u64 {
        let began = read.invoked_at().unwrap_or(0);

        let mut longest = 0;
        for access in accesses(read, Direction::Read) {
            for write in self.missed(access).take_while(|write| write.invoked < began) {
                longest = longest.max(began.saturating_sub(write.acknowledged));
            }
        }
        longest
    }

    /// The number of acknowledged writes that every final read of their key missed. `None` without final reads.
    pub fn lost(&self, final_reads_from: EventPosition) -> Option<usize> {
        let final_reads = self.history.operations().filter(|operation| operation.invoked() >= final_reads_from);

        let mut least: BTreeMap<Option<&Value>, usize> = BTreeMap::new();
        for access in final_reads.flat_map(|read| accesses(read, Direction::Read)) {
            let missed = self.missed(access).count();
            least.entry(access.key).and_modify(|least| *least = missed.min(*least)).or_insert(missed);
        }

        (!least.is_empty()).then(|| least.values().sum())
    }

    /// The acknowledged writes that a value lacks, in the order of their invocations.
    fn missed(&self, read: Access<'a>) -> Box<dyn Iterator<Item = &Write<'a>> + '_> {
        let Some(Key { writes, acknowledged }) = self.keys.get(&read.key) else { return Box::new(std::iter::empty()) };

        match read.value {
            Value::Nil => Box::new(writes.iter()),
            Value::List(elements) => {
                let elements: BTreeSet<&Value> = elements.iter().collect();
                Box::new(writes.iter().filter(move |write| !elements.contains(write.value)))
            }
            // A concurrent write may come first, and one that was never acknowledged may take effect at any time.
            value => {
                let written = acknowledged.get(value).copied().unwrap_or(u64::MAX);
                Box::new(writes[writes.partition_point(|write| write.invoked <= written)..].iter())
            }
        }
    }
}

/// The reads, or the writes, of a successful operation.
fn accesses(operation: Operation<'_>, direction: Direction) -> Vec<Access<'_>> {
    if operation.outcome() != Outcome::Ok {
        return Vec::new();
    }

    let key = operation.key();
    match (operation.function(), direction, operation.result()) {
        ("txn", _, Value::List(steps)) => steps.iter().filter_map(|step| step_access(step, direction)).collect(),
        ("read", Direction::Read, value) => vec![Access { key, value }],
        ("write" | "add", Direction::Write, _) => vec![Access { key, value: operation.argument() }],
        _ => Vec::new(),
    }
}

fn step_access(step: &Value, wanted: Direction) -> Option<Access<'_>> {
    let Value::List(step) = step else { return None };
    let [function, key, value] = &step[..] else { return None };

    let direction = if *function == Value::text("r") { Direction::Read } else { Direction::Write };
    (direction == wanted).then_some(Access { key: Some(key), value })
}
