//! The store as pure steps, for `shakedown explore`.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::consensus::raft::{self, Term};
use crate::runtime::stepped::explored::pairs;
use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::stores::store::client::TrustsEachNode;
use crate::stores::store::explored::store_clients;
use crate::system::explored::{Explored, Input, Messages};

use super::RaftKv;
use super::message::{Ask, Command, Packet};
use super::node::{Config, RaftNode};

pub use crate::stores::store::explored::Client;

/// A node with its disk.
#[derive(Clone)]
pub struct Node {
    stepped: Stepped<RaftNode>,
}

/// With a planted defect, the hard state on the disk differs from that in memory.
impl Hash for Node {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.stepped, &self.stepped.disk.state).hash(hasher);
    }
}

impl Node {
    fn raft(&self) -> &raft::Raft<Command> {
        self.stepped.protocol.server.raft()
    }
}

impl Explored for RaftKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    stepped_nodes!(|system, _| Config { settings: system.settings, bug: system.bug, added_bug: system.added_bug });

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client::new(client, (client % nodes, nodes), self.settings.for_clients(self.bug), TrustsEachNode)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    fn transfer_request(&self, to: u8) -> Option<Packet> {
        Some(Packet::Ask(0, Ask::Transfer(to)))
    }

    fn committed(&self, node: &Node) -> u64 {
        node.raft().commit()
    }

    /// Checks that a term has at most one leader (§5.2), that nodes agree on all entries that both consider committed,
    /// and that leaders have these entries (§5.4.3).
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let mut leaders: BTreeMap<Term, usize> = BTreeMap::new();
        for (at, node) in nodes.iter().enumerate() {
            let raft = node.raft();
            if raft.leads()
                && let Some(other) = leaders.insert(raft.term(), at)
            {
                return Some(format!("n{} and n{} both lead in term {}", other + 1, at + 1, raft.term()));
            }
        }

        for [(one, mine), (other, theirs)] in pairs(nodes) {
            let both = mine.raft().commit().min(theirs.raft().commit());
            let [mine, theirs] = [mine, theirs].map(|node| node.raft().log().chain_at(both));
            if mine.is_some() && theirs.is_some() && mine != theirs {
                return Some(format!("n{one} and n{other} have committed different entries up to {both}"));
            }
        }

        leaders.into_values().find_map(|leader| incomplete_log(nodes, leader))
    }
}

/// Describes a leader whose log ends before an entry that was committed in its term or earlier.
fn incomplete_log(nodes: &[&Node], leader: usize) -> Option<String> {
    let raft = nodes[leader].raft();
    let end = raft.log().last_index();

    let not_newer = nodes.iter().map(|node| node.raft()).filter(|other| other.term() <= raft.term());
    let committed = not_newer.map(raft::Raft::commit).max()?;

    (end < committed).then(|| {
        format!("n{} leads with a log that ends at index {end}, although index {committed} was committed", leader + 1)
    })
}
