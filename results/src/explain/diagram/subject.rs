//! The subject of a failure, such as a key or a transaction. Events that name it are more relevant than others.

use serde_json::Value as Json;
use shakedown_checkers::{Operation, Value};

use crate::record::trace::TraceLine;

pub struct Subject<'a> {
    field: Option<(&'a str, Json)>,
    /// The name of the event that broke an invariant.
    pub event: Option<&'a str>,
}

impl<'a> Subject<'a> {
    /// Takes the key of the wrong operation.
    pub fn of_operation(operation: Operation<'_>) -> Subject<'a> {
        let field = match operation.key() {
            Some(Value::Int(number)) => Some(("key", Json::from(*number))),
            Some(Value::Text(text)) => Some(("key", Json::String(text.to_string()))),
            _ => None,
        };
        Subject { field, event: None }
    }

    /// Takes the first number of the event that broke an invariant, because events name their subject first.
    pub fn of_trigger(trigger: Option<&'a TraceLine>) -> Subject<'a> {
        let number = trigger.and_then(|line| line.fields.iter().find(|(_, value)| value.is_number()));
        Subject {
            field: number.map(|(name, value)| (name.as_str(), value.clone())),
            event: trigger.map(|line| &*line.event),
        }
    }

    pub fn is_named_by(&self, line: &TraceLine) -> bool {
        self.field.as_ref().is_some_and(|(name, value)| line.fields.get(*name) == Some(value))
    }
}
