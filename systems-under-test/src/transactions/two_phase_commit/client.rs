//! The driver that connects a [`Caller`] to the network.

use shakedown_workloads::txn::Program;
use shakedown_workloads::{Invoke, Outcome, Workload};

use crate::clients::asker::Asker;
use crate::clients::route::Route;
use crate::runtime::tuning::Retries;
use crate::system;

use super::PORT;
pub(crate) use super::call::ATTEMPT;
use super::call::{Caller, Step};
use super::message::{NodeId, Packet, Request};

/// A client of the store.
pub struct TwoPhaseCommitClient {
    context: system::Client,
    asker: Asker,
    caller: Caller,
}

impl TwoPhaseCommitClient {
    /// Creates a client that hasn't contacted any node yet.
    pub fn new(context: system::Client) -> TwoPhaseCommitClient {
        let nodes = context.cluster.len();
        // The upper half holds the session, which sets this client apart from those that it replaces. The lower half
        // counts from 1, because 0 stands for no client.
        let number = u64::from(context.session) << 32 | (u64::from(context.number) + 1);
        let first_coordinator = (context.number as usize % nodes) as NodeId;

        let caller = Caller::new(number, nodes as NodeId, first_coordinator).with_route(Route::from_client(&context));
        TwoPhaseCommitClient { asker: Asker::new(&context, PORT), context, caller }
    }

    /// Runs a program as one transaction.
    async fn run<P: Program>(&mut self, program: &P) -> Outcome<P::Answer> {
        self.caller.retries = Retries::current(self.context.terms());

        let clock = self.context.clock.clone();
        let mut step = self.caller.begin(program, clock.monotonic(), clock.now());
        loop {
            step = match step {
                Step::Send(node, request) => self.ask(program, node, request).await,
                Step::Pause(time) => {
                    clock.sleep(time).await;
                    self.time_out(program)
                }
                Step::Done(outcome) => return outcome,
            };
        }
    }

    /// Sends a request, and returns the action that follows from its reply or from its timeout.
    async fn ask<P: Program>(&mut self, program: &P, node: NodeId, request: Request) -> Step<P::Answer> {
        let timeout = self.caller.retries.timeout(ATTEMPT);
        let request = Packet::Request(request);
        let answer = self.asker.ask(usize::from(node), &request, timeout, |packet| {
            let Packet::Reply(reply) = packet else { return None };
            self.caller.reply(program, reply, self.context.clock.monotonic())
        });
        let Some(step) = answer.await else { return self.time_out(program) };

        let node = &*self.context.cluster[usize::from(node)];
        tracing::info!(event = "answered", node, role = "coordinator");
        step
    }

    /// Tells the caller that its wait has ended, and returns its next action.
    fn time_out<P: Program>(&mut self, program: &P) -> Step<P::Answer> {
        self.caller.timeout(program, self.context.clock.monotonic(), self.context.chance.next_u64())
    }
}

/// Supports every workload whose operations are transactions.
impl<W> Invoke<W> for TwoPhaseCommitClient
where
    W: Workload,
    W::Operation: Program<Answer = W::Value>,
{
    async fn invoke(&mut self, operation: &W::Operation) -> Outcome<W::Value> {
        self.run(operation).await
    }

    async fn invoke_at(&mut self, node: &str, operation: &W::Operation) -> Outcome<W::Value> {
        if let Some(node) = self.context.cluster.iter().position(|known| **known == *node) {
            self.caller.ask_at(node as NodeId);
        }
        self.run(operation).await
    }
}
