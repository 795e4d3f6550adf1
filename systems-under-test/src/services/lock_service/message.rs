//! The messages between clients, holders, voters and the resource.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use crate::description::summary::FieldNames;
pub use crate::runtime::process::{NodeId, Process};

/// A fencing token. A later holder has a greater one.
pub type Token = u64;

/// A request to acquire the lock or to renew the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Claim {
    /// The sender.
    pub process: Process,
    /// The requested fencing token.
    pub token: Token,
}

/// The answer to a [`Claim`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Vote {
    /// The sender may hold the lock for [`LEASE`](super::LEASE).
    Granted,
    /// Another process holds the lock, or the requested token is too small. Contains the greatest token and the holder
    /// that the voter knows.
    Refused(Token, Option<NodeId>),
}

/// An access to the resource.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Access {
    /// The sender.
    pub process: Process,
    /// Its token.
    pub token: Token,
    /// The number of the access, ascending for each process.
    pub number: u32,
    /// The new content; `None` to read the current one.
    pub write: Option<Vec<i64>>,
}

/// The answer to an [`Access`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Accessed {
    /// The content.
    Content(Vec<i64>),
    /// The new content is durable.
    Written,
    /// The access was refused, because the resource has seen this greater token.
    Refused(Token),
    /// The access was refused, because the process has been cut off.
    Fenced,
}

/// An operation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// Returns all elements.
    Read,
    /// Adds an element unless it is present, so retries are safe.
    Add(i64),
}

/// The answer to an [`Operation`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Reply {
    /// All elements.
    Content(Vec<i64>),
    /// The element is present.
    Added,
    /// The node does not hold the lock. Contains the holder, if known.
    NotHolder(Option<NodeId>),
}

/// The content of a datagram. Answers repeat the number of their question.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Packet {
    /// From a holder to the resource.
    Access(Access),
    /// From the resource.
    Accessed(u32, Accessed),
    /// From a holder to a voter.
    Claim(u32, Claim),
    /// From a voter.
    Vote(u32, Vote),
    /// From a candidate that got too few votes.
    Release(Claim),
    /// From a client.
    Ask(u64, Operation),
    /// To a client.
    Reply(u64, Reply),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[
    ("Accessed", "_"),
    ("Claim", "_"),
    ("Vote", "_"),
    ("Ask", "_"),
    ("Reply", "_"),
    ("Refused", "token holder"),
    ("NotHolder", "holder"),
];

/// A durable change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Hash)]
pub enum Record {
    /// The voter granted this claim.
    Granted(Claim),
    /// The resource has seen this token.
    Seen(Token),
    /// The resource refuses this process.
    Fenced(Process),
    /// The resource kept the first elements of its content, and replaced the others.
    Written {
        /// The process and the number of the access.
        by: (Process, u32),
        /// The number of elements kept.
        kept: u32,
        /// The elements after those.
        new: Vec<i64>,
    },
}
