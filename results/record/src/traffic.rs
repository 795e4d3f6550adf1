//! The messages, syncs and log lines of a run, in the detail that its explanation needs.
//!
//! Recording them is slow, so a failing plan is run once more for it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::step::{Headline, Step};
use crate::trace::TraceLine;

/// The event with which a planted defect marks its wrong branch. No real service has it, so explanations ignore it.
pub const DEFECT_MARK: &str = "defect-bit";
/// The event of a step that breaks a lemma of its protocol. Its fields are `lemma` and `fact`.
pub const LEMMA_BROKEN: &str = "lemma-broken";
/// The event of a real server whose answer to a transaction or a command is about to leave.
pub const COMMITTED: &str = "server-committed";
/// The event of a real server in which a statement waits. Its fields are `connection`, `lock` and `behind`.
pub const LOCK_WAIT: &str = "server-lock-wait";
/// The event of a task that the plan makes yield. Its fields are `task`, `after` and `wait_ms`.
pub const TASK_YIELDED: &str = "task-yielded";
/// The event of a thread whose turn the plan ends. Its fields are `when`, `call`, `file` and `wait_ms`.
pub const THREAD_PREEMPTED: &str = "thread-preempted";
/// The field of that event with which a replay of programs can stop at it.
pub const POSITION: &str = "position";
/// The events of a command of the user's tests. Their fields are `test`, and `seed` or `result`.
pub const TEST_STARTED: &str = "test-started";
pub const TEST_ENDED: &str = "test-ended";
/// The event of a step of a probe. Its field is `message`. These events are the moments of their run.
pub const PROBE_STEP: &str = "probe-step";
/// The event of a fault that begins right before the `call` of a program.
pub const STRUCK: &str = "met-fault-before";
/// The [`FileChange::action`] that changes nothing.
pub const READ_FILE: &str = "read";
/// The event of a write that the plan splits. Its fields are `bytes`, `after` and `wait_ms`.
pub const WRITE_SPLIT: &str = "write-split";
/// The event of a node whose directories the plan lists in another order than that of their names.
pub const LISTING_SHUFFLED: &str = "listing-shuffled";
/// The event of a write that the plan lets a full disk take in part. Its fields are `file`, `bytes` and `after`.
pub const WRITE_CUT: &str = "write-cut";
/// The event of a call of `accept` that the plan makes fail.
pub const ACCEPT_FAILED: &str = "accept-failed";
/// The event of a connection whose client the plan lets vanish. Its fields are `bytes` and `after`.
pub const CLIENT_VANISHED: &str = "client-vanished";
/// The event of a node that the plan starts under a new address.
pub const ADDRESS_CHANGED: &str = "address-changed";
/// The events of all choices that a plan can list.
pub const CHOICES: [&str; 8] = [
    TASK_YIELDED,
    THREAD_PREEMPTED,
    WRITE_SPLIT,
    LISTING_SHUFFLED,
    WRITE_CUT,
    ACCEPT_FAILED,
    CLIENT_VANISHED,
    ADDRESS_CHANGED,
];
/// The event of a connection's first write that did not fit into its buffer. Its fields are `written` and `bytes`.
pub const SHORT_WRITE: &str = "short-write";
/// The effect of a power loss on connections whose peers get neither FIN nor RST.
pub const CONNECTIONS_LOST: &str = "connections lost without notice";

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
    /// In order of time.
    pub files: Vec<FileChange>,
    /// In their true order. The trace has no places in the code, because it would change with every edit. Empty for real
    /// programs.
    pub origins: Vec<Origin>,
    /// In their true order.
    pub states: Vec<StateChange>,
    /// The tasks of a failed service.
    pub waits: Vec<TaskWait>,
    /// In their true order. Only built-in systems record them.
    pub steps: Vec<Step>,
    /// For each operation, the replies to its last request, in the order in which it read them.
    pub replies: BTreeMap<u64, Vec<usize>>,
    /// The names of the transactions in these steps.
    pub transactions: BTreeMap<u64, String>,
    /// The most telling one comes first.
    pub headlines: Vec<Headline>,
    /// The paths that the compiler had for the files of the steps, events, log lines and panics.
    pub source_files: BTreeSet<String>,
}

