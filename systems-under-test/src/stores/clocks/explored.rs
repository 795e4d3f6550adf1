//! The store as pure steps, for `shakedown explore`. A client stays at its node.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use shakedown_workloads::{Outcome, Registers, RegistersOperation};

use crate::runtime::stepped::explored::unique_value;
use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::system::explored::{self, Ended, Explored, Input, Messages, Party};

use super::Clocks;
use super::client::PATIENCE;
use super::message::{Answer, Packet};
use super::node::ClocksNode;
use super::stamp::Kind;
use super::store::{Cell, Known};

/// A node with its disk.
#[derive(Clone)]
pub struct Node {
    stepped: Stepped<ClocksNode>,
}

/// The disk also holds the writes that later ones have replaced.
impl Hash for Node {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.stepped, &self.stepped.disk).hash(hasher);
    }
}

/// A client with the time at which its current request ends.
#[derive(Clone, Hash)]
pub struct Client {
    node: u8,
    /// The number of the last request.
    number: u64,
    known: Known,
    due: Duration,
}

impl Explored for Clocks {
    type Workload = Registers;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    fn workload(&self) -> Registers {
        Registers::default()
    }

    fn operations(&self, client: u8, done: u8) -> Vec<RegistersOperation> {
        vec![
            RegistersOperation::Write { key: 0, value: unique_value(client, done) },
            RegistersOperation::Read { key: 0 },
        ]
    }

    stepped_nodes!(|system, _| (system.kind, system.bug));

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client { node: client % nodes, number: 0, known: Known::default(), due: Duration::MAX }
    }

    fn must_name_nodes(&self) -> bool {
        true
    }

    fn invoke(
        &self,
        client: &mut Client,
        operation: &RegistersOperation,
        clocks: explored::Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        let value = if let RegistersOperation::Write { value, .. } = *operation { Some(value) } else { None };
        (client.number, client.due) = (client.number + 1, clocks.monotonic + PATIENCE);
        sent.push((Party::Node(client.node), Packet::Request(client.number, 0, value, client.known.clone())));
        None
    }

    fn answer(
        &self,
        client: &mut Client,
        input: Input<'_, Packet>,
        _: explored::Clocks,
        _: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        match input {
            Input::Message(_, Packet::Reply(number, answer, known)) if *number == client.number => {
                let Answer::Value(value) = answer else { return Some(Outcome::Info("refused".to_owned())) };
                client.known.include(known);
                Some(Outcome::Ok(*value))
            }
            Input::Message(..) => None,
            Input::Timer => Some(Outcome::Info("no answer".to_owned())),
        }
    }

    fn patience(&self, client: &Client) -> Duration {
        client.due
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.into()
    }

    /// A write has a greater stamp than those that it knew, and with vector clocks than no others.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        let writes = || nodes.iter().flat_map(|node| node.stepped.disk.iter()).map(|(_, cell)| cell);
        let number = |cell: &Cell| cell.known.writes[cell.node];
        let name = |cell: &Cell| format!("write {} of n{}", number(cell), cell.node + 1);
        writes().flat_map(|one| writes().map(move |other| (one, other))).find_map(|(one, other)| {
            let knew = one != other && one.known.writes[other.node] >= number(other);
            match (knew, one.known.stamp.compare(&other.known.stamp) == Some(Ordering::Greater)) {
                (true, false) => Some(format!("{} knew {}, but has no greater stamp", name(one), name(other))),
                (false, true) if self.kind == Kind::Vector => {
                    Some(format!("{} did not know {}, but has a greater stamp", name(one), name(other)))
                }
                _ => None,
            }
        })
    }
}
