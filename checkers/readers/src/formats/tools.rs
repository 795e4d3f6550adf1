//! The notations of etcd's robustness tests, of Chronos, and of Porcupine's examples.

use shakedown_history::internal::is_zero;
use shakedown_history::{EventType, Item, Value};

use crate::records::Cell;

pub(crate) fn is_of_etcd(input: &Cell<'_>) -> bool {
    const REQUESTS: [&str; 6] = ["Txn", "Range", "LeaseGrant", "LeaseRevoke", "Defragment", "Compact"];
    let Some(fields) = input.text().contains("\"Type\"").then(|| input.fields()).flatten() else { return false };

    let kind = fields.iter().find(|named| named.name == "Type").map(|named| named.cell.text()).unwrap_or_default();
    let requests = || fields.iter().filter(|named| REQUESTS.contains(&&*named.name));
    requests().count() >= 3 || requests().any(|named| named.name.eq_ignore_ascii_case(&kind))
}

/// The model `etcd` interprets whole requests and responses. Its tests record a missing answer as `Error`,
/// but one about a compacted or future revision is an answer.
pub(crate) fn of_etcd(request: Value, response: Value) -> (Value, Value, EventType) {
    if let Some(error @ Value::Text(text)) = field(&response, "Error")
        && text.contains("required revision")
    {
        let refusal = Value::Map([(Value::text("ClientError"), error.clone())].into());
        return (without_nulls(request), refusal, EventType::Ok);
    }

    let is_unknown = response == Value::Nil || field(&response, "Error").is_some_and(|error| !is_zero(error));
    (without_nulls(request), without_nulls(response), if is_unknown { EventType::Info } else { EventType::Ok })
}

/// True if a request without an answer is marked as one that took effect.
pub(crate) fn is_persisted(response: &Value) -> bool {
    field(response, "Persisted") == Some(&Value::Bool(true))
}

/// Removes the fields without a value, which are most of those that etcd's tests record.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Map(fields) => {
            let fields = fields.into_iter().filter(|(_, value)| *value != Value::Nil);
            Value::Map(fields.map(|(name, value)| (name, without_nulls(value))).collect())
        }
        Value::List(items) => Value::List(items.into_iter().map(without_nulls).collect()),
        plain => plain,
    }
}

/// Converts steps such as `{"t":"w","k":7,"v":1}`.
pub(crate) fn of_chronos(steps: &Value) -> Result<Value, String> {
    let step = |step: &Value| {
        let word = match &*field(step, "t")?.to_string() {
            "a" | "append" => "append",
            "r" => "r",
            "w" => "w",
            _ => return None,
        };
        // Version 0 is the initial value.
        let value = field(step, "v").filter(|value| word != "r" || **value != Value::Int(0));
        Some(Value::List([Value::text(word), field(step, "k")?.clone(), value.cloned().unwrap_or_default()].into()))
    };

    let converted = if let Value::List(steps) = steps { steps.iter().map(step).collect() } else { None };
    converted
        .map(Value::List)
        .ok_or_else(|| format!(r#"found {steps} as the operations of a transaction: expected {{"t":"w","k":7,"v":1}}"#))
}

/// Derives the argument of operations on a log from their result, by removing the offsets: `["send","k",[0,7]]` becomes
/// `["send","k",7]`. Returns `None` if nothing is sent.
pub(crate) fn without_offsets(answer: Item<'_>) -> Option<Value> {
    let Item::List(steps) = answer else { return None };
    let is_send = |step: Item<'_>| matches!(step, Item::List(parts) if parts.iter().next() == Some(Item::Text("send")));
    if !steps.iter().any(is_send) {
        return None;
    }

    let without_offset = |mut step: Value| {
        if let Value::List(parts) = &mut step
            && let [Value::Text(word), _, place] = &mut **parts
            && let ("send", Some((_, message))) = (&**word, place.as_pair())
        {
            *place = message.clone();
        }
        step
    };
    Some(Value::List(steps.iter().map(Item::to_value).map(without_offset).collect()))
}

/// The function that a number or a truth value stands for in Porcupine's examples.
pub(crate) fn usual_function(word: &str) -> Option<&'static str> {
    match word {
        "0" | "true" => Some("get"),
        "1" | "false" => Some("put"),
        "2" => Some("append"),
        _ => None,
    }
}

/// Reads the kind of one of Porcupine's events.
pub(crate) fn is_return(kind: &str) -> Option<bool> {
    match &*kind.to_ascii_lowercase() {
        "false" | "0" | "call" | "callevent" | "invoke" => Some(false),
        "true" | "1" | "return" | "returnevent" => Some(true),
        _ => None,
    }
}

fn field<'a>(map: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = map else { return None };
    fields.iter().find(|(known, _)| matches!(known, Value::Text(known) if **known == *name)).map(|(_, value)| value)
}
