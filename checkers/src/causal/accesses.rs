//! The **reads and writes** of each operation, as small integers.
//!
//! ```text
//!   write x 1                       x := 1
//!   cas x [1 2]                     x → 1, x := 2
//!   txn [[w x 1] [r x 1] [w x 2]]   x := 1 (intermediate), x → 1 (own write), x := 2
//! ```
//!
//! *Cost:* linear in the number of accesses, also within large transactions.

use rustc_hash::FxHashMap;

use super::limits::{Exhausted, Limits};
use super::lists::Elements;
use super::sessions::NONE;
use crate::History;
use crate::history::{Interner, Operation, Outcome, Value, ValueId};
use crate::model::ModelMismatch;
use crate::transactions::Workload;

#[derive(Clone, Copy)]
pub(super) struct Access {
    /// Dense key number.
    pub key: u32,
    pub value: u32,
    pub kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Reads a write of another operation.
    Read,
    /// Reads after a write of the same operation, which left `value` in the key.
    Own { value: u32 },
    /// Writes the final value that its operation leaves in the key.
    Write,
    /// Writes an intermediate value, which the same operation overwrites.
    Momentary,
}

/// Approximate memory of one access, here and in `Sessions`.
const BYTES_EACH: usize = 64;

/// The accesses of all operations, indexed by row.
pub(super) struct Accesses {
    starts: Vec<u32>,
    all: Vec<Access>,
    /// Key names by key number; `None` stands for a register without a key.
    pub keys: Vec<Option<Value>>,
    /// Number of distinct value ids.
    pub values: usize,
    pub nil: u32,
    interner: Option<Interner>,
    pub transactions: bool,
}

/// Numbers the keys in the order of their first use.
struct KeyNumbers {
    /// The number of each key, by the id of its name.
    of: Vec<u32>,
    /// The number of a register without a key.
    unkeyed: u32,
}

impl KeyNumbers {
    fn number(&mut self, id: Option<ValueId>, keys: &mut Vec<Option<Value>>, name: impl FnOnce() -> Value) -> u32 {
        let place = match id {
            None => &mut self.unkeyed,
            Some(id) => {
                if self.of.len() <= id.0 as usize {
                    self.of.resize(id.0 as usize + 1, NONE);
                }
                &mut self.of[id.0 as usize]
            }
        };
        if *place == NONE {
            *place = keys.len() as u32;
            keys.push(id.map(|_| name()));
        }
        *place
    }
}

impl Accesses {
    pub(crate) fn new(history: &History, limits: &Limits) -> Result<Result<Accesses, Exhausted>, ModelMismatch> {
        if Workload::guess(history) == Some(Workload::ListAppend) {
            return Accesses::for_lists(history, limits);
        }

        let transactions = history.operations().any(|operation| operation.function() == "txn");
        let nested = transactions || history.operations().any(|operation| operation.function() == "cas");
        // Values nested in other values have no id in the history, so they are interned here.
        let mut interner = nested.then(Interner::default);
        let mut accesses = Accesses {
            starts: Vec::with_capacity(history.len() + 1),
            all: Vec::with_capacity(history.len()),
            keys: Vec::new(),
            values: 0,
            nil: 0,
            interner: None,
            transactions,
        };

        let mut key_numbers = KeyNumbers { of: Vec::new(), unkeyed: NONE };
        let mut progress = limits.start_phase("reading the operations", history.len());
        let mut last = Last::default();
        accesses.starts.push(0);
        for operation in history.operations() {
            if let Err(over) = progress.step() {
                return Ok(Err(over));
            }

            // Plain reads and writes reuse the value ids of the history.
            if let (None, "read" | "write") = (&interner, operation.function()) {
                let name = || operation.key().cloned().unwrap_or_default();
                let key = key_numbers.number(operation.key_id(), &mut accesses.keys, name);
                let writes = operation.function() == "write";
                let value = if writes { operation.argument_id() } else { operation.result_id() }.0;
                accesses.all.push(Access { key, value, kind: if writes { Kind::Write } else { Kind::Read } });
                accesses.starts.push(accesses.all.len() as u32);
                continue;
            }

            let micros = micro_operations(operation).map_err(|problem| ModelMismatch {
                index: operation.index(),
                function: operation.function().to_owned(),
                model: "rw-register".to_owned(),
                problem,
            })?;
            let interner = interner.get_or_insert_default();
            for (writes, name, value) in micros {
                let id = name.map(|name| interner.intern(name.clone()));
                let key = key_numbers.number(id, &mut accesses.keys, || name.cloned().unwrap_or_default());
                let value = interner.intern(value.clone()).0;
                let (kind, overwritten) = last.access(operation.id().0, accesses.all.len(), key, value, writes);
                if let Some(overwritten) = overwritten {
                    accesses.all[overwritten].kind = Kind::Momentary;
                }
                accesses.all.push(Access { key, value, kind });
            }
            accesses.starts.push(accesses.all.len() as u32);
        }

        accesses.values = interner.as_ref().map_or(history.values().len(), Interner::len);
        accesses.nil = ValueId::NIL.0;
        accesses.interner = interner;
        Ok(Ok(accesses))
    }

