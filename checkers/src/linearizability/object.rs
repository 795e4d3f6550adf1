//! Splits a history into objects. The operations of each object are ordered independently of all others.

use crate::History;
use crate::history::{NEVER, OperationId, Outcome, ValueId};

use super::automaton::{Call, Class};

/// The operations on one object, in the order of their invocations.
#[derive(Clone, Debug)]
pub(super) struct Object {
    pub key: Option<ValueId>,
    pub operations: Vec<OperationId>,
}

impl Object {
    /// The calls that need a place in the order, given the class of each operation of the history.
    pub(crate) fn calls(&self, history: &History, classes: &[Class], observes: impl Fn(Class) -> bool) -> Vec<Call> {
        assert!(self.operations.is_sorted(), "the operations are in the order of their invocations");

        let call = |&id: &OperationId| {
            let operation = history.operation(id);
            let class = classes[id.row()];
            let closed = match operation.outcome() {
                Outcome::Ok => operation.completed(),
                Outcome::Info if !observes(class) => NEVER,
                Outcome::Info | Outcome::Fail => return None,
            };
            Some(Call { operation: id, class, invoked: operation.invoked(), closed, must: closed != NEVER })
        };
        self.operations.iter().filter_map(call).collect()
    }

    /// Treats the whole history as one object.
    pub(crate) fn whole(history: &History) -> Vec<Object> {
        vec![Object { key: None, operations: history.operations().map(|operation| operation.id()).collect() }]
    }

    /// Groups operations by key, in the order in which the keys first occur.
    pub(crate) fn by_key(history: &History) -> Vec<Object> {
        const NONE: u32 = u32::MAX;
        let mut objects: Vec<Object> = Vec::new();
        let mut places = vec![NONE; history.values().len()];
        let mut keyless = NONE;
        for operation in history.operations() {
            let place = match operation.key_id() {
                Some(key) => &mut places[key.0 as usize],
                None => &mut keyless,
            };
            if *place == NONE {
                *place = objects.len() as u32;
                objects.push(Object { key: operation.key_id(), operations: Vec::new() });
            }
            objects[*place as usize].operations.push(operation.id());
        }
        objects
    }
}
