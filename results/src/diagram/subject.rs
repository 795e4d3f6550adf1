//! The subject of a failure, such as a key or a transaction. Events that name it are more relevant than others.

use serde_json::Value as Json;
use shakedown_checkers::{Operation, Value};

use super::items::HIDDEN;
use crate::trace::TraceLine;

/// The number of events at the time of a failure whose fields are used.
const LAST_EVENTS: usize = 3;

pub struct Subject<'a> {
    fields: Vec<(&'a str, Json)>,
    /// The name of the last event before a failure without operations was detected.
    pub event: Option<&'a str>,
}

impl<'a> Subject<'a> {
    /// Takes the key of the wrong operation.
    pub fn of_operation(operation: Operation<'_>) -> Subject<'a> {
        let fields = match operation.key() {
            Some(Value::Int(number)) => vec![("key", Json::from(*number))],
            Some(Value::Text(text)) => vec![("key", Json::String(text.to_string()))],
            _ => Vec::new(),
        };
        Subject { fields, event: None }
    }

    /// Takes the first number of each event at which a failure was detected, because events name their subject first.
    pub fn of_detection(trace: &'a [TraceLine], node: Option<&str>, time: u64) -> Subject<'a> {
        let is_there = |line: &&TraceLine| {
            line.time == time && node.is_none_or(|node| node == line.node) && !HIDDEN.contains(&line.event.as_str())
        };
        let lines: Vec<&'a TraceLine> = trace.iter().rev().filter(is_there).take(LAST_EVENTS).collect();
        let numbers = lines.iter().copied().filter_map(|line| line.fields.iter().find(|(_, value)| value.is_number()));
        Subject {
            fields: numbers.map(|(name, value)| (name.as_str(), value.clone())).collect(),
            event: lines.first().copied().map(|line| line.event.as_str()),
        }
    }

    pub fn is_named_by(&self, line: &TraceLine) -> bool {
        self.fields.iter().any(|(name, value)| line.fields.get(*name) == Some(value))
    }
}
