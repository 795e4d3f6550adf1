//! The store as pure steps, for `shakedown explore`.

use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::parts::explored::{address, client, time};
use crate::parts::store::client::TrustsEachNode;
use crate::parts::store::explored::store_clients;
use crate::parts::store::storage::Found;
use crate::raft::{self, HardState, Index, Term};
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages, Party};

use super::RaftKv;
use super::message::{Ask, Packet};
use super::server::{Output, Server};
use super::startup::{Process, Startup};

pub use crate::parts::store::explored::Client;

/// A node with its hard state as on disk. The log and the snapshot on disk equal those in memory between two steps.
#[derive(Clone, Hash)]
pub struct Node {
    server: Server,
    state: Option<HardState>,
}

impl RaftKv {
    /// Carries out the server's outputs like the driver, but with a disk that syncs instantly.
    fn carry_out(&self, node: &mut Node, mut out: Vec<Output>, clocks: Clocks, sent: &mut Messages<Packet>) {
        node.server.settle(time(clocks), &mut out);
        while !out.is_empty() {
            let mut wrote = false;
            for output in std::mem::take(&mut out) {
                match output {
                    Output::Raft(raft::Output::WriteState(state)) => node.state = Some(state),
                    Output::Raft(raft::Output::Send(to, message)) => {
                        sent.push((Party::Node(to), Packet::Node(message)))
                    }
                    Output::Reply(to, reply) => sent.push((client(&to), Packet::Reply(reply))),
                    Output::Raft(raft::Output::Tell(..)) | Output::Tell(_) => {}
                    // All nodes run version 1.
                    Output::AskToAgree(_) | Output::Agree(_) | Output::RequireAgreement(_) | Output::Exit(_) => {}
                    Output::Raft(_) => wrote = true,
                }
            }
            if wrote {
                let end = node.server.raft().log().last_index();
                node.server.synced(end, time(clocks), &mut out);
            }
        }
    }
}

impl Explored for RaftKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    fn begin(&self, begin: Begin, disk: Option<&Node>, sent: &mut Messages<Packet>) -> Node {
        let Begin { node: me, nodes, start, mut seed, clocks } = begin;
        let found = disk.map_or_else(Found::default, |disk| Found {
            state: disk.state,
            snapshot: disk.server.raft().snapshot().cloned(),
            log: disk.server.raft().log().clone(),
            ..Found::default()
        });
        let process = Process { me, nodes, is_replacement: disk.is_none() && start > 1 };
        let chance = || {
            seed += 1;
            seed
        };
        let Startup { start, is_new, .. } =
            Startup::new(found, process, self.settings, self.bug, chance).numbered(start);
        let state = disk.and_then(|disk| disk.state).or(is_new.then(HardState::default));
        let mut out = Vec::new();
        let server = Server::new(start, self.settings, self.bug, time(clocks), &mut out).with_added_bug(self.added_bug);
        let mut node = Node { server, state };
        self.carry_out(&mut node, out, clocks, sent);
        node
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        let (mut out, time) = (Vec::new(), time(clocks));
        match input {
            Input::Message(Party::Node(from), Packet::Node(message)) => {
                node.server.message(from, message.clone(), time, &mut out);
            }
            Input::Message(from, Packet::Request(request)) => {
                node.server.request(address(from), request.clone(), time, &mut out);
            }
            Input::Message(_, Packet::Ask(number, ask)) => _ = node.server.operate(*number, ask, &mut out),
            Input::Message(..) => {}
            Input::Timer => node.server.tick(time, &mut out),
        }
        self.carry_out(node, out, clocks, sent);
    }

    fn deadline(&self, node: &Node) -> Duration {
        node.server.raft().deadline()
    }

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
        node.server.raft().commit()
    }

    /// Checks that a term has at most one leader (§5.2), that nodes agree on all entries that both consider committed,
    /// and that leaders have these entries (§5.4.3).
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let mut leaders: BTreeMap<Term, usize> = BTreeMap::new();
        for (at, node) in nodes.iter().enumerate() {
            let raft = node.server.raft();
            if raft.leads()
                && let Some(other) = leaders.insert(raft.term(), at)
            {
                return Some(format!("n{} and n{} both lead in term {}", other + 1, at + 1, raft.term()));
            }
        }
        for (at, one) in nodes.iter().enumerate() {
            for (offset, other) in nodes[at + 1..].iter().enumerate() {
                let (one, other) = (one.server.raft(), other.server.raft());
                let both: Index = one.commit().min(other.commit());
                let (mine, theirs) = (one.log().chain_at(both), other.log().chain_at(both));
                if mine.is_some() && theirs.is_some() && mine != theirs {
                    let (one, other) = (at + 1, at + offset + 2);
                    return Some(format!("n{one} and n{other} have committed different entries up to {both}"));
                }
            }
        }
        leaders.into_values().find_map(|leader| incomplete_log(nodes, leader))
    }
}

/// Describes a leader whose log ends before an entry that was committed in its term or earlier.
fn incomplete_log(nodes: &[&Node], leader: usize) -> Option<String> {
    let raft = nodes[leader].server.raft();
    let end = raft.log().last_index();

    let not_newer = nodes.iter().map(|node| node.server.raft()).filter(|other| other.term() <= raft.term());
    let committed = not_newer.map(raft::Raft::commit).max()?;

    (end < committed).then(|| {
        format!("n{} leads with a log that ends at index {end}, although index {committed} was committed", leader + 1)
    })
}
