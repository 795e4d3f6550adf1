//! Operations whose parts are objects of their own.
//!
//! ```text
//!   {"client":0,"op":{"type":"write","key":"x","value":7},"result":{"ok":true},"start":10,"end":20}
//!   {"client":0,"request":{"type":"read","key":"x"},"response":{"status":"ok","value":7},"times":{"start":10,"end":20}}
//! ```

use serde_json::{Map, Value};

use super::super::column::Column;

/// True for an object with the start and the end of an operation.
pub(crate) fn holds_times(name: &str) -> bool {
    ["times", "timing", "timings", "timestamps"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// True for an object that describes a request.
pub(crate) fn holds_request(name: &str) -> bool {
    ["request", "req"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// The operations of a transaction, in a record that names no function: `{"session":0,"ops":[…],"start":10,"end":20}`.
pub(crate) fn holds_operations(name: &str) -> bool {
    name.eq_ignore_ascii_case("ops") || name.eq_ignore_ascii_case("operations")
}

/// An object with the fields of all its parts. Returns `None` if it has no such parts.
pub(super) fn flattened(object: &Map<String, Value>) -> Option<Map<String, Value>> {
    let is_operation = |name: &str| holds_request(name) || Column::named(name) == Some(Column::Function);
    let parts = || object.iter().filter_map(|(name, value)| Some((name, value.as_object()?)));
    let has_function = object.iter().any(|(name, value)| value.is_string() && is_operation(name));
    let has_operation = parts().any(|(name, _)| is_operation(name));
    let has_value = object.iter().any(|(name, value)| Column::named(name) == Some(Column::Value) && !value.is_null());
    let is_reply = |name: &str, fields: &Map<String, Value>| {
        Column::named(name) == Some(Column::Result)
            && (has_operation || holds_reply(fields) || has_value && fields.keys().all(|name| describes_reply(name)))
    };
    let operations = object.iter().find(|(name, value)| holds_operations(name) && value.is_array());
    let operations = operations.filter(|_| !has_function && !has_operation);
    if operations.is_none()
        && !parts().any(|(name, fields)| is_operation(name) || holds_times(name) || is_reply(name, fields))
    {
        return None;
    }
    let mut flat = Map::new();
    if let Some((_, operations)) = operations {
        flat.extend([("f".to_owned(), "txn".into()), ("value".to_owned(), operations.clone())]);
    }
    for (name, value) in parts().filter(|(name, _)| is_operation(name)).flat_map(|(_, fields)| fields) {
        let names_function = !has_function && matches!(&*name.to_ascii_lowercase(), "type" | "name" | "kind");
        flat.insert(if names_function { "f".to_owned() } else { name.clone() }, value.clone());
    }
    for (name, value) in object.iter().filter(|(name, value)| !(value.is_object() && is_operation(name))) {
        let fields: Vec<(String, &Value)> = match value {
            Value::Object(reply) if is_reply(name, reply) => {
                let renamed = |name: &str| match Column::named(name) {
                    Some(Column::Value | Column::Result) => "result".to_owned(),
                    _ => name.to_owned(),
                };
                reply.iter().map(|(name, value)| (renamed(name), value)).collect()
            }
            Value::Object(times) if holds_times(name) => {
                times.iter().map(|(name, time)| (name.clone(), time)).collect()
            }
            _ => vec![(name.clone(), value)],
        };
        for (name, value) in fields {
            flat.entry(name).or_insert_with(|| value.clone());
        }
    }
    Some(flat)
}

/// True for a reply such as `{"value":7,"revision":3}`, and false for a document that a register holds.
fn holds_reply(fields: &Map<String, Value>) -> bool {
    let is_value = |name: &str| matches!(Column::named(name), Some(Column::Value | Column::Result));
    fields.keys().any(|name| is_value(name)) && fields.keys().all(|name| is_value(name) || describes_reply(name))
}

/// True for a field that says how a request went.
fn describes_reply(name: &str) -> bool {
    matches!(Column::named(name), Some(Column::Type | Column::Success | Column::Error))
        || ["version", "revision", "rev", "found", "exists"].contains(&name)
}
