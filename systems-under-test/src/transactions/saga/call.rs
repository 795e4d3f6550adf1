//! The calls of a client as a pure state machine. All requests are idempotent, so an unanswered one is repeated.
//!
//! ```text
//!   place:  Open ──► Opened ──► Place ──► accepted ──► ended
//!   look:   Look ──► Effects, at the shards of all steps at once
//! ```
//!
//! Nothing is done before `Place`. Until then, the client may switch to another node, and a failure is definite.

use std::time::Duration;

use shakedown_workloads::Outcome;
use shakedown_workloads::saga::{Effect, SagaAnswer, SagaOperation, Step};

use super::message::{NodeId, Packet, Placed, SagaId};
use super::node::number_of_host;
use crate::clients::route::Route;
use crate::runtime::tuning::Retries;

/// The time after which an unanswered request is sent again.
pub(crate) const ATTEMPT: Duration = Duration::from_millis(100);
/// The time limit of a request.
pub(crate) const PATIENCE: Duration = Duration::from_millis(1_000);

/// An action for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Send each request to its node.
    Send(Vec<(NodeId, Packet)>),
    /// The operation has ended.
    Done(Outcome<SagaAnswer>),
}

/// The client side of an operation.
#[derive(Clone, Debug, Hash)]
pub struct Caller {
    nodes: NodeId,
    route: Route,
    /// The node of the route that is asked to orchestrate. Without a route, the nodes take turns by order.
    orchestrator: Option<NodeId>,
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
    Open {
        order: u32,
        refused: Option<Step>,
    },
    Place {
        saga: SagaId,
        order: u32,
        refused: Option<Step>,
    },
    Look {
        order: u32,
        /// The steps whose shards have not answered, each with the number of its question.
        open: Vec<(u64, Step)>,
        found: Vec<(u64, Effect)>,
    },
}

impl Caller {
    /// Creates a client of a cluster with this many nodes.
    pub fn new(session: u32, nodes: NodeId) -> Caller {
        Caller {
            nodes,
            route: Route::default(),
            orchestrator: None,
            question: u64::from(session) << 32,
            request: None,
            due: Duration::MAX,
            until: Duration::MAX,
            retries: Retries::default(),
        }
    }

    /// Lets the nearest node that answers orchestrate.
    pub(super) fn with_route(self, route: Route) -> Caller {
        Caller { orchestrator: route.nearest(), route, ..self }
    }

    /// The time at which [`Caller::timeout`] must be called.
    pub(crate) fn due(&self) -> Duration {
        self.due
    }

    /// Begins an operation.
    pub fn begin(&mut self, operation: &SagaOperation, now: Duration) -> Next {
        let request = match *operation {
            // No lock outlasts a step, so the item matters only through the order's number, which decides its shards.
            SagaOperation::Place { order, refused, .. } => {
                self.question += 1;
                Request::Open { order, refused }
            }
            SagaOperation::Look { order, .. } => {
                let open = (self.question + 1..).zip(Step::ALL).collect();
                self.question += Step::ALL.len() as u64;
                Request::Look { order, open, found: Vec::new() }
            }
        };
        self.ask(request, now)
    }

    fn ask(&mut self, request: Request, now: Duration) -> Next {
        // With a policy, all requests of an operation share one time limit.
        if self.request.is_none() || !self.retries.has_policy() {
            self.until = now + self.retries.patience(PATIENCE);
        }
        self.request = Some(request);
        self.send(now)
    }

    fn send(&mut self, now: Duration) -> Next {
        self.due = now + self.retries.timeout(ATTEMPT);

        Next::Send(match *self.request.as_ref().expect("a request is under way") {
            Request::Open { order, .. } => {
                let in_turn = (order % u32::from(self.nodes)) as NodeId;
                vec![(self.orchestrator.unwrap_or(in_turn), Packet::Open(self.question))]
            }
            Request::Place { saga, order, refused } => vec![(saga.orchestrator, Packet::Place(saga, order, refused))],
            Request::Look { order, ref open, .. } => {
                let shard = |step| number_of_host(self.nodes, order, step);
                open.iter().map(|&(question, step)| (shard(step), Packet::Look(question, order, step))).collect()
            }
        })
    }

