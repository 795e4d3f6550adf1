//! The messages between primaries, and the writes in them.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::consensus::raft::{self, Index, NodeId};
use crate::description::summary::FieldNames;
use crate::runtime::link::{Part, Parted};
use crate::stores::cells::cell::{Cell, Value};
use crate::stores::cells::client::CellPacket;
use crate::stores::cells::message::{Reply, Request};

/// The identifier of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteId {
    /// The primary that accepted it.
    pub node: NodeId,
    /// Its number among the writes of that primary, from 1.
    pub nth: u64,
}

/// A set of writes: for each node, the number of its writes that are in the set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VersionVector(Vec<u64>);

impl VersionVector {
    /// The empty set.
    pub fn new(nodes: NodeId) -> VersionVector {
        VersionVector(vec![0; usize::from(nodes)])
    }

    /// The number of a node's writes in the set.
    pub fn of(&self, node: NodeId) -> u64 {
        self.0.get(usize::from(node)).copied().unwrap_or(0)
    }

    /// Returns true if the set contains the write.
    pub fn has(&self, write: WriteId) -> bool {
        self.of(write.node) >= write.nth
    }

    /// Returns true if the set contains all writes of another one.
    pub fn covers(&self, other: &VersionVector) -> bool {
        self.0.iter().zip(&other.0).all(|(own, other)| own >= other)
    }

    /// Adds the next write of a node.
    pub fn add(&mut self, write: WriteId) {
        self.0[usize::from(write.node)] = write.nth;
    }
}

/// A write, as sent to the other primaries.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Write {
    /// The key.
    pub key: u32,
    /// The change.
    pub update: Update,
    /// The writes that its primary had applied before.
    pub after: VersionVector,
}

impl Write {
    /// The identifier, given the primary that accepted the write.
    pub fn id(&self, node: NodeId) -> WriteId {
        WriteId { node, nth: self.after.of(node) + 1 }
    }
}

/// The change of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Update {
    /// Merge a register or a set. Doing this again has no effect.
    Merge(Cell),
    /// Add to a counter. This must be done once.
    Count(i64),
}

/// The identifier of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TransactionId {
    /// The primary that executed it.
    pub node: NodeId,
    /// The process of the primary.
    pub process: u32,
    /// Its number among the transactions of that process.
    pub nth: u64,
}

/// The effects of a transaction, which every node certifies (Pedone, Guerraoui & Schiper 2003).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WriteSet {
    /// The transaction.
    pub id: TransactionId,
    /// The written key.
    pub key: u32,
    /// Its new value; `None` deletes it.
    pub value: Option<Value>,
    /// The position in the log up to which the transaction has seen all writes.
    pub read_at: Index,
}

/// A message between primaries.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Message {
    /// Writes of the sender, in order.
    Writes(Vec<Write>),
    /// The number of the recipient's writes that the sender has on disk.
    Confirmed(u64),
    /// A transaction on its way to the leader, which adds it to the log.
    Propose(WriteSet),
    /// A message of the replicated log.
    Log(raft::Message<WriteSet>),
}

/// A packet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Packet {
    /// A message between primaries.
    Node(Message),
    /// A request from a client.
    Request(Request),
    /// A reply to a client.
    Reply(Reply),
    /// A part of a packet that exceeds the size of a datagram.
    Part(Part),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[("Writes", "writes"), ("Confirmed", "writes")];

impl Packet {
    /// The kind of the packet, as used by faults that select messages.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Packet::Node(message) => Some(message.into()),
            Packet::Request(_) => Some("request"),
            Packet::Reply(_) => Some("reply"),
            Packet::Part(_) => None,
        }
    }
}

impl Parted for Packet {
    fn from_part(part: Part) -> Packet {
        Packet::Part(part)
    }

    fn into_part(self) -> Result<Part, Packet> {
        if let Packet::Part(part) = self { Ok(part) } else { Err(self) }
    }
}

impl CellPacket for Packet {
    fn request(request: Request) -> Packet {
        Packet::Request(request)
    }

    fn into_reply(self) -> Option<Reply> {
        if let Packet::Reply(reply) = self { Some(reply) } else { None }
    }
}
