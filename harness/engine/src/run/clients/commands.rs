//! The queue of commands that faults send to the operator.

use std::cell::RefCell;
use std::collections::VecDeque;

use shakedown_system::Command;

use super::Phase;

/// A command of a fault.
#[derive(Clone)]
pub struct FaultCommand {
    /// The number of the fault.
    pub fault: u32,
    pub command: Command,
    /// True if the command ends the fault, as `add` ends `remove`.
    pub ends_fault: bool,
}

/// The commands that the runner shares with the operator.
#[derive(Default)]
pub struct Commands {
    pending: RefCell<VecDeque<FaultCommand>>,
    /// The distinct commands that failed to end their fault.
    failed: RefCell<Vec<FaultCommand>>,
    /// For each completed command: the number of the fault, and true if it succeeded.
    completed: RefCell<Vec<(u32, bool)>>,
}

impl Commands {
    pub fn push(&self, command: FaultCommand) {
        self.pending.borrow_mut().push_back(command);
    }

    /// The first command that has not completed.
    pub fn first(&self) -> Option<FaultCommand> {
        self.pending.borrow().front().cloned()
    }

    /// The name of the first command that has not completed.
    pub fn first_pending(&self) -> Option<&'static str> {
        self.pending.borrow().front().map(|first| first.command.name)
    }

    pub fn pending(&self) -> usize {
        self.pending.borrow().len()
    }

    pub fn take_completed(&self) -> Vec<(u32, bool)> {
        self.completed.take()
    }

    /// Requeues the commands that failed to end their fault. Returns their number.
    pub fn repeat_failed(&self) -> usize {
        let failed = self.failed.take();
        let count = failed.len();
        self.pending.borrow_mut().extend(failed);
        count
    }

    pub fn complete(&self, first: FaultCommand, has_succeeded: bool) {
        self.pending.borrow_mut().pop_front();
        self.completed.borrow_mut().push((first.fault, has_succeeded));
        let mut failed = self.failed.borrow_mut();
        failed.retain(|earlier| earlier.command != first.command);
        failed.extend((first.ends_fault && !has_succeeded).then_some(first));
    }

    /// True if the operator must keep running: a command is pending, or one may still be queued.
    pub fn are_expected(&self, phase: Phase) -> bool {
        let may_repeat = phase <= Phase::Recovery && !self.failed.borrow().is_empty();
        phase < Phase::Healed || may_repeat || self.first_pending().is_some()
    }
}
