//! The client as a pure state machine: tries nodes until the holder answers. Operations are idempotent, so retries are
//! safe.

use std::time::Duration;

use shakedown_workloads::Outcome;
use shakedown_workloads::set::SetOperation;

use crate::clients::route::Route;
use crate::runtime::tuning::Retries;

use super::client::PATIENCE;
use super::message::{NodeId, Operation, Packet, Reply};

/// The pause before the next attempt when a node does not know the holder.
const PAUSE: Duration = Duration::from_millis(10);

/// The next action of a client.
pub enum Step {
    /// Send a packet to a node, and wait for its answer for [`ATTEMPT`](super::client::ATTEMPT).
    Send(NodeId, Packet),
    /// Wait, and then call [`Caller::attempt`].
    Pause(Duration),
    /// The operation has ended.
    Done(Outcome<Vec<i64>>),
}

/// The state of a client.
#[derive(Clone, Hash)]
pub struct Caller {
    route: Route,
    nodes: NodeId,
    /// The node to ask next.
    pub node: NodeId,
    /// The number of the last question.
    question: u64,
    /// The number of the first question about the current operation.
    first_question: u64,
    operation: Operation,
    /// The time limit of the operation.
    until: Duration,
    pub(super) retries: Retries,
}

impl Caller {
    /// Creates a client that first asks `node`.
    pub fn new(node: NodeId, nodes: NodeId, route: Route) -> Caller {
        Caller {
            route,
            nodes,
            node,
            question: 0,
            first_question: 1,
            operation: Operation::Read,
            until: Duration::ZERO,
            retries: Retries::default(),
        }
    }

    /// Starts an operation.
    pub fn begin(&mut self, operation: &SetOperation, now: Duration) -> Step {
        self.first_question = self.question + 1;
        self.operation = match *operation {
            SetOperation::Read => Operation::Read,
            SetOperation::Add { element } => Operation::Add(element),
        };
        self.until = now + self.retries.patience(PATIENCE);
        self.attempt(now)
    }

    /// Asks the next node, unless the time is over.
    pub fn attempt(&mut self, now: Duration) -> Step {
        if now < self.until {
            self.question += 1;
            return Step::Send(self.node, Packet::Ask(self.question, self.operation));
        }
        let why = "no holder answered".to_owned();
        Step::Done(if self.operation == Operation::Read { Outcome::Fail(why) } else { Outcome::Info(why) })
    }

    /// Handles a packet. Returns `None` unless it completes the operation or answers the last question.
    pub fn reply(&mut self, packet: Packet, now: Duration) -> Option<Step> {
        let Packet::Reply(question, reply) = packet else { return None };

        // A slow holder completes every attempt only after the next one has begun.
        let oldest = if matches!(reply, Reply::NotHolder(_)) { self.question } else { self.first_question };
        (oldest..=self.question).contains(&question).then(|| match reply {
            Reply::Content(elements) => Step::Done(Outcome::Ok(elements)),
            Reply::Added => Step::Done(Outcome::Ok(Vec::new())),
            Reply::NotHolder(Some(holder)) if holder != self.node => {
                self.node = holder;
                self.attempt(now)
            }
            Reply::NotHolder(_) => {
                self.switch_node();
                Step::Pause(self.retries.pause(PAUSE))
            }
        })
    }

    /// Handles a missing answer.
    pub fn timeout(&mut self, now: Duration) -> Step {
        self.switch_node();
        self.attempt(now)
    }

    fn switch_node(&mut self) {
        self.node = self.route.after(self.node).unwrap_or((self.node + 1) % self.nodes);
    }
}
