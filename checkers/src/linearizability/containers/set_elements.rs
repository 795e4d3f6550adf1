//! Splits a set without reads of all elements into one object for each element, because its elements are independent.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, Outcome, ValueId};

use crate::linearizability::object::Object;

/// Returns one object for each element, or the whole set if a read returned all elements.
pub(super) fn split(history: &History, set: &Object) -> Vec<Object> {
    let is_answered_read = |operation: &Operation<'_>| {
        operation.function() == "read" && operation.outcome() == Outcome::Ok && operation.result_id() != ValueId::NIL
    };
    if set.operations.iter().any(|&id| is_answered_read(&history.operation(id))) {
        return vec![set.clone()];
    }

    let mut elements: Vec<Object> = Vec::new();
    let mut by_value: FxHashMap<ValueId, usize> = FxHashMap::default();
    for &id in &set.operations {
        let operation = history.operation(id);
        // A read without a known result concerns no element.
        if operation.function() == "read" {
            continue;
        }
        let at = *by_value.entry(operation.argument_id()).or_insert_with(|| {
            elements.push(Object { key: set.key, operations: Vec::new() });
            elements.len() - 1
        });
        elements[at].operations.push(id);
    }
    elements
}
