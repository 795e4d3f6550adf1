//! The store as pure steps, for `shakedown explore`. Nodes make a checkpoint after every entry, so that a few operations
//! reach snapshots.

use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::runtime::Protocol;
use crate::runtime::stepped::Stepped;
use crate::stores::store::client::TrustsEachNode;
use crate::stores::store::explored::{Client, store_clients};
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages};

use super::PrimaryReplica;
use super::message::Packet;
use super::node::{Config, DataNode, WitnessNode};
use super::replica::Replica;

/// A node with its disk.
#[derive(Clone, Hash)]
pub struct Node(Role);

#[derive(Clone, Hash)]
enum Role {
    Data(Box<Stepped<DataNode>>),
    Witness(Box<Stepped<WitnessNode>>),
}

impl Node {
    fn replica(&self) -> Option<&Replica> {
        if let Role::Data(node) = &self.0 { Some(&node.protocol.replica) } else { None }
    }
}

impl Explored for PrimaryReplica {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    fn begin(&self, begin: Begin, earlier: Option<&Node>, sent: &mut Messages<Packet>) -> Node {
        let config = Config { policy: self.policy, bug: self.bug, span: Some(1) };
        if begin.node == begin.nodes - 1 {
            let earlier = if let Some(Node(Role::Witness(node))) = earlier { Some(&**node) } else { None };
            Node(Role::Witness(Box::new(Stepped::begin(config, begin, earlier, sent))))
        } else {
            let earlier = if let Some(Node(Role::Data(node))) = earlier { Some(&**node) } else { None };
            Node(Role::Data(Box::new(Stepped::begin(config, begin, earlier, sent))))
        }
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        match &mut node.0 {
            Role::Data(node) => node.step(input, clocks, sent),
            Role::Witness(node) => node.step(input, clocks, sent),
        }
    }

    fn deadline(&self, node: &Node) -> Duration {
        match &node.0 {
            Role::Data(node) => node.protocol.deadline(),
            Role::Witness(node) => node.protocol.deadline(),
        }
    }

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client::new(client, (client % nodes % (nodes - 1), nodes - 1), self.client_options(), TrustsEachNode)
    }

    fn serves_clients(&self, node: u8, nodes: u8) -> bool {
        node < nodes - 1
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.into()
    }

    /// An epoch has one primary, and the copies that it counts exist.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let replicas = || (0..).zip(nodes.iter().filter_map(|node| node.replica()));
        replicas().find_map(|(one, primary)| {
            let (epoch, Some(leading)) = primary.role() else { return None };
            let mut others = replicas().filter(|(other, replica)| *other != one && replica.role().0 == epoch);
            others.find_map(|(other, replica)| {
                let held = leading.held_by(other);
                let end = replica.end();
                let [one, other] = [one, other].map(|index| index + 1);

                match replica.role().1 {
                    Some(_) => Some(format!("n{one} and n{other} both lead epoch {epoch}")),
                    None => (end < held).then(|| {
                        format!("n{one} counts n{other} as a copy of its log up to entry {held}, but that copy ends at {end}")
                    }),
                }
            })
        })
    }
}
