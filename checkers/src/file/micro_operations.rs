//! Supports transactions whose micro-operations are JSON objects, as applications log them.
//!
//! ```text
//!   [{"op":"write","key":"x","value":1}, {"op":"read","key":"y","value":2}]   ──►   [[w x 1] [r y 2]]
//! ```

use crate::history::Item;
use crate::{History, Value};

/// Rewrites micro-operations from objects to the lists that the models expect. *Cost:* almost none if the first
/// operation is not a list of objects.
pub(super) fn as_lists(history: History) -> History {
    let is_list_of_objects = |item: Item<'_>| match item {
        Item::List(items) => matches!(items.iter().next(), Some(Item::Map(_))),
        _ => false,
    };
    let first = history.operations().next();
    match first.is_some_and(|first| is_list_of_objects(history.item(first.argument_id()))) {
        true => history.with_values(|value| transaction(value).unwrap_or_else(|| value.clone())),
        false => history,
    }
}

fn transaction(value: &Value) -> Option<Value> {
    let Value::List(items) = value else { return None };
    let operations: Option<Vec<Value>> = items.iter().map(operation).collect();
    operations.filter(|operations| !operations.is_empty()).map(|operations| Value::List(operations.into()))
}

fn operation(value: &Value) -> Option<Value> {
    let Value::Map(fields) = value else { return None };
    let field = |names: &[&str]| {
        let is_one = |name: &Value| matches!(name, Value::Text(name) if names.contains(&&*name.to_ascii_lowercase()));
        fields.iter().find(|(name, _)| is_one(name)).map(|(_, value)| value.clone())
    };
    let Value::Text(word) = field(&["f", "op", "type", "operation", "kind", "action"])? else { return None };
    let word = match &*word.to_ascii_lowercase() {
        "read" | "get" | "r" => "r",
        "write" | "put" | "set" | "w" => "w",
        "append" => "append",
        _ => return None,
    };
    let (key, value) = (field(&["key", "k"])?, field(&["value", "val", "v", "result"]).unwrap_or(Value::Nil));
    Some(Value::List([Value::text(word), key, value].into()))
}

#[cfg(test)]
mod tests {
    use crate::history::read;

    use super::*;

    #[test]
    fn operations_may_be_objects() {
        let value = r#"[{"op":"PUT","key":"x","value":1},{"op":"get","key":"y"}]"#;
        let text = format!("{{\"process\":0,\"type\":\"invoke\",\"f\":\"txn\",\"value\":{value}}}");
        let history = as_lists(read("h", text.as_bytes()).expect("the history is well-formed"));
        let arguments: Vec<String> = history.operations().map(|one| one.argument().to_string()).collect();
        assert_eq!(arguments, ["[[w x 1] [r y nil]]"]);
    }
}
