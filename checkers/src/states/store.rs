//! The values of a store, if its keys are independent.

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use crate::model::store::{State, Store, Word};
use crate::{History, Operation, Value};

use super::Start;
use super::machine::{Machine, StateId};

pub(crate) fn store_machine<'a>(history: &'a History, start: Start<'a>) -> Box<dyn Machine + 'a> {
    let store = if let Start::Same(initial) = start { Store::new(history, initial).ok() } else { None };
    let store = store.filter(|store| store.has_independent_keys(history));
    Box::new(OneKey { store, key: Value::Nil.into(), states: IndexSet::default() })
}

struct OneKey {
    /// `None` if no values can be shown.
    store: Option<Store>,
    key: Word,
    states: IndexSet<State, FxBuildHasher>,
}

impl Machine for OneKey {
    fn start(&mut self, key: Option<&Value>) -> StateId {
        self.key = key.unwrap_or(&Value::Nil).into();
        self.states = IndexSet::from_iter([State::default()]);
        0
    }

    fn step(&mut self, state: StateId, operation: Operation<'_>) -> Option<StateId> {
        let store = self.store.as_ref()?;
        let next = store.rules.step(&self.states[state], &store.requests[operation.id().row()])?;
        Some(self.states.insert_full(next).0)
    }

    fn ends_at_violation(&self) -> bool {
        true
    }

    fn is_seen(&self, operation: Operation<'_>) -> bool {
        self.store.as_ref().is_some_and(|store| store.requests[operation.id().row()].may_change())
    }

    fn supports(&self, _: Operation<'_>) -> bool {
        self.store.is_some()
    }

    fn describe(&self, state: StateId, _: &History) -> String {
        self.states[state].describe_key(&self.key)
    }

    fn heap_bytes(&self, state: StateId) -> usize {
        self.states[state].heap_bytes(None)
    }
}
