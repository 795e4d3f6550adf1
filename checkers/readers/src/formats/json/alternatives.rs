//! Fields of an event that have other names than Jepsen's. They apply only if the fields with Jepsen's names are
//! missing.
//!
//! ```text
//!   {"client":0,"phase":"request","op":"put","args":["x",7],"ts":1764583200123}
//!   {"worker":0,"eventType":"OK","operation":{"type":"write","key":"x","value":7}}
//! ```

use shakedown_history::{EventType, Value};

use super::super::batch::ParsedProcess;
use super::super::call_arguments::key_and_value;
use super::super::column::Column;
use super::super::moment;
use super::super::names::{Name, Names};
use super::super::outcome::{is_success, word_of};
use super::super::table::{is_function, moment_of};
use crate::formats::event_type;

/// The meaning of such a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Alternative {
    Client,
    Operation,
    Event,
    /// The type of the event, or its function.
    Kind,
    Object,
    Argument,
    /// All arguments in one list or object.
    Arguments,
    Answer,
    Time,
    /// Tells whether an answer is a success. The number 0 is a success as a status, and a failure otherwise.
    Outcome {
        is_status: bool,
    },
}

impl Alternative {
    /// The meaning of a name that Jepsen does not use.
    pub fn named(name: &str) -> Option<Alternative> {
        let is = |other: &str| name.eq_ignore_ascii_case(other);
        if let Some(column) = Column::named(name) {
            return Some(match column {
                Column::Process => Alternative::Client,
                Column::Function => Alternative::Operation,
                // Servers log their `status` as well.
                Column::Type if is("status") || is("outcome") => Alternative::Outcome { is_status: true },
                Column::Type => Alternative::Event,
                Column::Key => Alternative::Object,
                Column::Value => Alternative::Argument,
                Column::Result => Alternative::Answer,
                Column::Success => Alternative::Outcome { is_status: false },
                Column::Time if is("timestamp") || is("ts") => Alternative::Time,
                _ => return None,
            });
        }
        match name {
            "kind" | "Kind" => Some(Alternative::Kind),
            "args" | "arguments" | "params" => Some(Alternative::Arguments),
            _ => None,
        }
    }
}

/// The fields of one event.
#[derive(Default)]
pub(super) struct Alternatives {
    client: Option<Value>,
    operation: Option<Value>,
    event: Option<Value>,
    kind: Option<Value>,
    key: Option<Value>,
    argument: Option<Value>,
    arguments: Option<Value>,
    answer: Option<Value>,
    time: Option<Value>,
    /// True if a field says that the operation did not succeed.
    pub is_refused: bool,
}

impl Alternatives {
    pub fn add(&mut self, field: Alternative, value: Value) {
        let known = match field {
            Alternative::Client => &mut self.client,
            Alternative::Operation => &mut self.operation,
            Alternative::Event => &mut self.event,
            Alternative::Kind => &mut self.kind,
            Alternative::Object => &mut self.key,
            Alternative::Argument => &mut self.argument,
            Alternative::Arguments => &mut self.arguments,
            Alternative::Answer => &mut self.answer,
            Alternative::Time => &mut self.time,
            Alternative::Outcome { is_status } => {
                self.is_refused |= match value {
                    Value::Int(code) if is_status => code >= 300,
                    word @ (Value::Bool(_) | Value::Int(_) | Value::Text(_)) => !is_success(&word_of(&word)),
                    _ => false,
                };
                return;
            }
        };
        *known = Some(value);
    }

    /// The type of the event. The flag is true if the type says only that the operation ended.
    pub fn event_type(&self) -> Option<(EventType, bool)> {
        let of = |name: &Option<Value>| match name {
            Some(Value::Text(name)) => {
                let named = event_type::spelled(name).or_else(|| event_type::of_phase(name))?;
                Some((named, event_type::is_end(name)))
            }
            _ => None,
        };
        of(&self.event).or_else(|| of(&self.kind))
    }

    pub fn process(&self, names: &mut Names) -> Option<ParsedProcess> {
        match self.client.as_ref()? {
            Value::Int(number) => u64::try_from(*number).ok().map(|number| ParsedProcess::numbered(number, names)),
            Value::Text(name) => ParsedProcess::named(name, names),
            _ => None,
        }
    }

    /// The time in nanoseconds. The flag is true for fractional seconds. Loggers have many notations, so one that is
    /// unknown is ignored.
    pub fn time(&self) -> Option<(u64, bool)> {
        match self.time.as_ref()? {
            Value::Int(number) => Some((u64::try_from(*number).ok()?, false)),
            Value::Decimal(number) => Some((moment::of_seconds(number.parse().ok()?)?, true)),
            Value::Text(text) if !moment::lacks_date(text) => moment_of(text, None),
            _ => None,
        }
    }

    /// The function of the event, with the key and the value if they are in the same object or in a list of arguments.
    /// `known` is the function under its usual name.
    pub fn operation(
        &mut self,
        known: Option<Name>,
        names: &mut Names,
    ) -> (Option<Name>, Option<Value>, Option<Value>) {
        let (mut function, mut key, mut value) = (None, self.key.take(), None);
        match self.operation.take() {
            Some(Value::Text(name)) => function = Some(name),
            Some(Value::Map(fields)) => {
                for (name, field) in fields {
                    let Value::Text(name) = name else { continue };
                    match (Column::named(&name), field) {
                        (Some(Column::Function | Column::Type), Value::Text(name)) => function = Some(name),
                        (None, Value::Text(text)) if matches!(&*name, "name" | "kind") => function = Some(text),
                        (Some(Column::Key), field) => key = key.or(Some(field)),
                        (Some(Column::Value | Column::Result), field) => value = value.or(Some(field)),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
        if let (None, Some(Value::Text(kind))) = (&function, &self.kind) {
            function = Some(kind.clone()).filter(|kind| is_function(kind));
        }
        let function = known.or_else(|| function.map(|name| names.id_of(&name)));
        if let (Some(function), Some(arguments)) = (function, self.arguments.take()) {
            let (first, others) = key_and_value(names.get(function), arguments);
            (key, value) = (key.or(first), value.or(others));
        }
        (function, key, value)
    }

    /// The value of the event under another name.
    pub fn value(&mut self, is_invocation: bool) -> Option<Value> {
        let answer = self.answer.take().filter(|_| !is_invocation);
        answer.or_else(|| self.argument.take())
    }
}
