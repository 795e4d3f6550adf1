//! The store as pure steps, for `shakedown explore`.

use std::time::Duration;

use shakedown_workloads::{Registers, RegistersOperation};

use crate::runtime::Protocol;
use crate::runtime::stepped::explored::{pairs, unique_value};
use crate::runtime::stepped::{Stepped, stepped_clients};
use crate::stores::cells::call::Caller;
use crate::stores::cells::explored::Client;
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages};

use super::asynchronous::Asynchronous;
use super::certifying::Certifying;
use super::message::Packet;
use super::node::PrimaryNode;
use super::{MultiPrimary, Policy};

/// A node with its disk.
#[derive(Clone, Hash)]
pub struct Node(Role);

#[derive(Clone, Hash)]
enum Role {
    Asynchronous(Box<Stepped<PrimaryNode<Asynchronous>>>),
    Certifying(Box<Stepped<PrimaryNode<Certifying>>>),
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

    fn begin(&self, begin: Begin, earlier: Option<&Node>, sent: &mut Messages<Packet>) -> Node {
        let config = (self.policy, self.bug);
        if self.policy == Policy::Certify {
            let earlier = if let Some(Node(Role::Certifying(node))) = earlier { Some(&**node) } else { None };
            Node(Role::Certifying(Box::new(Stepped::begin(config, begin, earlier, sent))))
        } else {
            let earlier = if let Some(Node(Role::Asynchronous(node))) = earlier { Some(&**node) } else { None };
            Node(Role::Asynchronous(Box::new(Stepped::begin(config, begin, earlier, sent))))
        }
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        match &mut node.0 {
            Role::Asynchronous(node) => node.step(input, clocks, sent),
            Role::Certifying(node) => node.step(input, clocks, sent),
        }
    }

    fn deadline(&self, node: &Node) -> Duration {
        match &node.0 {
            Role::Asynchronous(node) => node.protocol.deadline(),
            Role::Certifying(node) => node.protocol.deadline(),
        }
    }

    fn client(&self, client: u8, nodes: u8) -> Client {
        let options = self.client_options();
        let choices = if options.stays_home { 1 } else { nodes };
        Client::new(Caller::new((client.into(), 0), client % nodes, choices, options.holds))
    }

    stepped_clients!();

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// Nodes that have applied the same writes hold the same data.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let of = |node: &&Node| match &node.0 {
            Role::Asynchronous(node) => node.protocol.primary.digests(),
            Role::Certifying(node) => node.protocol.primary.digests(),
        };
        let digests: Vec<(u64, u64)> = nodes.iter().map(of).collect();
        let [(one, _), (other, _)] =
            pairs(&digests).find(|[(_, mine), (_, theirs)]| mine.0 == theirs.0 && mine.1 != theirs.1)?;
        Some(format!("n{one} and n{other} have applied the same writes, but hold different data"))
    }
}
