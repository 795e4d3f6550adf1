//! The meaning of `--initial` for one history: which value it stands for, and for which keys.

use shakedown_history::internal::parse_value;

use crate::check::Subject;
use crate::history::{Item, ValueId};
use crate::invariants::Invariant;
use crate::model::{Initial, ModelName};
use crate::{History, Value};

/// The initial value with the type that the history uses. A shell removes the quotes of `--initial "0"`, so the number
/// may stand for text. An object may stand for the text that encodes it.
pub fn spelled(initial: &Value, history: &History) -> Value {
    let is_read = |value: &Value| {
        let id = history.id_of(value);
        id.is_some() && history.operations().any(|one| one.function() == "read" && Some(one.result_id()) == id)
    };
    let other = match initial {
        Value::Int(number) => Value::text(&number.to_string()),
        Value::Text(text) => text.parse().map_or(Value::Nil, Value::Int),
        Value::Map(_) => {
            let mut all = (0..history.values().len() as u32).map(|id| history.item(ValueId(id)));
            return all.find_map(|item| encoding(initial, item)).unwrap_or_else(|| initial.clone());
        }
        _ => return initial.clone(),
    };
    if other != Value::Nil && !is_read(initial) && is_read(&other) { other } else { initial.clone() }
}

/// Finds text in a value that is the JSON of an object.
fn encoding(object: &Value, item: Item<'_>) -> Option<Value> {
    match item {
        Item::Text(text) if text.starts_with('{') && parse_value(text) == *object => Some(Value::text(text)),
        Item::List(items) => items.iter().find_map(|item| encoding(object, item)),
        _ => None,
    }
}

/// The initial values that a subject accepts.
pub(super) fn accepted(subject: Subject) -> Initial {
    match subject {
        Subject::Objects(model) => model.initial(),
        Subject::Invariant(Invariant::Counter | Invariant::Staleness) => Initial::Number,
        // For lists, `--initial` has its own error message.
        Subject::Transactions(_) => Initial::Any,
        _ => Initial::Fixed,
    }
}

/// Lists the models that accept an initial value.
pub(super) fn models() -> String {
    let models = ModelName::all().filter(|model| model.initial() != Initial::Fixed);
    let names: Vec<&str> = models.map(|model| model.name()).collect();
    format!("{}, rw-register or staleness", names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    fn reading(answer: &str) -> History {
        let event = |kind: &str, value: &str| {
            format!("{{\"process\":1,\"type\":\"{kind}\",\"f\":\"read\",\"value\":{value}}}\n")
        };
        read("h", [event("invoke", "null"), event("ok", answer)].concat().as_bytes()).expect("it is well-formed")
    }

    #[test]
    fn an_initial_number_may_stand_for_text() {
        let history = reading("\"0\"");
        assert_eq!(spelled(&Value::Int(0), &history), Value::text("0"));
        assert_eq!(spelled(&Value::Int(1), &history), Value::Int(1));
    }

    #[test]
    fn an_initial_object_may_stand_for_text() {
        let object = parse_value(r#"{"a":1}"#);
        assert_eq!(spelled(&object, &reading(r#""{\"a\":1}""#)), Value::text(r#"{"a":1}"#));
        assert_eq!(spelled(&object, &reading(r#"{"a":1}"#)), object);
    }
}
