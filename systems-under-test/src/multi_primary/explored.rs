//! The store as pure steps, for `shakedown explore`. Between two steps, the disk holds a checkpoint of the memory.

use std::time::Duration;

use shakedown_workloads::{Registers, RegistersOperation};

use crate::parts::cells::call::Caller;
use crate::parts::cells::explored::Client;
use crate::parts::explored::{address, client, pairs, time, unique_value};
use crate::system::explored::{Begin, Clocks, Ended, Explored, Input, Messages, Party};

use super::asynchronous::Asynchronous;
use super::certifying::Certifying;
use super::message::Packet;
use super::primary::{Output, Primary, Start};
use super::{MultiPrimary, Policy};

/// A node.
#[derive(Clone, Hash)]
pub enum Node {
    /// In the modes that replicate after the acknowledgement.
    Asynchronous(Box<Asynchronous>),
    /// In the mode `certify`.
    Certifying(Box<Certifying>),
}

fn begin_primary<P: Primary>(start: Start, disk: Option<&P>, clocks: Clocks, sent: &mut Messages<Packet>) -> Box<P> {
    let mut primary = P::new(start, disk.map(P::checkpoint).unwrap_or_default(), time(clocks), &mut Vec::new());
    step_primary(&mut primary, Input::Timer, clocks, sent);
    Box::new(primary)
}

/// Handles an input like the driver, but with a disk that syncs instantly.
fn step_primary<P: Primary>(primary: &mut P, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
    let (time, mut out) = (time(clocks), Vec::new());
    match input {
        Input::Message(Party::Node(from), Packet::Node(message)) => {
            primary.receive(from, message.clone(), time, &mut out)
        }
        Input::Message(from, Packet::Request(request)) => {
            primary.request(address(from), request.clone(), time, &mut out)
        }
        Input::Message(..) | Input::Timer => {}
    }
    loop {
        primary.settle(time, &mut out);
        if out.is_empty() {
            return;
        }
        let mut wrote = false;
        for output in out.drain(..) {
            match output {
                Output::Write(_) => wrote = true,
                Output::Send(to, message) => sent.push((Party::Node(to), Packet::Node(message))),
                Output::Reply(to, reply) => sent.push((client(&to), Packet::Reply(reply))),
                Output::Tell(_) => {}
            }
        }
        if wrote {
            primary.synced(&mut out);
        }
    }
}

impl Explored for MultiPrimary {
    type Workload = Registers;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    fn workload(&self) -> Registers {
        // The levels of causal consistency need each value to be written once, which deletes break.
        if self.policy == Policy::Causal { Registers::default() } else { Registers::with_deletes() }
    }

    fn operations(&self, client: u8, done: u8) -> Vec<RegistersOperation> {
        let delete = (self.policy != Policy::Causal).then_some(RegistersOperation::Delete { key: 0 });
        let write = RegistersOperation::Write { key: 0, value: unique_value(client, done) };
        [write].into_iter().chain(delete).chain([RegistersOperation::Read { key: 0 }]).collect()
    }

    fn begin(&self, begin: Begin, disk: Option<&Node>, sent: &mut Messages<Packet>) -> Node {
        let Begin { node: me, nodes, start: process, seed, clocks } = begin;
        let start = Start { me, nodes, process, policy: self.policy, bug: self.bug, seed };
        match (disk, self.policy) {
            (Some(Node::Asynchronous(earlier)), _) => {
                Node::Asynchronous(begin_primary(start, Some(&**earlier), clocks, sent))
            }
            (Some(Node::Certifying(earlier)), _) => {
                Node::Certifying(begin_primary(start, Some(&**earlier), clocks, sent))
            }
            (None, Policy::Certify) => Node::Certifying(begin_primary(start, None, clocks, sent)),
            (None, _) => Node::Asynchronous(begin_primary(start, None, clocks, sent)),
        }
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        match node {
            Node::Asynchronous(primary) => step_primary(&mut **primary, input, clocks, sent),
            Node::Certifying(primary) => step_primary(&mut **primary, input, clocks, sent),
        }
    }

    fn deadline(&self, node: &Node) -> Duration {
        match node {
            Node::Asynchronous(primary) => primary.deadline(),
            Node::Certifying(primary) => primary.deadline(),
        }
    }

    fn client(&self, client: u8, nodes: u8) -> Client {
        let options = self.client_options();
        let choices = if options.stays_home { 1 } else { nodes };
        Client::new(Caller::new((client.into(), 0), client % nodes, choices, options.holds))
    }

    fn invoke(
        &self,
        client: &mut Client,
        operation: &RegistersOperation,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        client.invoke(operation, clocks, sent)
    }

    fn answer(
        &self,
        client: &mut Client,
        input: Input<'_, Packet>,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        client.answer(input, clocks, sent)
    }

    fn patience(&self, client: &Client) -> Duration {
        client.due()
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// Nodes that have applied the same writes hold the same data.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let of = |node: &&Node| match node {
            Node::Asynchronous(primary) => primary.digests(),
            Node::Certifying(primary) => primary.digests(),
        };
        let digests: Vec<(u64, u64)> = nodes.iter().map(of).collect();
        let [(one, _), (other, _)] =
            pairs(&digests).find(|[(_, mine), (_, theirs)]| mine.0 == theirs.0 && mine.1 != theirs.1)?;
        Some(format!("n{one} and n{other} have applied the same writes, but hold different data"))
    }
}
