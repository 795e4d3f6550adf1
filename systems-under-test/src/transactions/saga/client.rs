//! A client that places orders and reads their effects.

use shakedown_workloads::saga::{SagaAnswer, SagaOperation};
use shakedown_workloads::{Invoke, Outcome, Saga};

use crate::clients::asker::Asker;
use crate::runtime::tuning::Retries;
use crate::system;

use super::PORT;
pub use super::call::{ATTEMPT, PATIENCE};
use super::call::{Caller, Next};

/// A client of the saga system.
pub struct SagaClient {
    context: system::Client,
    asker: Asker,
    caller: Caller,
}

impl SagaClient {
    /// Creates a client that hasn't contacted any node yet.
    pub fn new(context: system::Client) -> SagaClient {
        let caller = Caller::new(context.session, context.cluster.len() as u8);
        SagaClient { asker: Asker::new(&context, PORT), context, caller }
    }
}

impl Invoke<Saga> for SagaClient {
    async fn invoke(&mut self, operation: &SagaOperation) -> Outcome<SagaAnswer> {
        self.caller.retries = Retries::current(self.context.terms());

        let clock = &self.context.clock;
        let mut next = self.caller.begin(operation, clock.monotonic());
        loop {
            let (node, packet) = match next {
                Next::Send(node, packet) => (node, packet),
                Next::Done(outcome) => return outcome,
            };
            let caller = &mut self.caller;
            let patience = caller.due().saturating_sub(clock.monotonic());
            let accept = |reply| caller.reply(&reply, clock.monotonic());
            let answer = self.asker.ask(usize::from(node), &packet, patience, accept).await;
            next = answer.unwrap_or_else(|| self.caller.timeout(clock.monotonic()));
        }
    }
}
