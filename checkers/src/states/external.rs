//! The states of a model that another program computes.

use crate::model::External;
use crate::{History, Operation, Value};

use super::machine::{Machine, StateId};

impl Machine for &External {
    fn start(&mut self, _: Option<&Value>) -> StateId {
        0
    }

    fn step(&mut self, state: StateId, operation: Operation<'_>) -> Option<StateId> {
        let mut answers = self.answers();
        let class = answers.classes([operation].into_iter())[0];
        answers.step(state as u32, class).map(|next| next as StateId)
    }

    fn ends_at_violation(&self) -> bool {
        true
    }

    fn is_seen(&self, operation: Operation<'_>) -> bool {
        let mut answers = self.answers();
        let class = answers.classes([operation].into_iter())[0];
        !answers.is_read_only(class)
    }

    fn supports(&self, _: Operation<'_>) -> bool {
        true
    }

    fn describe(&self, state: StateId, _: &History) -> String {
        self.answers().describe(state as u32)
    }

    /// A size that also limits the number of steps, which are slow.
    fn heap_bytes(&self, _: StateId) -> usize {
        256
    }
}
