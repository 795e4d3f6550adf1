//! The store as pure steps, for `shakedown explore`. Between two steps, the disk holds the memory of Paxos.

use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::parts::explored::{address, client, pairs, time};
use crate::parts::store::client::TrustsEachNode;
use crate::parts::store::explored::{Client, store_clients};
use crate::paxos::{self, Memory, Start};
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages, Party};

use super::message::Packet;
use super::server::{Output, Server};
use super::{Bug, Candidates, PaxosKv, client_options};

/// Carries out the server's outputs like the driver, but with a disk that syncs instantly.
fn carry_out(server: &mut Server, mut out: Vec<Output>, clocks: Clocks, sent: &mut Messages<Packet>) {
    server.settle(time(clocks), &mut out);
    while !out.is_empty() {
        let mut wrote = false;
        for output in std::mem::take(&mut out) {
            match output {
                Output::Paxos(paxos::Output::Write(_)) => wrote = true,
                Output::Paxos(paxos::Output::Send(to, message)) => sent.push((Party::Node(to), Packet::Node(message))),
                Output::Reply(to, reply) => sent.push((client(&to), Packet::Reply(reply))),
                Output::Paxos(paxos::Output::Tell(_)) | Output::Tell(_) => {}
            }
        }
        if wrote {
            server.synced(time(clocks), &mut out);
        }
    }
}

impl Explored for PaxosKv {
    type Workload = Append;
    type Node = Server;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    fn begin(&self, begin: Begin, disk: Option<&Server>, sent: &mut Messages<Packet>) -> Server {
        let start = Start {
            me: begin.node,
            nodes: begin.nodes,
            memory: disk.map_or_else(|| Memory::new(begin.nodes), |earlier| earlier.paxos().memory().clone()),
            needs_connection: self.candidates == Candidates::QuorumConnected,
            bug: self.bug.and_then(Bug::in_paxos),
            seed: begin.seed,
        };
        let mut out = Vec::new();
        let mut server = Server::new(start, self.bug, time(begin.clocks), &mut out);
        carry_out(&mut server, out, begin.clocks, sent);
        server
    }

    fn step(&self, server: &mut Server, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        let (mut out, time) = (Vec::new(), time(clocks));
        match input {
            Input::Message(Party::Node(from), Packet::Node(message)) => {
                server.message(from, message.clone(), time, &mut out)
            }
            Input::Message(from, Packet::Request(request)) => {
                server.request(address(from), request.clone(), time, &mut out)
            }
            Input::Message(..) => {}
            Input::Timer => server.tick(time, &mut out),
        }
        carry_out(server, out, clocks, sent);
    }

    fn deadline(&self, server: &Server) -> Duration {
        server.paxos().deadline()
    }

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client::new(client, (client % nodes, nodes), client_options(), TrustsEachNode)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// Only a single value is chosen for each slot (Paxos Made Simple §2.1).
    fn broken(&self, nodes: &[&Server]) -> Option<String> {
        pairs(nodes).find_map(|[(one, mine), (other, theirs)]| {
            let (mine, theirs) = (mine.paxos().memory(), theirs.paxos().memory());
            let differs = |slot: &_| {
                mine.votes.get(slot).map(|vote| &vote.value) != theirs.votes.get(slot).map(|vote| &vote.value)
            };
            let slot = (mine.base.max(theirs.base) + 1..=mine.learned.min(theirs.learned)).find(differs)?;
            Some(format!("n{one} and n{other} have learned different values for slot {slot}"))
        })
    }
}
