//! The calls of a client as a pure state machine. All requests are idempotent, so an unanswered one is repeated.
//!
//! ```text
//!   place:  Open ──► Opened ──► Place ──► Placed          a failure to open is definite, since nothing has been done yet
//!   look:   Look ──► Effects, for each step
//! ```

use std::time::Duration;

use shakedown_workloads::Outcome;
use shakedown_workloads::saga::{Effect, SagaAnswer, SagaOperation, Step};

use super::message::{NodeId, Packet, Placed, SagaId};
use super::node::number_of_host;
use crate::runtime::tuning::Retries;

/// The time after which an unanswered request is sent again.
pub const ATTEMPT: Duration = Duration::from_millis(100);
/// The time limit of a request.
pub const PATIENCE: Duration = Duration::from_millis(1_000);

/// An action for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send a request to a node.
    Send(NodeId, Packet),
    /// The operation has ended.
    Done(Outcome<SagaAnswer>),
}

/// The client side of an operation.
#[derive(Clone, Debug, Hash)]
pub struct Caller {
    nodes: NodeId,
    /// The number of the last question. It ties an answer to its question, because a late answer to an earlier one may
    /// miss newer effects. It's unique, also among clients that replace each other.
    question: u64,
    request: Option<Request>,
    /// The end of the current attempt.
    due: Duration,
    /// The time at which the request is given up.
    until: Duration,
    pub(super) retries: Retries,
}

/// The request that awaits its answer.
#[derive(Clone, Debug, Hash)]
enum Request {
    Open { order: u32, refused: Option<Step> },
    Place { saga: SagaId, order: u32, refused: Option<Step> },
    Look { order: u32, step: Step, found: Vec<(u64, Effect)> },
}

impl Caller {
    /// Creates a client of a cluster with this many nodes.
    pub fn new(session: u32, nodes: NodeId) -> Caller {
        let question = u64::from(session) << 32;
        Caller { nodes, question, request: None, due: Duration::MAX, until: Duration::MAX, retries: Retries::default() }
    }

    /// The time at which [`Caller::timeout`] must be called.
    pub fn due(&self) -> Duration {
        self.due
    }

    /// Begins an operation.
    pub fn begin(&mut self, operation: &SagaOperation, now: Duration) -> Next {
        self.ask(
            match *operation {
                SagaOperation::Place { order, refused } => Request::Open { order, refused },
                SagaOperation::Look { order, .. } => Request::Look { order, step: Step::Reserve, found: Vec::new() },
            },
            now,
        )
    }

    fn ask(&mut self, request: Request, now: Duration) -> Next {
        if !matches!(request, Request::Place { .. }) {
            self.question += 1;
        }
        // With a policy, all requests of an operation share one time limit.
        if self.request.is_none() || !self.retries.has_policy() {
            self.until = now + self.retries.patience(PATIENCE);
        }
        self.request = Some(request);
        self.send(now)
    }

    fn send(&mut self, now: Duration) -> Next {
        self.due = now + self.retries.timeout(ATTEMPT);
        let (order, step, packet) = match self.request.as_ref().expect("a request is under way") {
            Request::Open { order, .. } => (*order, Step::Reserve, Packet::Open(self.question)),
            Request::Place { saga, order, refused } => (*order, Step::Reserve, Packet::Place(*saga, *order, *refused)),
            Request::Look { order, step, .. } => (*order, *step, Packet::Look(self.question, *order, *step)),
        };
        Next::Send(number_of_host(self.nodes, order, step), packet)
    }

    /// Handles the end of an attempt.
    pub fn timeout(&mut self, now: Duration) -> Next {
        if now < self.until {
            return self.send(now);
        }
        Next::Done(match self.request.take() {
            Some(Request::Place { .. }) => Outcome::Info("its orchestrator does not answer".to_owned()),
            Some(Request::Look { .. }) => Outcome::Fail("a shard does not answer".to_owned()),
            Some(Request::Open { .. }) | None => Outcome::Fail("its orchestrator does not answer".to_owned()),
        })
    }

    /// Handles a reply. Returns `None` if it does not answer the current request.
    pub fn reply(&mut self, reply: &Packet, now: Duration) -> Option<Next> {
        let next = match (self.request.as_mut()?, reply) {
            (Request::Open { order, refused }, Packet::Opened(question, opened)) if *question == self.question => {
                match opened {
                    Some(saga) => {
                        let request = Request::Place { saga: *saga, order: *order, refused: *refused };
                        return Some(self.ask(request, now));
                    }
                    None => Outcome::Fail("its orchestrator has too many orders under way".to_owned()),
                }
            }
            (Request::Place { saga, .. }, Packet::Placed(of, placed)) if of == saga => match placed {
                Placed::Completed => Outcome::Ok(SagaAnswer::Done),
                Placed::Compensated => Outcome::Ok(SagaAnswer::Compensated),
                Placed::Compensating => Outcome::Info("a compensation keeps failing".to_owned()),
                Placed::Unknown => Outcome::Info("its orchestrator has forgotten it".to_owned()),
            },
            (Request::Look { order, step, found }, Packet::Effects(question, effects))
                if *question == self.question =>
            {
                found.extend(effects);
                if let Some(next) = Step::ALL.into_iter().find(|other| *other > *step) {
                    let request = Request::Look { order: *order, step: next, found: std::mem::take(found) };
                    return Some(self.ask(request, now));
                }
                found.sort_by_key(|(at, _)| *at);
                Outcome::Ok(SagaAnswer::Effects(found.drain(..).map(|(_, effect)| effect).collect()))
            }
            _ => return None,
        };
        self.request = None;
        Some(Next::Done(next))
    }
}
