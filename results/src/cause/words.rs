//! Formats writes, keys and values for the sentences of causes.

use serde_json::Value as Json;
use shakedown_checkers::Value;

use super::facts::Seen;
use crate::page::text::{clipped, operation_words};

/// Describes a write: `the write of 5`, `the delete`, `the replacement of 3 by 5`.
pub fn write_words(seen: &Seen<'_>) -> String {
    let operation = seen.operation;
    if let ("cas", Some((old, new))) = (operation.function(), operation.argument().as_pair()) {
        return format!("the replacement of {} by {}", short(old), short(new));
    }
    match (operation.function(), operation.argument()) {
        ("add", value) => format!("the addition of {}", short(value)),
        ("write", Value::Nil) => "the delete".to_owned(),
        ("write", value) => format!("the write of {}", clipped(&value.to_string(), 40)),
        _ => format!("“{}”", clipped(&operation_words(operation), 40)),
    }
}

/// Formats a key of the trace like one of the history.
pub fn written(key: &Json) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Formats a value. `nil` becomes `nothing`, which readers who are new to the system understand.
pub fn short(value: &Value) -> String {
    if *value == Value::Nil { "nothing".to_owned() } else { clipped(&value.to_string(), 40) }
}
