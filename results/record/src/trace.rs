//! The trace of a run: the events of its nodes and clients in order, one line of `trace.jsonl` each.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The date at which each run begins, in seconds since 1970: 2026-01-01, 00:00 UTC.
pub const START_SECONDS: u64 = 1_767_225_600;

/// An event of a node, a client or the fault injector.
///
/// The page draws these events for any system that emits them:
///
/// | event | fields | meaning |
/// | --- | --- | --- |
/// | `started`, `stopped` | | the node's process started or stopped |
/// | `installed` | `version` | the node's next process runs another version |
/// | `role` | `role`, `term` | the node became `leader`, `candidate` or `follower` in a term |
/// | `answered` | `operation`, `role`, `term` | the node's answer completed the operation with this index |
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TraceLine {
    /// In simulated nanoseconds.
    pub time: u64,
    /// The node, `clients` or `nemesis`.
    pub node: String,
    /// The event's name.
    pub event: String,
    /// The event's fields.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

impl TraceLine {
    /// Returns a field with a text.
    pub fn text(&self, field: &str) -> Option<&str> {
        self.fields.get(field)?.as_str()
    }

    /// Returns a field with a number that isn't negative.
    pub fn number(&self, field: &str) -> Option<u64> {
        self.fields.get(field)?.as_u64()
    }
}

/// A message between two machines, one line of `messages.jsonl.gz`. All clients share the machine `clients`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageLine {
    /// The time of sending, in simulated nanoseconds.
    pub sent: u64,
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The time of arrival; null if the message was lost.
    pub arrived: Option<u64>,
    /// The size in bytes.
    pub bytes: u64,
}
