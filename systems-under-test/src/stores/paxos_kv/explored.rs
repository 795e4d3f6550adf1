//! The store as pure steps, for `shakedown explore`.

use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::runtime::stepped::explored::pairs;
use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::stores::store::client::TrustsEachNode;
use crate::stores::store::explored::{Client, store_clients};
use crate::system::explored::{Explored, Input, Messages};

use super::message::Packet;
use super::node::PaxosNode;
use super::{PaxosKv, client_options};

/// A node with its disk.
#[derive(Clone, Hash)]
pub struct Node {
    stepped: Stepped<PaxosNode>,
}

impl Explored for PaxosKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    stepped_nodes!(|system, _| (system.candidates, system.bug));

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client::new(client, (client % nodes, nodes), client_options(), TrustsEachNode)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// Only a single value is chosen for each slot (Paxos Made Simple §2.1).
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        pairs(nodes).find_map(|[(one, mine), (other, theirs)]| {
            let [mine, theirs] = [mine, theirs].map(|node| node.stepped.protocol.server.paxos().memory());
            let differs = |slot: &_| {
                mine.votes.get(slot).map(|vote| &vote.value) != theirs.votes.get(slot).map(|vote| &vote.value)
            };
            let slot = (mine.base.max(theirs.base) + 1..=mine.learned.min(theirs.learned)).find(differs)?;
            Some(format!("n{one} and n{other} have learned different values for slot {slot}"))
        })
    }
}
