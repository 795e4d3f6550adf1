//! A client that places orders and reads their effects.

use shakedown_workloads::saga::{ORDER_ACCEPTED, SagaAnswer, SagaOperation};
use shakedown_workloads::{Invoke, Outcome, Saga};

use crate::clients::asker::Asker;
use crate::clients::route::Route;
use crate::runtime::tuning::Retries;
use crate::system;

use super::PORT;
pub(crate) use super::call::PATIENCE;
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
        let caller = Caller::new(context.session, context.cluster.len() as u8).with_route(Route::from_client(&context));
        SagaClient { asker: Asker::new(&context, PORT), context, caller }
    }
}

impl Invoke<Saga> for SagaClient {
    async fn invoke(&mut self, operation: &SagaOperation) -> Outcome<SagaAnswer> {
        self.caller.retries = Retries::current(self.context.terms());

        let clock = &self.context.clock;
        let mut next = self.caller.begin(operation, clock.monotonic());
        loop {
            let requests = match next {
                Next::Send(requests) => requests,
                Next::Done(outcome) => return outcome,
            };
            let requests = Vec::from_iter(requests.iter().map(|(node, packet)| (usize::from(*node), packet)));

            let caller = &mut self.caller;
            let patience = caller.due().saturating_sub(clock.monotonic());
            let accept = |reply| {
                if let Some(order) = caller.accepted_order(&reply) {
                    tracing::info!(event = ORDER_ACCEPTED, order);
                }
                caller.reply(&reply, clock.monotonic())
            };
            let answer = self.asker.ask_all(&requests, patience, accept).await;
            next = answer.unwrap_or_else(|| self.caller.timeout(clock.monotonic()));
        }
    }
}
