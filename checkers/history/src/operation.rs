//! One operation of a history: its columns, and its times and client for display.

use std::fmt;

use super::nodes::NodeNumber;
use super::{EventPosition, History, NEVER, NO_KEY, NO_TIME, OperationId, Outcome, Value, ValueId};

/// One operation, borrowed from its history.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'a> {
    pub(super) history: &'a History,
    pub(super) id: OperationId,
}

/// A logical client, formatted as its name or its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client<'a> {
    name: Option<&'a str>,
    process: u32,
}

impl fmt::Display for Client<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name {
            Some(name) => Value::text(name).fmt(f),
            None => self.process.fmt(f),
        }
    }
}

impl<'a> Operation<'a> {
    /// The row of the operation.
    #[inline]
    pub fn id(self) -> OperationId {
        self.id
    }

    /// The number shown to users: the `index` of its invocation in the file, or the position of that event if the file
    /// has no index, or if two operations share one.
    #[inline]
    pub fn index(self) -> u64 {
        self.history.index[self.id.row()]
    }

    /// The logical client that invoked the operation.
    #[inline]
    pub fn process(self) -> u32 {
        self.history.process[self.id.row()]
    }

    /// The logical client for display: its name in the source, or its number.
    pub fn client(self) -> Client<'a> {
        Client { name: self.history.client_name(self.process()), process: self.process() }
    }

    /// The operation type: `read`, `write`, `cas`.
    #[inline]
    pub fn function(self) -> &'a str {
        match self.history.value(self.history.function[self.id.row()]) {
            Value::Text(name) => name,
            _ => "",
        }
    }

    /// The interned name of the function.
    #[inline]
    pub fn function_id(self) -> ValueId {
        self.history.function[self.id.row()]
    }

    /// The object, if there is more than one.
    #[inline]
    pub fn key_id(self) -> Option<ValueId> {
        Some(self.history.key[self.id.row()]).filter(|&key| key != NO_KEY)
    }

    /// The object, if there is more than one.
    #[inline]
    pub fn key(self) -> Option<&'a Value> {
        self.key_id().map(|key| self.history.value(key))
    }

    /// The value of the invocation.
    #[inline]
    pub fn argument_id(self) -> ValueId {
        self.history.argument[self.id.row()]
    }

    /// The value of the invocation.
    #[inline]
    pub fn argument(self) -> &'a Value {
        self.history.value(self.argument_id())
    }

    /// The value of the completion, or [`Value::Nil`] if there is none.
    #[inline]
    pub fn result_id(self) -> ValueId {
        self.history.result[self.id.row()]
    }

    /// The value of the completion, or [`Value::Nil`] if there is none.
    #[inline]
    pub fn result(self) -> &'a Value {
        self.history.value(self.result_id())
    }

    /// The outcome, as far as the client knows.
    #[inline]
    pub fn outcome(self) -> Outcome {
        self.history.outcome[self.id.row()]
    }

    /// The position of the invocation, or of the completion if the source has no invocations: see
    /// [`History::has_real_time`].
    #[inline]
    pub fn invoked(self) -> EventPosition {
        self.history.invoked[self.id.row()]
    }

    /// The position of the completion, or [`NEVER`] if there is none. An `info` completion has a position, but the
    /// operation may still take effect after it.
    #[inline]
    pub fn completed(self) -> EventPosition {
        self.history.completed[self.id.row()]
    }

    /// The timestamp of the invocation in nanoseconds, if the source has one.
    #[inline]
    pub fn invoked_at(self) -> Option<u64> {
        Some(self.history.invoked_at[self.id.row()]).filter(|&time| time != NO_TIME)
    }

    /// The timestamp of the completion in nanoseconds, if there is one.
    #[inline]
    pub fn completed_at(self) -> Option<u64> {
        Some(self.history.completed_at[self.id.row()]).filter(|&time| time != NO_TIME)
    }

    /// The invocation time for display: `1.204 s`, or as the source writes times if it has a format of its own.
    /// `event 17` if the source has no timestamps.
    pub fn beginning(self) -> String {
        self.history.moment(self.invoked_at(), self.invoked())
    }

    /// The completion time for display: `1.204 s`.
    pub fn end(self) -> String {
        self.history.moment(self.completed_at(), self.completed())
    }

    /// The invocation time with a preposition: `at 1.204 s`.
    pub fn began(self) -> String {
        format!("at {}", self.beginning())
    }

    /// The completion time with a preposition: `at 1.204 s`.
    pub fn ended(self) -> String {
        format!("at {}", self.end())
    }

    /// Both times for display, without what they share: `1.204..1.207 s`, `tick 3..5`, `1.204.. s` if there is no end.
    pub fn period(self) -> String {
        let (from, to) = (self.beginning(), self.end());
        // The source's notation gives only text. Units are words behind a number, `tick` and dates stand before it.
        let unit = from.rfind(' ').filter(|at| from[at + 1..].starts_with(char::is_alphabetic));
        let (begun, unit) = from.split_at(unit.unwrap_or(from.len()));
        if self.completed() == NEVER {
            return format!("{begun}..{unit}");
        }
        if !unit.is_empty() {
            return format!("{}..{to}", if to.ends_with(unit) { begun } else { &from });
        }
        let shared = from.rfind([' ', 'T']).map_or(0, |at| at + 1);
        format!("{from}..{}", if to.starts_with(&from[..shared]) { &to[shared..] } else { &to })
    }

    /// The error of an operation that did not end `ok`, if the source has one.
    pub fn error(self) -> Option<&'a Value> {
        let errors = &self.history.errors;
        let at = errors.binary_search_by_key(&self.id, |(id, _)| *id).ok()?;
        Some(self.history.value(errors[at].1))
    }

    /// The node that answered, or else the one that was asked, if the source names it in the field `node`.
    pub fn node(self) -> Option<&'a str> {
        self.node_number().map(|node| self.history.nodes.name(node))
    }

    #[doc(hidden)]
    pub fn node_number(self) -> Option<NodeNumber> {
        self.history.nodes.of(self.id.row())
    }

    /// True if the source marks the operation with Jepsen's `final?`: a read after the test, when replicas have had
    /// time to converge.
    pub fn is_final(self) -> bool {
        self.history.finals.contains(&self.id)
    }

    /// The history that contains this operation.
    #[inline]
    pub fn history(self) -> &'a History {
        self.history
    }
}
