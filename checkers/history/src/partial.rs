//! Views of a history with less information: the prefix before an event, or unknown outcomes.

use super::{EventPosition, History, NEVER, NO_TIME, OperationId, Outcome, ValueId};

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
