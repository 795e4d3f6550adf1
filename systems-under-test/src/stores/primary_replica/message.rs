//! The messages between nodes, the witness and clients. Each datagram holds one [`Packet`].

use std::time::Duration;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use crate::consensus::raft::{Index, SnapshotHead, Term};
use crate::description::summary::FieldNames;
use crate::stores::store::client::StorePacket;
use crate::stores::store::message::{Entry, Reply, Request};

pub(crate) use crate::runtime::process::Process;

/// The number of an epoch. Each epoch has at most one primary.
pub(crate) type Epoch = Term;

/// The position of an entry. Of two logs, the one whose last entry has the greater position is newer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The epoch in which the entry was written.
    pub epoch: Epoch,
    /// Its index.
    pub index: Index,
}

/// Entries from the primary. Without entries, a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Append {
    /// The primary's epoch.
    pub epoch: Epoch,
    /// The entry before the first one.
    pub previous: Position,
    /// The entries.
    pub entries: Vec<Entry>,
    /// The index up to which entries may be applied.
    pub commit: Index,
}

/// The reply to [`Append`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Appended {
    /// The replica's epoch.
    pub epoch: Epoch,
    /// True if the replica has the primary's log up to `end` on disk. Otherwise, the logs can match only up to `end`.
    pub matches: bool,
    /// See `matches`. Zeros if the replica needs the primary's state.
    pub end: Position,
}

/// A piece of the primary's state, for a replica that needs entries which the primary has cut off.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Piece {
    /// The primary's epoch.
    pub epoch: Epoch,
    /// The last entry that the state includes.
    pub head: SnapshotHead,
    /// The position of the piece in bytes.
    pub offset: u64,
    /// The piece.
    pub bytes: Vec<u8>,
    /// True for the last piece.
    pub is_last: bool,
}

/// The reply to a [`Piece`] that does not complete the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Wanted {
    /// The replica's epoch.
    pub epoch: Epoch,
    /// The last entry that the state includes.
    pub index: Index,
    /// The position of the next missing piece.
    pub offset: u64,
}

/// A node's report to the witness. It is also the primary's request to renew its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Report {
    /// The number of this start of the node.
    pub start: u32,
    /// The last epoch that the node has joined. It rejects messages of older ones.
    pub epoch: Epoch,
    /// The end of its log on disk.
    pub end: Position,
    /// The time of sending on the node's own clock, which the answer repeats.
    pub sent: Duration,
}

/// The answer of the witness to a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Ruling {
    /// The current epoch.
    pub epoch: Epoch,
    /// Its primary; `None` while one is being chosen.
    pub primary: Option<Process>,
    /// The time at which the report was sent. The primary's lease begins there.
    pub sent: Duration,
}

/// The content of a datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Packet {
    /// From the primary to a replica.
    Append(Append),
    /// From a replica to the primary.
    Appended(Appended),
    /// From the primary to a replica that needs its state.
    Piece(Piece),
    /// From a replica that lacks a piece.
    Wanted(Wanted),
    /// From a node to the witness.
    Report(Report),
    /// From the witness to a node.
    Ruling(Ruling),
    /// From a client.
    Request(Request),
    /// To a client.
    Reply(Reply),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames =
    &[("Report", "start epoch end _"), ("Ruling", "epoch primary _"), ("term", "epoch"), ("its_term", "its_epoch")];

impl StorePacket for Packet {
    const ROLES: [&'static str; 2] = ["primary", "replica"];
    const TERM_NAME: Option<&'static str> = Some("epoch");

    fn request(request: Request) -> Packet {
        Packet::Request(request)
    }

    fn into_reply(self) -> Option<Reply> {
        if let Packet::Reply(reply) = self { Some(reply) } else { None }
    }
}
