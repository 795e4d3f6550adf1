//! An object without a legal order: the input of explanations.

use super::automaton::{Automaton, Call, Effect, State};
use crate::History;
use crate::history::{Operation, OperationId, ValueId};
use crate::verdict::Budget;

pub(super) struct Case<'a> {
    pub history: &'a History,
    pub key: Option<ValueId>,
    /// Sorted by invocation.
    pub calls: &'a [Call],
    pub automaton: &'a mut dyn Automaton,
    /// For a register: all operations that write a value, including failed ones.
    pub writers: &'a dyn Fn(State) -> Vec<OperationId>,
    /// Limits the trials that look for a smaller proof.
    pub budget: &'a Budget,
}

impl Case<'_> {
    /// Returns the effect of an operation on a register, or `None` for other objects.
    pub(crate) fn effect(&self, id: OperationId) -> Option<Effect> {
        let at = self.calls.binary_search_by_key(&id, |call| call.operation).ok()?;
        self.automaton.effect(self.calls[at].class)
    }

    pub(crate) fn operation(&self, id: OperationId) -> Operation<'_> {
        self.history.operation(id)
    }
}
