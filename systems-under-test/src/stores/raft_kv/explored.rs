//! The store as pure steps, for `shakedown explore`.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::stores::store::client::TrustsEachNode;
use crate::stores::store::explored::store_clients;
use crate::system::explored::{Explored, Input, Messages};

use super::RaftKv;
use super::message::{Ask, Packet};
use super::node::{Config, RaftNode};

pub use crate::stores::store::explored::Client;

/// A node with its disk.
#[derive(Clone)]
pub struct Node {
    stepped: Stepped<RaftNode>,
}

/// The hash includes the hard state on the disk, because a planted defect can make it differ from that in memory.
impl Hash for Node {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.stepped, &self.stepped.disk.state).hash(hasher);
    }
}

impl Explored for RaftKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    stepped_nodes!(|system, _| Config { settings: system.settings, bug: system.bug });

    fn client(&self, client: u8, nodes: u8) -> Client {
        // The clients spread their first requests over the nodes.
        let home = client % nodes;
        Client::new(client, (home, nodes), self.settings.client_options(self.bug), TrustsEachNode)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    fn transfer_request(&self, to: u8) -> Option<Packet> {
        Some(Packet::Ask(0, Ask::Transfer(to)))
    }

    fn committed(&self, node: &Node) -> u64 {
        node.stepped.protocol.server.raft().commit()
    }
}
