//! The operator of a run. It sends the commands of faults to the system, one after the other.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use shakedown_system::{Client, Command};

use crate::clients::{Phase, Shared};
use crate::untyped::Cluster;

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

    /// The name of the first command that has not completed.
    pub fn first_pending(&self) -> Option<&'static str> {
        self.pending.borrow().front().map(|first| first.command.name)
    }

    pub fn take_completed(&self) -> Vec<(u32, bool)> {
        self.completed.take()
    }

    /// Queues the commands that failed to end their fault again. Returns their number.
    pub fn repeat_failed(&self) -> usize {
        let failed = self.failed.take();
        let count = failed.len();
        self.pending.borrow_mut().extend(failed);
        count
    }

    fn complete(&self, first: FaultCommand, has_succeeded: bool) {
        self.pending.borrow_mut().pop_front();
        self.completed.borrow_mut().push((first.fault, has_succeeded));
        let mut failed = self.failed.borrow_mut();
        failed.retain(|earlier| earlier.command != first.command);
        failed.extend((first.ends_fault && !has_succeeded).then_some(first));
    }

    /// True if the operator must keep running: a command is pending, or one may still be queued.
    fn are_expected(&self, phase: Phase) -> bool {
        let may_repeat = phase == Phase::Recovery && !self.failed.borrow().is_empty();
        phase < Phase::Recovery || may_repeat || self.first_pending().is_some()
    }
}

/// Sends the commands, each over a new client.
pub async fn run(shared: Rc<Shared>, cluster: Rc<dyn Cluster>, begin: impl Fn() -> Client) {
    let commands = &shared.commands;
    while commands.are_expected(shared.phase.get()) {
        tokio::time::sleep(Duration::from_millis(1)).await;
        let Some(first) = commands.pending.borrow().front().cloned() else { continue };
        let (name, nodes) = (first.command.name, first.command.nodes.join(" "));
        let done = cluster.operate(begin(), first.command.clone()).await.map_err(|error| error.to_string());
        match &done {
            Ok(()) => tracing::info!(event = "operated", command = name, nodes),
            Err(error) => tracing::info!(event = "operated", command = name, nodes, error),
        }
        commands.complete(first, done.is_ok());
    }
}
