//! The messages of clients and nodes.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use super::store::{Cell, Known};
use crate::description::summary::FieldNames;

/// A datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Packet {
    /// Values of another node, with their keys.
    Values(Vec<(u32, Cell)>),
    /// A client's request: its number, the key, the value to write if it is a write, and what the client knows.
    Request(u64, u32, Option<i64>, Known),
    /// The answer to the request with this number, and what the node knows of the key.
    Reply(u64, Answer, Known),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames =
    &[("Values", "values"), ("Request", "_ key write"), ("Reply", "_"), ("Cell", "value _")];

/// The answer to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The value, or the one that was written.
    Value(Option<i64>),
    /// The client knows a stamp that is too far ahead of the node's clock.
    Refused,
}