    /// Treats each element of a list as a register that is nil until the element is appended.
    fn for_lists(history: &History, limits: &Limits) -> Result<Result<Accesses, Exhausted>, ModelMismatch> {
        let mut elements = Elements::new(history)?;
        let mut interner = Interner::default();
        let mut id_by_key: FxHashMap<u32, u32> = FxHashMap::default();
        let mut starts = vec![0_u32];
        let mut all: Vec<Access> = Vec::new();

        let mut progress = limits.start_phase("reading the elements of all lists", history.len());
        let mut last = Last::default();
        for operation in history.operations() {
            let affordable = progress.step().and_then(|()| progress.check_bytes((all.len() * BYTES_EACH) as u64));
            if let Err(over) = affordable {
                return Ok(Err(over));
            }

            for (writes, key, value) in elements.accesses(operation)? {
                // A register holds nil or its element, so each element is interned only once.
                let value = match value {
                    Value::Nil => ValueId::NIL.0,
                    value => *id_by_key.entry(key).or_insert_with(|| interner.intern(value.clone()).0),
                };
                let (kind, overwritten) = last.access(operation.id().0, all.len(), key, value, writes);
                if let Some(overwritten) = overwritten {
                    all[overwritten].kind = Kind::Momentary;
                }
                all.push(Access { key, value, kind });
            }
            starts.push(all.len() as u32);
        }

        let keys = elements.names();
        let values = interner.len();
        Ok(Ok(Accesses {
            starts,
            all,
            keys,
            values,
            nil: ValueId::NIL.0,
            interner: Some(interner),
            transactions: true,
        }))
    }

    pub(crate) fn row(&self, row: u32) -> &[Access] {
        &self.all[self.starts[row as usize] as usize..self.starts[row as usize + 1] as usize]
    }

    pub(crate) fn value<'a>(&'a self, history: &'a History, id: u32) -> &'a Value {
        match &self.interner {
            Some(interner) => interner.get(ValueId(id)),
            None => history.value(ValueId(id)),
        }
    }

    /// Returns the id of a value, or [`NONE`] if no operation has it.
    pub(crate) fn id_of(&self, history: &History, value: &Value) -> u32 {
        let id = match &self.interner {
            Some(interner) => interner.find(value),
            None => history.id_of(value),
        };
        id.map_or(NONE, |id| id.0)
    }
}

/// The last write of each key so far.
#[derive(Default)]
struct Last {
    /// For each key: the row that wrote it, the index of the access, and the value.
    of_key: Vec<(u32, usize, u32)>,
}

impl Last {
    /// Returns the kind of an access, and the index of the earlier write of the same operation that it overwrites.
    fn access(&mut self, row: u32, at: usize, key: u32, value: u32, writes: bool) -> (Kind, Option<usize>) {
        if self.of_key.len() <= key as usize {
            self.of_key.resize(key as usize + 1, (NONE, 0, NONE));
        }
        let last = &mut self.of_key[key as usize];
        let own = (last.0 == row).then_some(*last);
        match (writes, own) {
            (false, None) => (Kind::Read, None),
            (false, Some((_, _, value))) => (Kind::Own { value }, None),
            (true, own) => {
                *last = (row, at, value);
                (Kind::Write, own.map(|(_, over, _)| over))
            }
        }
    }
}

type Micro<'a> = (bool, Option<&'a Value>, &'a Value);

/// Lists the reads and writes of an operation in program order, as (is a write, key, value).
pub(super) fn micro_operations(operation: Operation<'_>) -> Result<Vec<Micro<'_>>, String> {
    let key = operation.key();
    match operation.function() {
        "read" => Ok(vec![(false, key, operation.result())]),
        "write" => Ok(vec![(true, key, operation.argument())]),
        "cas" => match operation.argument().as_pair() {
            Some((old, new)) => Ok(vec![(false, key, old), (true, key, new)]),
            None => Err(format!("expected [old new], found {}", operation.argument())),
        },
        "txn" => {
            let list = if operation.outcome() == Outcome::Ok { operation.result() } else { operation.argument() };
            let items = match list {
                Value::List(items) => &items[..],
                Value::Nil => &[],
                other => return Err(format!("expected a list of [\"r\" or \"w\", key, value], found {other}")),
            };
            items.iter().map(micro_operation).collect()
        }
        _ => Err("expected `read`, `write`, `cas` or `txn`".to_owned()),
    }
}

fn micro_operation(item: &Value) -> Result<Micro<'_>, String> {
    let Value::List(parts) = item else { return Err(format!("expected [\"r\" or \"w\", key, value], found {item}")) };
    match &**parts {
        [Value::Text(function), key, value] => match &**function {
            "r" | "read" => Ok((false, Some(key), value)),
            "w" | "write" => Ok((true, Some(key), value)),
            other => Err(format!("expected `r` or `w`, found {other}")),
        },
        _ => Err(format!("expected [\"r\" or \"w\", key, value], found {item}")),
    }
}
