//! A client: asks one node at a time, and passes on what it has learned from others.

use std::time::Duration;

use shakedown_workloads::{Invoke, Outcome, Registers, RegistersOperation};

use crate::clients::asker::Asker;
use crate::clients::route::Route;
use crate::runtime::process::NodeId;
use crate::runtime::tuning::Retries;
use crate::system;

use super::PORT;
use super::message::{Answer, Packet};
use super::store::Known;

/// The time limit of an operation. The next one goes to another node.
pub(crate) const PATIENCE: Duration = Duration::from_millis(200);

/// The number of operations after which a client moves to another node, on average. A write there can depend on one
/// that the node has not received. A client with a route stays at its near node.
const STAY: u64 = 8;

/// A client of the store.
pub struct Client {
    context: system::Client,
    asker: Asker,
    route: Route,
    node: usize,
    /// The number of the last request.
    number: u64,
    known: Known,
}

impl Client {
    /// Creates a client that knows nothing.
    pub fn new(context: system::Client) -> Client {
        let route = Route::from_client(&context);
        let node = route.nearest().map_or(context.number as usize % context.cluster.len(), usize::from);
        Client { asker: Asker::new(&context, PORT), context, route, node, number: 0, known: Known::default() }
    }

    async fn perform(&mut self, operation: &RegistersOperation) -> Outcome<Option<i64>> {
        let (key, value) = match *operation {
            RegistersOperation::Read { key } => (key, None),
            RegistersOperation::Write { key, value } => (key, Some(value)),
            RegistersOperation::Delete { .. } => return Outcome::Fail("nothing can be deleted".to_owned()),
        };
        self.number += 1;
        let number = self.number;
        let accept = |packet| match packet {
            Packet::Reply(of, answer, known) if of == number => Some((answer, known)),
            _ => None,
        };
        let request = Packet::Request(number, key, value, self.known.clone());
        match self
            .asker
            .ask(self.node, &request, Retries::current(self.context.terms()).timeout(PATIENCE), accept)
            .await
        {
            Some((Answer::Value(value), known)) => {
                tracing::info!(event = "answered", node = &*self.context.cluster[self.node]);
                self.known.include(&known);
                Outcome::Ok(value)
            }
            // The network may duplicate the request, and the node may accept the copy once its clock has caught up.
            Some((Answer::Refused, _)) => Outcome::Info("the clock of the node is too far behind".to_owned()),
            None => {
                let next = (self.node + 1) % self.context.cluster.len();
                self.node = self.route.after(self.node as NodeId).map_or(next, usize::from);
                match value {
                    Some(_) => Outcome::Info("no answer".to_owned()),
                    None => Outcome::Fail("no answer".to_owned()),
                }
            }
        }
    }
}

impl Invoke<Registers> for Client {
    async fn invoke(&mut self, operation: &RegistersOperation) -> Outcome<Option<i64>> {
        let chance = &self.context.chance;
        if self.route.is_empty() && chance.next_u64().is_multiple_of(STAY) {
            self.node = (chance.next_u64() % self.context.cluster.len() as u64) as usize;
        }

        // Only clients with a policy retry. A write without an answer has the outcome `info`, and is not repeated.
        let until = self.context.clock.monotonic() + Retries::current(self.context.terms()).patience(Duration::ZERO);
        let is_read = matches!(operation, RegistersOperation::Read { .. });
        loop {
            match self.perform(operation).await {
                Outcome::Fail(_) if is_read && self.context.clock.monotonic() < until => {}
                outcome => return outcome,
            }
        }
    }

    async fn invoke_at(&mut self, node: &str, operation: &RegistersOperation) -> Outcome<Option<i64>> {
        self.node = self.context.cluster.iter().position(|name| **name == *node).unwrap_or(self.node);
        self.perform(operation).await
    }
}
