//! The client: finds the holder of the lock and sends it operations on the resource.

use std::time::Duration;

use shakedown_workloads::set::SetOperation;
use shakedown_workloads::{Invoke, Outcome, Set};

use crate::parts::asker::Asker;
use crate::parts::process::NodeId;
use crate::parts::route::Route;
use crate::system;

use super::PORT;
use super::layout::Layout;
use super::message::{Operation, Packet, Reply};

/// The time after which another node is asked.
pub const ATTEMPT: Duration = Duration::from_millis(80);
/// The time limit of an operation.
pub const PATIENCE: Duration = Duration::from_millis(1_000);
/// The pause before the next attempt when a node does not know the holder.
const PAUSE: Duration = Duration::from_millis(10);

/// A client of the holders.
pub struct LockClient {
    context: system::Client,
    asker: Asker,
    route: Route,
    /// The node to ask first.
    node: usize,
    /// The number of the last question.
    question: u64,
}

impl LockClient {
    /// Creates a client that has not contacted any node yet.
    pub fn new(context: system::Client) -> LockClient {
        let layout = Layout::of(&context.cluster);
        let route = Route::of(&context).among(|node| layout.competes(node));
        let node = route.nearest().map_or(context.number as usize % context.cluster.len(), usize::from);
        let asker = Asker::new(&context, PORT);
        LockClient { context, asker, route, node, question: 0 }
    }

    /// Tries nodes until the holder answers. Operations are idempotent, so retries are safe.
    async fn perform(&mut self, operation: Operation) -> Option<Reply> {
        let until = self.context.clock.monotonic() + PATIENCE;
        while self.context.clock.monotonic() < until {
            match self.ask(operation).await {
                Some(Reply::NotHolder(Some(holder))) if usize::from(holder) != self.node => {
                    self.node = usize::from(holder);
                }
                Some(Reply::NotHolder(_)) => {
                    self.switch_node();
                    self.context.clock.sleep(PAUSE).await;
                }
                None => self.switch_node(),
                answer => return answer,
            }
        }
        None
    }

    fn switch_node(&mut self) {
        let next = (self.node + 1) % self.context.cluster.len();
        self.node = self.route.after(self.node as NodeId).map_or(next, usize::from);
    }

    /// Asks one node.
    async fn ask(&mut self, operation: Operation) -> Option<Reply> {
        self.question += 1;
        let question = self.question;
        let accept =
            |packet| if let Packet::Reply(of, reply) = packet { (of == question).then_some(reply) } else { None };
        self.asker.ask(self.node, &Packet::Ask(question, operation), ATTEMPT, accept).await
    }
}

impl Invoke<Set> for LockClient {
    async fn invoke(&mut self, operation: &SetOperation) -> Outcome<Vec<i64>> {
        let operation = match *operation {
            SetOperation::Read => Operation::Read,
            SetOperation::Add { element } => Operation::Add(element),
        };
        match (self.perform(operation).await, operation) {
            (Some(Reply::Content(elements)), _) => Outcome::Ok(elements),
            (Some(_), _) => Outcome::Ok(Vec::new()),
            (None, Operation::Read) => Outcome::Fail("no holder answered".to_owned()),
            (None, Operation::Add(_)) => Outcome::Info("no holder answered".to_owned()),
        }
    }

    async fn invoke_at(&mut self, node: &str, operation: &SetOperation) -> Outcome<Vec<i64>> {
        self.node = self.context.cluster.iter().position(|name| **name == *node).unwrap_or(self.node);
        Invoke::<Set>::invoke(self, operation).await
    }
}
