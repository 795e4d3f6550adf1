//! One event of a history, and the rules for the order of events.

use thiserror::Error;

use super::Value;

/// One event of a history, independent of the source format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The number of the event in the source, if it has one.
    pub index: Option<u64>,
    /// The timestamp in nanoseconds since an arbitrary start, if the source has one.
    pub time: Option<u64>,
    /// The process that the event belongs to.
    pub process: Process,
    /// Invocation or completion.
    pub event_type: EventType,
    /// The operation type, such as `read`.
    pub function: String,
    /// The object, if there are several.
    pub key: Option<Value>,
    /// The argument of an invocation, or the result of a completion.
    pub value: Value,
    /// The error of an operation that did not end `ok`, if the source has one.
    pub error: Option<Value>,
}

/// The process that an event belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Process {
    /// A logical client.
    Client(u32),
    /// A process with a name, such as the nemesis.
    Named(String),
}

/// The type of an event, with Jepsen's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventType {
    /// An operation begins.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation did not take effect.
    Fail,
    /// The operation may or may not have taken effect.
    Info,
}

impl EventType {
    /// The name in every format.
    pub fn name(self) -> &'static str {
        match self {
            EventType::Invoke => "invoke",
            EventType::Ok => "ok",
            EventType::Fail => "fail",
            EventType::Info => "info",
        }
    }

    /// Looks up a type by its name.
    #[inline]
    pub fn from_name(name: &str) -> Option<EventType> {
        match name {
            "invoke" => Some(EventType::Invoke),
            "ok" => Some(EventType::Ok),
            "fail" => Some(EventType::Fail),
            "info" => Some(EventType::Info),
            _ => None,
        }
    }
}

/// A violated rule for the order of events. `P` identifies the process: by its number, unless a reader knows its name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BrokenRule<P = u32> {
    /// A process invoked an operation while another was open.
    #[error(
        "client {process} invokes {} while its {} (event {opened}) is still open: \
         expected the completion of that operation first",
        .function.escape_debug(),
        .open.escape_debug()
    )]
    StillOpen {
        /// The process.
        process: P,
        /// The function invoked now.
        function: String,
        /// The function of the open operation.
        open: String,
        /// The event that invoked the open operation.
        opened: u64,
    },
    /// A completion without an invocation.
    #[error(
        "client {process} completes {}, but has no open operation: expected its invocation first",
        .function.escape_debug()
    )]
    NothingOpen {
        /// The process.
        process: P,
        /// The completed function.
        function: String,
    },
    /// The completion has a different function than the invocation.
    #[error(
        "client {process} completes {}, but its open operation is {} (event {opened})",
        .function.escape_debug(),
        .open.escape_debug()
    )]
    OtherFunction {
        /// The process.
        process: P,
        /// The function of the completion.
        function: String,
        /// The function of the invocation.
        open: String,
        /// The event of the invocation.
        opened: u64,
    },
    /// The completion has a different key than the invocation.
    #[error(
        "client {process} completes {} on key {key}, but had invoked it on key {opened_key}",
        .function.escape_debug()
    )]
    OtherKey {
        /// The process.
        process: P,
        /// The function.
        function: String,
        /// The key of the completion.
        key: Value,
        /// The key of the invocation.
        opened_key: Value,
    },
    /// The history has more events than a 32-bit position can number.
    #[error("more than 4,294,967,294 events: expected a shorter history")]
    TooLong,
}
