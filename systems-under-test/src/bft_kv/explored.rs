//! The store as pure steps, for `shakedown explore`. No node lies, but one may lose its disk.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::parts::explored::{address, client, cluster, pairs, time};
use crate::parts::store::explored::{Client, store_clients};
use crate::pbft::{Digest, Output, PbftEvent, Replica, Sequence, Size};
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages, Party};

use super::client::EqualAnswers;
use super::message::{ClientRequest, Packet};
use super::node::recovered;
use super::store::{Done, Store, StoreEvent};
use super::{BftKv, client_options};

/// A node.
#[derive(Clone, Hash)]
pub struct Node {
    me: u8,
    nodes: u8,
    replica: Replica<Store>,
    /// The batches that any of its processes has executed.
    executed: BTreeSet<(Sequence, Digest)>,
}

impl Node {
    fn carry_out(&mut self, out: Vec<Output<ClientRequest>>, sent: &mut Messages<Packet>) {
        for output in out {
            match output {
                Output::Send(to, message) => sent.push((Party::Node(to), Packet::Node(message))),
                Output::Broadcast(message) => {
                    let peers = (0..self.nodes).filter(|peer| *peer != self.me);
                    sent.extend(peers.map(|peer| (Party::Node(peer), Packet::Node(message.clone()))));
                }
                Output::Tell(PbftEvent::Executed(sequence, _, batch)) => _ = self.executed.insert((sequence, batch)),
                Output::Tell(_) | Output::Write(_) | Output::Compact => {}
            }
        }
        for event in self.replica.service().take_events() {
            if let StoreEvent::Executed(Done { reply: Some((to, reply)), .. }) = event {
                sent.push((client(&to), Packet::Reply(reply)));
            }
        }
    }
}

impl Explored for BftKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client<EqualAnswers>;
    type Message = Packet;

    store_clients!();

    fn begin(&self, begin: Begin, disk: Option<&Node>, sent: &mut Messages<Packet>) -> Node {
        let (records, executed) = disk.map(|node| (node.replica.records(), node.executed.clone())).unwrap_or_default();
        let replica = recovered(begin.node, &cluster(begin.nodes), self.bug, records);
        let mut node = Node { me: begin.node, nodes: begin.nodes, replica, executed };
        node.carry_out(Vec::new(), sent);
        node
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        let (replica, now, mut out) = (&mut node.replica, clocks.monotonic, Vec::new());
        match input {
            Input::Message(Party::Node(from), Packet::Node(message)) => {
                replica.handle(from, message.clone(), now, &mut out)
            }
            Input::Message(from, Packet::Request(request)) => {
                let from = address(from);
                let request = ClientRequest { host: from.host.to_string(), port: from.port, request: request.clone() };
                replica.request(request, now, &mut out);
            }
            Input::Message(from, Packet::Query(request)) if replica.is_current() => {
                let view = replica.view();
                sent.extend(replica.service().query(request, view).map(|reply| (from, Packet::QueryReply(reply))));
            }
            Input::Message(..) => {}
            Input::Timer => replica.tick(now, &mut out),
        }
        replica.propose(time(clocks), &mut out);
        node.carry_out(out, sent);
    }

    fn deadline(&self, node: &Node) -> Duration {
        node.replica.deadline()
    }

    fn client(&self, client: u8, nodes: u8) -> Client<EqualAnswers> {
        let answers = EqualAnswers::new(Size(nodes), self.reads, self.bug);
        Client::new(client, (client % nodes, nodes), client_options(), answers)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// No two nodes execute different batches with the same number.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        pairs(nodes).find_map(|[(one, mine), (other, theirs)]| {
            let differs = |(sequence, batch): &&(Sequence, Digest)| {
                theirs.executed.iter().any(|other| other.0 == *sequence && other.1 != *batch)
            };
            let (sequence, _) = mine.executed.iter().find(differs)?;
            Some(format!("n{one} and n{other} executed different batches with number {sequence}"))
        })
    }
}
