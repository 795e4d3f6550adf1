//! The messages, syncs and log lines of a run, in the detail that its explanation needs.
//!
//! Recording them is slow, so a failing plan is run once more for it.

use crate::trace::TraceLine;

/// A recording of one run. Times are in simulated nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Traffic {
    /// In the order of sending.
    pub messages: Vec<Message>,
    /// In the order of their start.
    pub syncs: Vec<DiskSync>,
    /// The `tracing` events that the trace leaves out, such as `info!("sold seat {seat}")`, as events named `log`.
    /// The field `message` holds the text, and `source` the place in the code, such as `main.rs:12`.
    pub logs: Vec<TraceLine>,
}

/// A datagram, or a request or response on a stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// A node, or `clients`.
    pub from: String,
    /// A node, or `clients`.
    pub to: String,
    /// The time of sending. On a stream, that of the last segment.
    pub sent: u64,
    /// `None` if the message was lost.
    pub arrived: Option<u64>,
    /// True if a fault delayed the message, or held it back.
    pub is_late: bool,
    /// True for a copy that a fault added. The original is another message with the same time of sending.
    pub is_duplicate: bool,
    /// True for bookkeeping of a connection, such as `connect`, `close` or the handshake of a driver.
    pub is_overhead: bool,
    /// The operation for which it was sent, by the index of its invocation, if that is known.
    pub operation: Option<u64>,
    /// The content in short.
    pub label: Label,
}

/// The content of a message in short: `Append` with `term=2 entries=1`, or `PUT` with `/seats/7`. Control characters
/// are already made visible.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    /// The type of message, which is the same for all heartbeats.
    pub kind: String,
    /// The main fields. May be empty.
    pub detail: String,
}

/// A sync of a node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskSync {
    /// The owner of the disk.
    pub node: String,
    /// The time of the call.
    pub began: u64,
    /// `None` if the process ended first.
    pub ended: Option<u64>,
    /// True if a fault made the sync fail, or succeed without persisting.
    pub is_faulty: bool,
    /// The file, if it is known.
    pub file: Option<String>,
}
