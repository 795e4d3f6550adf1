//! The messages between clients and tiers.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

pub(crate) use shakedown_workloads::requests::Class;

use crate::description::summary::FieldNames;

/// A user's request, passed on from tier to tier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The number of the request, which all attempts for it share.
    pub id: u64,
    /// The idempotency key: two attempts with the same key must not charge twice.
    pub key: u64,
    /// The object that is read or charged.
    pub object: u32,
    /// The class.
    pub class: Class,
    /// True if the request charges the user; false if it only reads.
    pub writes: bool,
    /// The wall-clock time by which the caller needs the answer. Only modes that pass deadlines on look at it.
    pub deadline: Duration,
}

/// The answer to an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Reply {
    /// The request was served, after this many attempts of the gateway.
    Done(u32),
    /// Something below failed or did not answer.
    Failed,
    /// Refused without work: nothing was done.
    Refused,
}

/// The content of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Packet {
    /// An attempt, with a number that is unique to it.
    Ask(u64, Request),
    /// The answer to the attempt with this number.
    Answer(u64, Reply),
    /// A restarted node has lost all requests that it had accepted. Callers see this as a reset connection.
    Restarted,
    /// The gateway asks whether a service node is ready.
    Check,
    /// The answer to [`Packet::Check`].
    Ready,
    /// An operator empties the cache, or restores its contents if true. The answer is [`Packet::Ready`].
    Cache(bool),
    /// Reads the charges of an object. The first number identifies the question.
    Balance(u64, u32),
    /// The number of charges.
    Booked(u64, u64),
    /// A node is ready, and runs this version. Nodes of version 1 send [`Packet::Ready`].
    Runs(u32),
    /// An attempt for which the new features are turned off.
    AskPlain(u64, Request),
    /// An operator chooses the nodes that serve, as bits. The answer is [`Packet::Ready`].
    Pool(u64),
    /// An operator turns the new features on or off. The answer is [`Packet::Ready`].
    Flag(bool),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[
    ("Ask", "_"),
    ("AskPlain", "_"),
    ("Answer", "_"),
    ("Request", "request _ object . writes _"),
    ("Done", "attempts"),
    ("Balance", "_ object"),
    ("Booked", "_ charges"),
    ("Runs", "version"),
];
