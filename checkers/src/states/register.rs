//! The states of registers, whose initial value may be unknown or differ between keys.

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::check::RegisterWithResults;
use crate::model::{Call, Model};
use crate::{History, Operation, Outcome, Value};

use super::Start;
use super::machine::{Machine, StateId};

/// The state until an operation shows or replaces an unknown initial value.
const UNKNOWN: StateId = StateId::MAX;

struct Register<'a> {
    model: RegisterWithResults,
    start: Start<'a>,
    states: IndexSet<Value, FxBuildHasher>,
    /// All values that any operation writes. An unknown initial value is none of them.
    written: FxHashSet<&'a Value>,
    /// All values that any operation read or expected.
    observed: FxHashSet<&'a Value>,
    /// True if some `cas` returned false, which any write may explain.
    has_refusals: bool,
}

pub(crate) fn register_machine<'a>(history: &'a History, start: Start<'a>) -> Box<dyn Machine + 'a> {
    Box::new(Register {
        model: RegisterWithResults::new(history, start.value()),
        start,
        states: IndexSet::default(),
        written: history.operations().filter_map(written).collect(),
        observed: history.operations().filter_map(observed).collect(),
        has_refusals: history.operations().any(is_refused),
    })
}

fn is_refused(operation: Operation<'_>) -> bool {
    operation.function() == "cas" && operation.outcome() == Outcome::Ok && *operation.result() == Value::Bool(false)
}

fn written(operation: Operation<'_>) -> Option<&Value> {
    match operation.function() {
        "write" => Some(operation.argument()),
        "cas" if !is_refused(operation) => operation.argument().as_pair().map(|(_, new)| new),
        _ => None,
    }
}

fn observed(operation: Operation<'_>) -> Option<&Value> {
    match operation.function() {
        "read" => Some(operation.result()),
        "cas" => operation.argument().as_pair().map(|(expected, _)| expected),
        _ => None,
    }
}

impl Register<'_> {
    fn number(&mut self, value: Value) -> StateId {
        self.states.insert_full(value).0
    }

    fn step_from_unknown(&mut self, operation: Operation<'_>) -> Option<StateId> {
        if is_refused(operation) {
            return Some(UNKNOWN);
        }

        let initial = observed(operation).unwrap_or(&Value::Nil);
        if *initial != Value::Nil && self.written.contains(initial) {
            return None;
        }

        let state = self.number(initial.clone());
        self.step(state, operation)
    }
}

impl Machine for Register<'_> {
    fn start(&mut self, key: Option<&Value>) -> StateId {
        self.states.clear();

        let initial = match &self.start {
            Start::Unknown => return UNKNOWN,
            Start::Same(initial) => *initial,
            Start::ByKey(values) => key.and_then(|key| values.of_key(key)),
        };
        self.number(initial.cloned().unwrap_or_default())
    }

    fn step(&mut self, state: StateId, operation: Operation<'_>) -> Option<StateId> {
        if state == UNKNOWN {
            return self.step_from_unknown(operation);
        }

        let next = self.model.step(&self.states[state], Call::of(operation, &self.model))?;
        Some(self.number(next))
    }

    /// A conditional write that succeeded has changed the value, even if its condition was false.
    fn forced(&mut self, operation: Operation<'_>) -> Option<StateId> {
        written(operation).map(|new| self.number(new.clone()))
    }

    fn is_seen(&self, operation: Operation<'_>) -> bool {
        written(operation).is_some_and(|new| self.has_refusals || self.observed.contains(new))
    }

    fn supports(&self, operation: Operation<'_>) -> bool {
        matches!(operation.function(), "read" | "write" | "cas")
    }

    fn describe(&self, state: StateId, _: &History) -> String {
        self.states.get_index(state).unwrap_or(&Value::Nil).to_string()
    }

    /// The states are distinct values of the history, so they need no limit of their own.
    fn heap_bytes(&self, _: StateId) -> usize {
        0
    }
}
