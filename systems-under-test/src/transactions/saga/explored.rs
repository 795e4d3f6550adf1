//! The saga system as pure steps, for `shakedown explore`. The first attempt of each compensation fails.

use std::time::Duration;

use shakedown_workloads::Saga;
use shakedown_workloads::saga::{Effect, SagaOperation, Step};

use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::system::explored::{Clocks, Ended, Explored, Input, Messages, Party};

use super::Sagas;
use super::call::{Caller, Next};
use super::message::{NodeId, Packet, Progress, Record};
use super::node::{Config, Failing, OrderNode, number_of_host};

/// A node with its disk.
#[derive(Clone, Hash)]
pub struct SagaNode {
    stepped: Stepped<OrderNode>,
}

fn carry_out(next: Next, sent: &mut Messages<Packet>) -> Option<Ended<Saga>> {
    match next {
        Next::Send(requests) => {
            sent.extend(requests.into_iter().map(|(node, packet)| (Party::Node(node), packet)));
            None
        }
        Next::Done(outcome) => Some(outcome),
    }
}

impl Explored for Sagas {
    type Workload = Saga;
    type Node = SagaNode;
    type Client = Caller;
    type Message = Packet;

    fn workload(&self) -> Saga {
        Saga::default()
    }

    fn operations(&self, client: u8, done: u8) -> Vec<SagaOperation> {
        let order = u32::from(client) * 10 + u32::from(done);
        let place = |refused| SagaOperation::Place { order, refused, item: None };
        vec![place(None), place(Some(Step::Ship)), SagaOperation::Look { order: 0, last: false }]
    }

    stepped_nodes!(|system, begin| Config {
        course: system.course,
        bug: system.bug,
        epoch: begin.start,
        failing: Failing::FirstAttempts
    });

    fn client(&self, _: u8, nodes: u8) -> Caller {
        Caller::new(0, nodes)
    }

    fn invoke(
        &self,
        client: &mut Caller,
        operation: &SagaOperation,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Saga>> {
        carry_out(client.begin(operation, clocks.monotonic), sent)
    }

    fn answer(
        &self,
        client: &mut Caller,
        input: Input<'_, Packet>,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Saga>> {
        let next = match input {
            Input::Message(_, reply) => client.reply(reply, clocks.monotonic)?,
            Input::Timer => client.timeout(clocks.monotonic),
        };
        carry_out(next, sent)
    }

    fn patience(&self, client: &Caller) -> Duration {
        client.due()
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.into()
    }

    /// An order that has ended is done at all steps, or at none.
    fn broken(&self, nodes: &[&SagaNode]) -> Option<String> {
        let sagas = nodes.iter().flat_map(|node| node.stepped.protocol.orchestrator.records());
        let ended = sagas.filter_map(|record| match record {
            Record::Saga(_, order, Progress::Ended(completed)) => Some((order, completed)),
            _ => None,
        });
        ended.flat_map(|(order, completed)| Step::ALL.map(|step| (order, completed, step))).find_map(
            |(order, completed, step)| {
                let host = nodes[usize::from(number_of_host(nodes.len() as NodeId, order, step))];
                let is_done =
                    matches!(host.stepped.protocol.shard.effects(order, step).last(), Some((_, Effect::Done(_))));
                let (end, state) = if completed { ("done", "is not") } else { ("compensated", "still is") };
                (is_done != completed)
                    .then(|| format!("order {order} has ended as {end}, but its step {step:?} {state} done"))
            },
        )
    }
}
