//! The operator of a run. It sends the commands of faults to the system, one after the other.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use shakedown_systems::system::{Client, Command};

use crate::clients::{Phase, Shared};
use crate::untyped::Cluster;

/// A command of a fault.
#[derive(Clone)]
pub struct Request {
    /// The number of the fault.
    pub fault: u32,
    pub command: Command,
    /// True if the command ends the fault, as `add` ends `remove`.
    pub ends_fault: bool,
}

/// The requests that the runner shares with the operator.
#[derive(Default)]
pub struct Requests {
    pending: RefCell<VecDeque<Request>>,
    /// Requests that failed to end their fault while other faults were active. They are repeated after the healing.
    /// Otherwise a removed node would still be outside the cluster when it answers the final reads.
    postponed: RefCell<VecDeque<Request>>,
    /// For each completed request: the number of the fault, and true if it succeeded.
    completed: RefCell<Vec<(u32, bool)>>,
}

impl Requests {
    pub fn push(&self, request: Request) {
        self.pending.borrow_mut().push_back(request);
    }

    /// The name of the first command that has not completed.
    pub fn first_open(&self) -> Option<&'static str> {
        self.pending.borrow().front().or(self.postponed.borrow().front()).map(|request| request.command.name)
    }

    pub fn take_completed(&self) -> Vec<(u32, bool)> {
        self.completed.take()
    }
}

/// Sends the requests, each over a new client. Ends when none is left after the healing.
pub async fn run(shared: Rc<Shared>, cluster: Rc<dyn Cluster>, begin: impl Fn() -> Client) {
    let requests = &shared.requests;
    let is_healed = || shared.phase.get() >= Phase::Recovery;
    while !is_healed() || requests.first_open().is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
        let is_last_attempt = is_healed();
        if is_last_attempt && requests.pending.borrow().is_empty() {
            requests.pending.swap(&requests.postponed);
        }
        let Some(request) = requests.pending.borrow().front().cloned() else { continue };
        let (name, nodes) = (request.command.name, request.command.nodes.join(" "));
        let done = cluster.operate(begin(), request.command.clone()).await.map_err(|error| error.to_string());
        match &done {
            Ok(()) => tracing::info!(event = "operated", command = name, nodes),
            Err(error) => tracing::info!(event = "operated", command = name, nodes, error),
        }
        requests.completed.borrow_mut().push((request.fault, done.is_ok()));
        requests.pending.borrow_mut().pop_front();
        if done.is_err() && request.ends_fault && !is_last_attempt {
            requests.postponed.borrow_mut().push_back(request);
        }
    }
}
