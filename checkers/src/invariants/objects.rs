//! The operations of a history **grouped by object**, and helpers to describe them in messages.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, OperationId, Outcome, Value, ValueId};
use crate::verdict::Anomaly;

/// One key, or the single object of a history without keys.
pub(super) struct Object<'a> {
    key: Option<ValueId>,
    history: &'a History,
    /// In order of invocation.
    pub operations: Vec<Operation<'a>>,
}

impl<'a> Object<'a> {
    /// Returns the suffix ` of key 7` for messages, or an empty string.
    pub(crate) fn name(&self) -> String {
        self.key.map_or_else(String::new, |key| format!(" of key {}", self.history.value(key)))
    }

    /// Returns the operations with this function that ended `ok`.
    pub(crate) fn completed(&self, function: &'a str) -> impl Iterator<Item = Operation<'a>> {
        self.operations.iter().copied().filter(move |o| o.outcome() == Outcome::Ok && o.function() == function)
    }
}

/// Returns all objects of a history, in order of first use.
pub(super) fn objects(history: &History) -> Vec<Object<'_>> {
    let mut places: FxHashMap<Option<ValueId>, usize> = FxHashMap::default();
    let mut objects: Vec<Object<'_>> = Vec::new();
    for operation in history.operations() {
        let key = operation.key_id();
        let at = *places.entry(key).or_insert_with(|| {
            objects.push(Object { key, history, operations: Vec::new() });
            objects.len() - 1
        });
        objects[at].operations.push(operation);
    }
    objects
}

pub(super) fn anomaly<'a>(
    name: &'static str,
    operations: impl IntoIterator<Item = Operation<'a>>,
    sentence: String,
) -> Anomaly {
    let mut proof: Vec<OperationId> = operations.into_iter().map(Operation::id).collect();
    proof.sort_unstable();
    proof.dedup();
    Anomaly { name, proof, sentence, ..Anomaly::default() }
}

/// Returns a suffix with the number of further violations, for the end of a message.
pub(super) fn others(all: usize, what: &str) -> String {
    match all {
        0 | 1 => String::new(),
        2 => format!("; the same is true of 1 more {what}"),
        _ => format!("; the same is true of {} more {what}s", all - 1),
    }
}

/// Maximum number of elements that a message names.
const NAMED: usize = 8;

/// Like [`others`], but also names the first few. `values` starts with the value that the message has already
/// described.
pub(super) fn others_by_name<'a>(all: usize, what: &str, values: impl Iterator<Item = &'a Value>) -> String {
    let named: Vec<String> = values.skip(1).take(NAMED).map(Value::to_string).collect();
    let more = if all > NAMED + 1 { ", …" } else { "" };
    match all {
        0 | 1 => String::new(),
        _ => format!("{}: {}{more}", others(all, what), named.join(", ")),
    }
}
