//! **An initial value for each key**, given as a map: `{"1":10,"2":20}`.
//!
//! The checkers know one initial value for all keys. So in each key, its own initial value is replaced by one marker.
//! Checkers only compare the values of one key with each other, so the verdict stays the same.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Item, Operation, Value};
use crate::model::{ModelKind, VersionedRegister};
use crate::transactions::{self, Workload};

use super::{Question, Subject};

/// The initial values of keys. All other keys begin as nil.
#[derive(Clone, Debug)]
pub struct InitialByKey<'a> {
    /// By the name of the key, because JSON turns the keys of a map into text.
    values: FxHashMap<String, &'a Value>,
}

impl<'a> InitialByKey<'a> {
    /// The text that stands for the initial value of a key in sentences.
    pub(crate) const MARKER: &'static str = "the initial value";

    /// Returns the initial values if the question has a map that names a key of the history. A map that names no key,
    /// or that some operation reads or writes as a whole, is the one initial value of all keys.
    pub fn new(history: &History, question: &'a Question) -> Option<InitialByKey<'a>> {
        let Some(whole @ Value::Map(entries)) = &question.initial else { return None };
        let has_registers = has_registers(history, question);
        let initial = InitialByKey { values: entries.iter().map(|(key, value)| (name(key), value)).collect() };
        if question.subject.model_kind() == Some(ModelKind::Store) {
            return Some(initial);
        }

        let (mut names_key, mut is_value) = (false, false);
        for operation in history.operations().filter(|_| has_registers) {
            map_values(operation, &mut |key, value| {
                names_key = names_key || initial.of_key(key).is_some();
                is_value |= value == whole;
                Value::Nil
            });
        }
        (names_key && !is_value).then_some(initial)
    }

    /// The initial value of a key, if the map has one.
    pub(crate) fn of_key(&self, key: &Value) -> Option<&'a Value> {
        self.values.get(&name(key)).copied()
    }

    /// An equivalent history with the same operations, in which all keys begin with [`marker`].
    fn marked(&self, history: &History) -> History {
        let mut mark = |key: &Value, value: &Value| match value {
            _ if value == self.of_key(key).unwrap_or(&Value::Nil) => marker(),
            _ => with_nil_as_value(value),
        };
        history.rewritten(|operation| (operation.key().cloned(), map_values(operation, &mut mark)))
    }
}

/// Translates a question with an initial value for each key into one with a single initial value. Also makes the checkers
/// judge the reads of nil under an initial value, if the history has all answers.
pub(super) fn translated(history: &History, question: &Question) -> Option<(History, Question)> {
    // A store computes with its values, and takes the map itself.
    if question.subject.model_kind() == Some(ModelKind::Store) {
        return None;
    }

    if let Some(initial) = InitialByKey::new(history, question) {
        return Some((initial.marked(history), question.starting_at(marker())));
    }

    if !history.has_all_answers()
        || !has_registers(history, question)
        || transactions::unrecorded_reads(history, question.initial.as_ref()) == 0
    {
        return None;
    }
    let mut change = |_: &Value, value: &Value| with_nil_as_value(value);
    let history = history.rewritten(|operation| (operation.key().cloned(), map_values(operation, &mut change)));
    Some((history, question.clone()))
}

fn has_registers(history: &History, question: &Question) -> bool {
    match question.subject {
        Subject::Objects(model) if model.kind() == ModelKind::MultiRegister => true,
        Subject::Objects(model) => model.is_register() && VersionedRegister::new(history, None).is_none(),
        subject => subject == Subject::Transactions(Workload::RwRegister),
    }
}

/// With an initial value, checkers would skip a read of nil as one that was not recorded. No file contains
/// the number that takes its place, and sentences show it as `nil`.
fn with_nil_as_value(value: &Value) -> Value {
    if *value == Value::Nil { Value::Decimal("nil".into()) } else { value.clone() }
}

/// No file contains this number, and sentences show it without quotes.
fn marker() -> Value {
    Value::Decimal(InitialByKey::MARKER.into())
}

fn name(key: &Value) -> String {
    match key {
        Value::Text(text) => text.to_string(),
        key => key.to_string(),
    }
}

/// Returns the argument and the result of an operation, with each value of a key replaced by `change(key, value)`.
fn map_values(operation: Operation<'_>, change: &mut dyn FnMut(&Value, &Value) -> Value) -> [Value; 2] {
    let [argument, result] = [operation.argument_id(), operation.result_id()].map(|id| operation.history().item(id));
    // The answer to a change usually repeats its argument.
    let with_answer = |changed: Value| [changed.clone(), if result == argument { changed } else { result.to_value() }];
    let key = operation.key().unwrap_or(&Value::Nil);
    match (operation.function(), argument.as_pair()) {
        ("read", _) => [argument.to_value(), change(key, &result.to_value())],
        ("write", _) => with_answer(change(key, &argument.to_value())),
        ("cas", Some((expected, new))) => {
            with_answer(Value::pair(change(key, &expected.to_value()), change(key, &new.to_value())))
        }
        _ => [argument, result].map(|steps| match steps {
            Item::List(steps) => Value::List(steps.iter().map(|step| map_step(step, change)).collect()),
            other => other.to_value(),
        }),
    }
}

/// The same for a step of a transaction: `[r KEY VALUE]` or `[w KEY VALUE]`.
fn map_step(step: Item<'_>, change: &mut dyn FnMut(&Value, &Value) -> Value) -> Value {
    let step = step.to_value();
    let Value::List(parts) = &step else { return step };
    match &**parts {
        [word @ Value::Text(_), key, rest @ ..] if rest.len() <= 1 => {
            Value::List([word.clone(), key.clone(), change(key, rest.first().unwrap_or(&Value::Nil))].into())
        }
        _ => step,
    }
}
