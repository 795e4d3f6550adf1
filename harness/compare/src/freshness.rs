//! Stale reads and lost writes, as clients saw them. No value is written twice, so a read shows which writes it missed.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_engine::runner::Execution;

use super::load::Requests;

/// The acknowledged writes of a run, by key.
pub struct Writes<'a> {
    execution: &'a Execution,
    /// True if a write replaces the value. Otherwise it adds an element.
    replaces: bool,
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
type Access<'a> = (Option<&'a Value>, &'a Value);

impl<'a> Writes<'a> {
    /// Returns `None` for orders, whose reads return no values.
    pub fn of(execution: &'a Execution, requests: Requests) -> Option<Writes<'a>> {
        if requests == Requests::Orders {
            return None;
        }
        let mut keys: BTreeMap<_, Key<'_>> = BTreeMap::new();
        for operation in execution.history.operations() {
            let (Some(invoked), Some(acknowledged)) = (operation.invoked_at(), operation.completed_at()) else {
                continue;
            };
            for (key, value) in accesses(operation, false) {
                let key = keys.entry(key).or_default();
                key.writes.push(Write { value, invoked, acknowledged });
                key.acknowledged.insert(value, acknowledged);
            }
        }
        Some(Writes { execution, replaces: requests == Requests::Registers, keys })
    }

    /// The time from the acknowledgement of the first write that a read missed to the start of the read, in
    /// nanoseconds. It is 0 for a current read.
    pub fn staleness(&self, read: Operation<'a>) -> u64 {
        let began = read.invoked_at().unwrap_or(0);
        let of_key = |access| {
            let missed = self.missed(access).take_while(|write| write.invoked < began);
            missed.map(|write| began.saturating_sub(write.acknowledged)).max()
        };
        accesses(read, true).into_iter().filter_map(of_key).max().unwrap_or(0)
    }

    /// The number of acknowledged writes that every final read of their key missed. `None` without final reads.
    pub fn lost(&self) -> Option<usize> {
        let quiet = self.execution.quiet?;
        let final_reads = self.execution.history.operations().filter(|operation| operation.invoked() >= quiet);
        let mut least: BTreeMap<Option<&Value>, usize> = BTreeMap::new();
        for access in final_reads.flat_map(|read| accesses(read, true)) {
            let missed = self.missed(access).count();
            least.entry(access.0).and_modify(|least| *least = missed.min(*least)).or_insert(missed);
        }
        (!least.is_empty()).then(|| least.values().sum())
    }

    /// The acknowledged writes that a value lacks, in the order of their invocations.
    fn missed(&self, (key, read): Access<'a>) -> Box<dyn Iterator<Item = &Write<'a>> + '_> {
        let Some(Key { writes, acknowledged }) = self.keys.get(&key) else { return Box::new(std::iter::empty()) };
        match read {
            Value::Nil => Box::new(writes.iter()),
            Value::List(elements) if !self.replaces => {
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
fn accesses<'a>(operation: Operation<'a>, reads: bool) -> Vec<Access<'a>> {
    match (operation.outcome(), operation.function(), operation.result()) {
        (Outcome::Ok, "txn", Value::List(steps)) => {
            let access = |step: &'a Value| match step {
                Value::List(step) if (step[0] == Value::text("r")) == reads => Some((Some(&step[1]), &step[2])),
                _ => None,
            };
            steps.iter().filter_map(access).collect()
        }
        (Outcome::Ok, "read", value) if reads => vec![(operation.key(), value)],
        (Outcome::Ok, "write" | "add", _) if !reads => vec![(operation.key(), operation.argument())],
        _ => Vec::new(),
    }
}
