//! The queue of commands that faults send to the operator.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use shakedown_system::Command;

use super::Phase;

/// A command of a fault.
#[derive(Clone)]
pub(crate) struct FaultCommand {
    /// The number of the fault.
    pub fault: u32,
    pub command: Command,
    /// True if the command ends the fault, as `add` ends `remove`.
    pub ends_fault: bool,
}

/// The commands that the runner shares with the operator.
#[derive(Default)]
pub(crate) struct Commands {
    pending: RefCell<VecDeque<FaultCommand>>,
    /// The distinct commands whose last attempt has failed, each with its error.
    failed: RefCell<Vec<(FaultCommand, String)>>,
    has_ever_failed: Cell<bool>,
    /// All commands that end a fault.
    endings: RefCell<Vec<FaultCommand>>,
    /// For each completed command: the number of the fault, and true if it succeeded.
    completed: RefCell<Vec<(u32, bool)>>,
}

impl Commands {
    pub(crate) fn push(&self, command: FaultCommand) {
        if command.ends_fault && self.ending_of(command.fault).is_none() {
            self.endings.borrow_mut().push(command.clone());
        }
        self.pending.borrow_mut().push_back(command);
    }

    /// The first command that has not completed.
    pub(crate) fn first(&self) -> Option<FaultCommand> {
        self.pending.borrow().front().cloned()
    }

    pub(crate) fn pending(&self) -> usize {
        self.pending.borrow().len()
    }

    pub(crate) fn take_completed(&self) -> Vec<(u32, bool)> {
        self.completed.take()
    }

    /// The commands whose last attempt has failed, oldest first.
    pub(crate) fn failed(&self) -> Vec<FaultCommand> {
        self.failed.borrow().iter().map(|(failed, _)| failed.clone()).collect()
    }

    /// The error of a command's last attempt.
    pub(crate) fn error_of(&self, command: &Command) -> Option<String> {
        self.failed.borrow().iter().find(|(failed, _)| failed.command == *command).map(|(_, error)| error.clone())
    }

    /// The command that ends a fault.
    pub(crate) fn ending_of(&self, fault: u32) -> Option<FaultCommand> {
        self.endings.borrow().iter().find(|ending| ending.fault == fault).cloned()
    }

    pub(crate) fn complete(&self, first: FaultCommand, result: Result<(), String>) {
        self.pending.borrow_mut().pop_front();
        self.completed.borrow_mut().push((first.fault, result.is_ok()));

        let mut failed = self.failed.borrow_mut();
        failed.retain(|(earlier, _)| earlier.command != first.command);
        if let Err(error) = result {
            failed.push((first, error));
            self.has_ever_failed.set(true);
        }
    }

    /// True if the operator must keep running: a command is pending, or one may still be queued.
    pub(crate) fn are_expected(&self, phase: Phase) -> bool {
        let may_repeat = phase <= Phase::Recovery && self.has_ever_failed.get();
        phase < Phase::Healed || may_repeat || self.pending() > 0
    }
}
