//! The client: finds the holder of the lock and sends it operations on the resource.

use std::time::Duration;

use shakedown_workloads::set::SetOperation;
use shakedown_workloads::{Invoke, Outcome, Set};

use crate::clients::asker::Asker;
use crate::clients::route::Route;
use crate::runtime::process::NodeId;
use crate::runtime::tuning::Retries;
use crate::system;

use super::PORT;
use super::call::{Caller, Step};
use super::layout::Layout;

/// The time after which another node is asked.
pub(crate) const ATTEMPT: Duration = Duration::from_millis(80);
/// The time limit of an operation.
pub(crate) const PATIENCE: Duration = Duration::from_millis(1_000);

/// A client of the holders.
pub struct LockClient {
    context: system::Client,
    asker: Asker,
    caller: Caller,
}

impl LockClient {
    /// Creates a client that has not contacted any node yet.
    pub fn new(context: system::Client) -> LockClient {
        let (layout, nodes) = (Layout::new(&context.cluster), context.cluster.len());
        let route = Route::from_client(&context).among(|node| layout.competes(node));
        let node = route.nearest().unwrap_or((context.number as usize % nodes) as NodeId);
        LockClient { asker: Asker::new(&context, PORT), caller: Caller::new(node, nodes as NodeId, route), context }
    }
}

impl Invoke<Set> for LockClient {
    async fn invoke(&mut self, operation: &SetOperation) -> Outcome<Vec<i64>> {
        self.caller.retries = Retries::current(self.context.terms());

        let timeout = self.caller.retries.timeout(ATTEMPT);
        let (caller, clock) = (&mut self.caller, &self.context.clock);
        let mut step = caller.begin(operation, clock.monotonic());
        loop {
            step = match step {
                Step::Send(node, packet) => {
                    let accept = |packet| caller.reply(packet, clock.monotonic());
                    let answered = self.asker.ask(node.into(), &packet, timeout, accept).await;
                    answered.unwrap_or_else(|| caller.timeout(clock.monotonic()))
                }
                Step::Pause(pause) => {
                    clock.sleep(pause).await;
                    caller.attempt(clock.monotonic())
                }
                Step::Done(outcome) => return outcome,
            };
        }
    }

    async fn invoke_at(&mut self, node: &str, operation: &SetOperation) -> Outcome<Vec<i64>> {
        let named = self.context.cluster.iter().position(|name| **name == *node);
        self.caller.node = named.map_or(self.caller.node, |named| named as NodeId);
        Invoke::<Set>::invoke(self, operation).await
    }
}