    /// Handles the end of an attempt.
    pub fn timeout(&mut self, now: Duration) -> Next {
        if let Some(Request::Open { .. }) = self.request {
            self.orchestrator = self.orchestrator.and_then(|silent| self.route.after(silent));
        }
        if now < self.until {
            return self.send(now);
        }

        Next::Done(match self.request.take() {
            Some(Request::Place { .. }) => Outcome::Info("its orchestrator does not answer".to_owned()),
            Some(Request::Look { .. }) => Outcome::Fail("a shard does not answer".to_owned()),
            Some(Request::Open { .. }) | None => Outcome::Fail("its orchestrator does not answer".to_owned()),
        })
    }

    /// Returns the current order if the reply says that it is accepted.
    pub(super) fn accepted_order(&self, reply: &Packet) -> Option<u32> {
        let Some(Request::Place { saga, order, .. }) = self.request else { return None };
        (*reply == Packet::Placed(saga, Placed::Accepted)).then_some(order)
    }

    /// Handles a reply. Returns `None` if the client must keep waiting.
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
                Placed::Accepted => return None,
                Placed::Completed => Outcome::Ok(SagaAnswer::Done),
                Placed::Compensated => Outcome::Ok(SagaAnswer::Compensated),
                Placed::Compensating => Outcome::Info("a compensation keeps failing".to_owned()),
                Placed::Unknown => Outcome::Info("its orchestrator has forgotten it".to_owned()),
            },
            (Request::Look { open, found, .. }, Packet::Effects(question, effects)) => {
                open.remove(open.iter().position(|(asked, _)| asked == question)?);
                found.extend(effects);
                // Logical times may tie, and the order of the answers must not decide then.
                found.sort_by_key(|&(at, Effect::Done(step) | Effect::Compensated(step))| (at, step));
                if !open.is_empty() {
                    return None;
                }
                Outcome::Ok(SagaAnswer::Effects(found.drain(..).map(|(_, effect)| effect).collect()))
            }
            _ => return None,
        };
        self.request = None;
        Some(Next::Done(next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn nodes(next: Next) -> Vec<NodeId> {
        let Next::Send(requests) = next else { panic!("{next:?}") };
        requests.into_iter().map(|(node, _)| node).collect()
    }

    #[test]
    fn a_read_asks_all_shards_at_once_and_repeats_only_open_questions() {
        let mut caller = Caller::new(0, 3);
        assert_eq!(nodes(caller.begin(&SagaOperation::Look { order: 0, last: false }, NOW)), [0, 1, 2]);

        let charged = Packet::Effects(2, vec![(5, Effect::Done(Step::Charge))]);
        assert_eq!(caller.reply(&charged, NOW), None);
        assert_eq!(caller.reply(&charged, NOW), None, "a duplicate");
        assert_eq!(nodes(caller.timeout(NOW + ATTEMPT)), [0, 2]);

        assert_eq!(caller.reply(&Packet::Effects(3, Vec::new()), NOW), None);
        let end = caller.reply(&Packet::Effects(1, vec![(2, Effect::Done(Step::Reserve))]), NOW);
        let effects = vec![Effect::Done(Step::Reserve), Effect::Done(Step::Charge)];
        assert_eq!(end, Some(Next::Done(Outcome::Ok(SagaAnswer::Effects(effects)))));
    }

    #[test]
    fn an_order_goes_only_to_the_node_that_opened_its_saga() {
        let mut caller = Caller::new(0, 3).with_route(Route::new(vec![2, 1, 0]));
        assert_eq!(nodes(caller.begin(&SagaOperation::Place { order: 0, refused: None, item: None }, NOW)), [2]);
        assert_eq!(nodes(caller.timeout(NOW + ATTEMPT)), [1]);

        let late = Packet::Opened(1, Some(SagaId { orchestrator: 2, epoch: 1, number: 1 }));
        assert_eq!(caller.reply(&late, NOW + ATTEMPT).map(nodes), Some(vec![2]));
        assert_eq!(nodes(caller.timeout(NOW + 2 * ATTEMPT)), [2]);
    }
}