/// A place in the true order of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Instant {
    /// The time.
    pub at: u64,
    /// Grows with each act in the run, by an amount that does not repeat.
    pub order: u64,
}

/// The position of a step in the true order of the run, and its source line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// A node, or `clients`.
    pub node: String,
    /// The time.
    pub at: u64,
    /// See [`Instant::order`].
    pub order: u64,
    pub subject: Subject,
    /// Example: `main.rs:12`.
    pub source: Option<String>,
}

/// The subject of an [`Origin`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// An event of the trace, by its name.
    Event(&'static str),
    /// One of [`Traffic::logs`].
    Log,
    /// The start of a fault, by its description.
    Fault(String),
    /// A task began to wait.
    Await {
        /// Counts the tasks of all hosts.
        task: u64,
    },
}

/// New values in the state that a node shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateChange {
    /// The owner of the state.
    pub node: String,
    /// The time.
    pub at: u64,
    /// See [`Instant::order`].
    pub order: u64,
    /// Each field, its key if it is a table, and its value. Empty if the state is no longer known, as after a crash.
    pub fields: Vec<[String; 3]>,
}

/// A task at an await.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskWait {
    /// The owner of the task.
    pub node: String,
    /// The time at which it began to wait.
    pub since: u64,
    /// The await in the service's own code. `None` without debug information.
    pub place: Option<String>,
    /// The `spawn`, if it is in the service's own code.
    pub spawned_at: Option<String>,
    /// True if its process was in an endless loop.
    pub is_spinning: bool,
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
    /// The place on its connection, if that leads to a database or a cache.
    pub session: Option<SessionStep>,
    /// The [`Instant::order`] of the sending, if that is known.
    pub order: Option<u64>,
    /// The instant at which the receiver read the message, if known.
    pub read: Option<Instant>,
    /// The place in the code that sent it.
    pub source: Option<String>,
}

/// The place of a message on a connection to a database or a cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionStep {
    /// The position of the connection among those of its server.
    pub connection: u32,
    /// The server's own number for the connection: the process id of a backend of PostgreSQL.
    pub backend: Option<u32>,
    /// The position of the statement on the connection. A response has that of its request.
    pub statement: usize,
    /// The part that the message plays.
    pub part: Part,
}

/// The part of a message in a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// A statement or a command.
    Request,
    /// The complete answer to a request.
    Response {
        /// True if a transaction stays open.
        in_transaction: bool,
    },
    /// Other output of the server, such as a notification, or the error with which it closes the connection.
    Notice,
}

impl SessionStep {
    /// The number of the connection in reports.
    pub fn name(self) -> u32 {
        self.backend.unwrap_or(self.connection)
    }

    /// The statement that this message answers.
    pub fn answers(self) -> Option<usize> {
        matches!(self.part, Part::Response { .. }).then_some(self.statement)
    }
}

/// The content of a message in short: `Append` with `term=2 entries=1`, or `PUT` with `/seats/7`. Control characters
/// are already made visible.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    /// The type of message, which is the same for all heartbeats.
    pub kind: String,
    /// The main fields. May be empty.
    pub detail: String,
    /// The whole content, up to a few thousand characters. Empty if there is no more than the label.
    pub whole: String,
}

impl Label {
    /// Replaces a detail that was cut by the whole content.
    pub fn restore_detail(&mut self) {
        if self.detail.contains('…') {
            self.detail = self.content().to_owned();
        }
    }

    /// The most that is known of the content.
    pub fn content(&self) -> &str {
        if self.whole.is_empty() { &self.detail } else { &self.whole }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.kind, if self.detail.is_empty() { "" } else { " " }, self.detail)
    }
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
    /// The [`Instant::order`] of the call.
    pub order: u64,
}

/// A change of a service's files, or its undoing by a power loss.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileChange {
    /// The owner of the disk.
    pub node: String,
    /// The time of the call or of the power loss.
    pub at: u64,
    /// The verb of `words`.
    pub action: &'static str,
    /// Example: `renamed counter.new to counter`.
    pub words: String,
    /// The beginning of the data that was written, moved or lost.
    pub bytes: Vec<u8>,
    /// True for the effect of a power loss.
    pub is_loss: bool,
    /// See [`Instant::order`].
    pub order: u64,
}
