//! Arguments that are recorded as a list, in the order in which client libraries take them, or as an object.
//!
//! ```text
//!   "op":"put","args":["x",7]                   key x, value 7
//!   "op":"get","args":["x"]                     key x
//!   "op":"write","args":[7]                     value 7
//!   "op":"put","args":{"key":"x","value":7}     key x, value 7
//! ```

use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;

use super::column::Column;

/// The number of arguments besides the key, for functions of registers. Others may take any number.
fn arguments_besides_key(function: &str) -> Option<usize> {
    use StoreFunction::{Append, Cas, Delete, Exists, Get, Put, PutIfAbsent, Swap};
    match StoreFunction::named(function).filter(|_| function != "remove")? {
        Get | Exists | Delete => Some(0),
        Put | Swap | PutIfAbsent | Append => Some(1),
        Cas => Some(2),
        _ => None,
    }
}

/// Refuses a list with more than a key and the usual arguments. It would count as one value without a key.
pub(crate) fn refuse_options(function: &str, arguments: &Value) -> Result<(), String> {
    match (arguments, arguments_besides_key(function)) {
        (Value::List(items), Some(others)) if items.len() > others + 1 => Err(format!(
            "found {} arguments of {function}: expected at most {}; record each option in a field of its own",
            items.len(),
            others + 1
        )),
        _ => Ok(()),
    }
}

/// Splits off the key if the arguments begin with one.
pub(crate) fn split<T>(function: &str, mut arguments: Vec<T>) -> (Option<T>, Vec<T>) {
    let has_key = arguments_besides_key(function).is_some_and(|others| arguments.len() == others + 1);
    let key = has_key.then(|| arguments.remove(0));
    (key, arguments)
}

/// The key and the value among the arguments of a function.
pub(super) fn key_and_value(function: &str, arguments: Value) -> (Option<Value>, Option<Value>) {
    match arguments {
        Value::List(items) => {
            let (key, mut others) = split(function, items.into_vec());
            let value = if others.len() > 1 { Some(Value::List(others.into())) } else { others.pop() };
            (key, value)
        }
        Value::Map(fields) => {
            let is_of = |name: &Value, column| matches!(name, Value::Text(name) if Column::named(name) == Some(column));
            let (keys, others): (Vec<_>, Vec<_>) =
                fields.into_vec().into_iter().partition(|(name, _)| is_of(name, Column::Key));
            let key = keys.into_iter().next().map(|(_, key)| key);
            let value = match others.iter().find(|(name, _)| is_of(name, Column::Value)) {
                Some((_, value)) => Some(value.clone()),
                // The two values of a cas.
                None => (!others.is_empty()).then(|| Value::Map(others.into())),
            };
            (key, value)
        }
        other => (None, Some(other)),
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    /// Clients write to two keys, and one reads the first value of `x` again.
    #[test]
    fn keys_and_values_are_found_among_arguments() {
        let operations = [
            ("put", r#"["x",1]"#, "null"),
            ("put", r#"["y",2]"#, "null"),
            ("cas", r#"["x",1,3]"#, "true"),
            ("get", r#"["x"]"#, "3"),
        ];
        let named = [
            ("put", r#"{"key":"x","value":1}"#, "null"),
            ("put", r#"{"key":"y","value":2}"#, "null"),
            ("cas", r#"{"key":"x","old":1,"new":3}"#, "true"),
            ("get", r#"{"key":"x"}"#, "3"),
        ];
        let expected = ["put x 1", "put y 2", "cas x [1 3]", "get x nil"];
        let record = |(n, (function, arguments, result)): (usize, &(&str, &str, &str))| {
            format!(
                "{{\"client\":0,\"op\":\"{function}\",\"args\":{arguments},\"result\":{result},\"start\":1{n}1,\"end\":1{n}2}}\n"
            )
        };
        let event = |(function, arguments, result): &(&str, &str, &str)| {
            format!(
                "{{\"process\":0,\"type\":\"invoke\",\"f\":\"{function}\",\"args\":{arguments}}}\n\
                 {{\"process\":0,\"type\":\"ok\",\"f\":\"{function}\",\"args\":{arguments},\"result\":{result}}}\n"
            )
        };
        let texts = [
            operations.iter().enumerate().map(record).collect::<String>(),
            named.iter().enumerate().map(record).collect(),
            operations.iter().map(event).collect(),
        ];
        for text in texts {
            let history = read("h", text.as_bytes()).unwrap_or_else(|error| panic!("{error}"));
            let seen: Vec<String> = history
                .operations()
                .map(|one| format!("{} {} {}", one.function(), one.key().unwrap(), one.argument()))
                .collect();
            assert_eq!(seen, expected, "{text}");
        }
    }
}
