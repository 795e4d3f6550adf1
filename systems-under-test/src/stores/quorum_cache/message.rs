//! The messages between nodes, clients and operators.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use crate::description::summary::FieldNames;
use crate::runtime::link::{Part, Parted};
use crate::stores::cells::client::CellPacket;

use super::cell::{Cell, Digest};
use super::epoch::Epochs;
use super::merkle::Range;
use super::ring::{NodeId, View};
use super::version::Stamp;

pub(crate) use crate::stores::cells::message::Ask;
pub(crate) use crate::stores::cells::message::CellAnswer;
pub use crate::stores::cells::message::{Change, Reply, Request};

/// A packet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Packet {
    /// A message between nodes.
    Node(Envelope),
    /// A request from a client.
    Request(Request),
    /// A reply to a client.
    Reply(Reply),
    /// An operator's request to install a view.
    Operate(View),
    /// The response to an operator.
    Told {
        /// The version of the node's view.
        view: u64,
        /// True if the node has all its own data, and has completed the handover of that view.
        is_ready: bool,
        /// The epochs known to the node, which show the lost disks.
        epochs: Epochs,
    },
    /// A part of a packet that exceeds the size of a datagram.
    Part(Part),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[
    ("Envelope", "_ _"),
    ("Confirmed", "_"),
    ("Forget", "key stamp"),
    ("Compare", "ranges"),
    ("Keys", "range keys"),
    ("Want", "keys"),
    ("Cells", "cells"),
    ("Refilled", "range cells"),
];

impl Packet {
    /// The kind of the packet, as used by faults that select messages.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Packet::Node(envelope) => Some((&envelope.message).into()),
            Packet::Request(_) => Some("request"),
            Packet::Reply(_) => Some("reply"),
            Packet::Operate(..) | Packet::Told { .. } | Packet::Part(_) => None,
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

/// A message between nodes with the metadata that determines whether the recipient accepts it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Envelope {
    /// The epochs known to the sender. Its own one shows whether the message is outdated.
    pub epochs: Epochs,
    /// The version of the sender's view of the ring.
    pub view: u64,
    /// The message.
    pub message: Message,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Message {
    /// Read a replica's copy of a key.
    Look {
        /// The coordinator's number of the operation.
        id: u64,
        /// The key.
        key: u32,
        /// The required part of the cell.
        how: How,
    },
    /// The response to [`Message::Look`].
    Seen {
        /// The number of the operation.
        id: u64,
        /// The replica's copy.
        seen: Seen,
    },
    /// Merge a cell into the recipient's copy.
    Store {
        /// The coordinator's number of the operation.
        id: u64,
        /// The key.
        key: u32,
        /// The cell.
        cell: Cell,
        /// The replica for which the recipient stores it as a hint, if it is not for itself.
        home: Option<NodeId>,
        /// The reason for the message.
        by: By,
    },
    /// The response to [`Message::Store`]: the cell is durable.
    Stored {
        /// The number of the operation.
        id: u64,
        /// The replica for which the cell is stored.
        home: Option<NodeId>,
    },
    /// Compare digests of ranges that both nodes store. The recipient continues with the parts that differ.
    Compare(Vec<(Range, Digest)>),
    /// The keys and digests in a range that differs.
    Keys(Range, Vec<(u32, Digest)>),
    /// Request the cells of these keys.
    Want(Vec<u32>),
    /// The cells of these keys, sent by anti-entropy.
    Cells(Vec<(u32, Cell)>),
    /// A request from a node that has lost its disk: return everything that belongs to it in this range.
    Refill(Range),
    /// The response to [`Message::Refill`].
    Refilled(Range, Vec<(u32, Cell)>),
    /// The sender's view of the ring, for a recipient with an older one.
    View(View),
    /// Invalidate cached values that are older than these. Without keys, the message only announces the latest number.
    Invalidate {
        /// The process of the sender.
        life: u32,
        /// The number of the invalidation; consecutive within a process.
        nth: u64,
        /// The changed keys with their new stamps.
        keys: Vec<(u32, Stamp)>,
    },
    /// Store this tombstone, and confirm if it can be collected.
    Confirm {
        /// The number of the round.
        id: u64,
        /// The key.
        key: u32,
        /// The stamp of the tombstone.
        stamp: Stamp,
        /// True in the second round.
        is_last: bool,
    },
    /// The response to [`Message::Confirm`], with the number of the round.
    Confirmed(u64),
    /// Delete the tombstone of this key with this stamp.
    Forget(u32, Stamp),
}

/// The part of a cell that a read needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum How {
    /// The whole cell.
    Cell,
    /// Its digest.
    Digest,
    /// The stamp of a register.
    Stamp,
}

/// A replica's copy of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Seen {
    /// The whole cell.
    Cell(Option<Cell>),
    /// Its digest; 0 if there is none.
    Digest(Digest),
    /// The stamp of a register.
    Stamp(Option<Stamp>),
}

/// The reason for sending a cell to a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum By {
    /// A client's write.
    Write,
    /// Read repair, or the write-back of a read.
    Repair,
    /// The delivery of a hint.
    Hint,
}
