//! A model with numbered states, so that the search for a legal order is compiled once for all models.

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use crate::model::{Call, Model};
use crate::{History, Operation, Value};

pub(crate) type StateId = usize;

/// The states of one key at a time.
pub(crate) trait Machine {
    /// Returns the initial state of a key. All earlier state ids become invalid.
    fn start(&mut self, key: Option<&Value>) -> StateId;

    /// Returns the state after an operation, or `None` if its result is impossible.
    fn step(&mut self, state: StateId, operation: Operation<'_>) -> Option<StateId>;

    /// Returns the state after an operation whose result is impossible, if it changed the state all the same.
    fn forced(&mut self, _: Operation<'_>) -> Option<StateId> {
        None
    }

    /// Returns true if the states after an impossible result are unknown.
    fn ends_at_violation(&self) -> bool {
        false
    }

    /// Returns false if no result depends on whether this operation took effect.
    fn is_seen(&self, operation: Operation<'_>) -> bool;

    fn supports(&self, operation: Operation<'_>) -> bool;

    fn describe(&self, state: StateId, history: &History) -> String;

    fn heap_bytes(&self, state: StateId) -> usize;
}

/// Returns the machine of any model.
pub(crate) fn machine<'a, M: Model + 'a>(model: M) -> Box<dyn Machine + 'a> {
    Box::new(Numbered { model, states: IndexSet::default() })
}

struct Numbered<M: Model> {
    model: M,
    states: IndexSet<M::State, FxBuildHasher>,
}

impl<M: Model> Machine for Numbered<M> {
    fn start(&mut self, _: Option<&Value>) -> StateId {
        self.states.clear();
        self.states.insert_full(self.model.initial()).0
    }

    fn step(&mut self, state: StateId, operation: Operation<'_>) -> Option<StateId> {
        let next = self.model.step(&self.states[state], Call::of(operation, &self.model))?;
        Some(self.states.insert_full(next).0)
    }

    fn is_seen(&self, operation: Operation<'_>) -> bool {
        !self.model.observes(Call::of(operation, &self.model))
    }

    fn supports(&self, operation: Operation<'_>) -> bool {
        self.model.refuses(Call::of(operation, &self.model)).is_none()
    }

    fn describe(&self, state: StateId, history: &History) -> String {
        self.model.describe_in(&self.states[state], history)
    }

    fn heap_bytes(&self, state: StateId) -> usize {
        self.model.heap_bytes(&self.states[state])
    }
}
