//! The store as pure steps, for `shakedown explore`. Nodes make a checkpoint after every entry, so that a few operations
//! reach snapshots.

use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::parts::explored::{address, client, time};
use crate::parts::store::client::TrustsEachNode;
use crate::parts::store::explored::{Client, store_clients};
use crate::system::explored::{Begin, Clocks, Explored, Input, Messages, Party};

use super::PrimaryReplica;
use super::message::{Packet, Process};
use super::replica::{Output, Replica, Start};
use super::witness::{Grant, Witness};

/// A node.
#[derive(Clone, Hash)]
pub enum Node {
    /// A node with data, and the index of the witness.
    Data(Box<Replica>, u8),
    /// The last node.
    Witness(Witness),
}

impl Node {
    fn replica(&self) -> Option<&Replica> {
        if let Node::Data(replica, _) = self { Some(replica) } else { None }
    }
}

/// Handles an input like the driver, but with a disk that syncs instantly.
fn step_replica(
    replica: &mut Replica,
    witness: u8,
    input: Input<'_, Packet>,
    clocks: Clocks,
    sent: &mut Messages<Packet>,
) {
    let (now, mut out) = (clocks.monotonic, Vec::new());
    match input {
        Input::Message(Party::Node(from), packet) => replica.receive(from, packet.clone(), now, &mut out),
        Input::Message(from, Packet::Request(request)) => {
            replica.request(address(from), request.clone(), time(clocks), &mut out)
        }
        Input::Message(..) => {}
        Input::Timer => replica.tick(now, &mut out),
    }
    replica.settle(now, &mut out);
    while !out.is_empty() {
        for output in out.drain(..) {
            match output {
                Output::Send(to, packet) => sent.push((Party::Node(to), packet)),
                Output::Report => sent.push((Party::Node(witness), Packet::Report(replica.report(now)))),
                Output::Reply(to, reply) => sent.push((client(&to), Packet::Reply(reply))),
                _ => {}
            }
        }
        replica.synced(replica.end(), now, &mut out);
    }
}

impl Explored for PrimaryReplica {
    type Workload = Append;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    store_clients!();

    fn begin(&self, begin: Begin, disk: Option<&Node>, _: &mut Messages<Packet>) -> Node {
        let (witness, mode) = (begin.nodes - 1, (self.policy, self.bug));
        if begin.node == witness {
            let grant = if let Some(Node::Witness(earlier)) = disk { earlier.grant() } else { Grant::default() };
            return Node::Witness(Witness::new(grant, witness, mode, begin.clocks.monotonic));
        }
        let start = disk.and_then(Node::replica).map_or_else(Start::default, Replica::on_disk);
        let me = Process { node: begin.node, start: begin.start };
        Node::Data(Box::new(Replica::new(me, witness, mode, start).with_span(1)), witness)
    }

    fn step(&self, node: &mut Node, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        match (node, input) {
            (Node::Data(replica, witness), input) => step_replica(replica, *witness, input, clocks, sent),
            (Node::Witness(witness), Input::Message(Party::Node(from), Packet::Report(report))) => {
                let rulings = witness.report(from, *report, clocks.monotonic).into_iter();
                sent.extend(rulings.map(|(to, ruling)| (Party::Node(to), Packet::Ruling(ruling))));
            }
            (Node::Witness(_), _) => {}
        }
    }

    fn deadline(&self, node: &Node) -> Duration {
        node.replica().map_or(Duration::MAX, Replica::deadline)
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
                let (held, end, one, other) = (leading.held_by(other), replica.end(), one + 1, other + 1);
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
