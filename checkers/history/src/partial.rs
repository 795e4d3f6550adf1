//! Views of a history: the prefix before an event, unknown outcomes, or other keys and values.

use super::{EventPosition, History, NEVER, NO_KEY, NO_TIME, Operation, OperationId, Outcome, Value, ValueId};

impl History {
    /// The history as it was known before an event: later operations are omitted, and those that had not completed are
    /// open. Operations keep their ids.
    #[must_use]
    pub fn until(&self, event: EventPosition) -> History {
        let begun = self.invoked.partition_point(|&invoked| invoked < event);
        let history = self.restricted_to(|id| id.row() < begun);
        history.forgetting(|id| self.completed[id.row()] >= event)
    }

    /// Treats the outcome of some operations as unknown.
    #[must_use]
    pub fn forgetting(mut self, is_forgotten: impl Fn(OperationId) -> bool) -> History {
        for row in (0..self.len()).filter(|&row| is_forgotten(OperationId(row as u32))) {
            self.outcome[row] = Outcome::Info;
            self.result[row] = ValueId::NIL;
            (self.completed[row], self.completed_at[row]) = (NEVER, NO_TIME);
        }
        self
    }
}

#[doc(hidden)]
impl History {
    /// The same operations, each with the key, argument and result that `change` returns for it.
    #[must_use]
    pub fn rewritten(&self, mut change: impl FnMut(Operation<'_>) -> (Option<Value>, [Value; 2])) -> History {
        let mut history = self.clone();
        for (row, operation) in self.operations().enumerate() {
            let (key, [argument, result]) = change(operation);
            history.key[row] = key.map_or(NO_KEY, |key| history.values.intern(key));
            history.argument[row] = history.values.intern(argument);
            history.result[row] = history.values.intern(result);
        }
        history
    }

    /// The same operations with other keys, one for each.
    #[must_use]
    pub fn with_keys(mut self, keys: Vec<Option<Value>>) -> History {
        assert_eq!(keys.len(), self.len());
        self.key = keys.into_iter().map(|key| key.map_or(NO_KEY, |key| self.values.intern(key))).collect();
        self
    }
}
