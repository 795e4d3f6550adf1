//! Values on the command line, as in `--initial 0`: parses them, and formats them so that they can be typed.

use crate::Value;
use crate::json::{parse_json, write_value};
use crate::text::{with_typed_bytes, with_unicode_escapes};

/// Parses a value: JSON, EDN's nil and keywords, or plain text.
pub fn parse_value(text: &str) -> Value {
    if text == "nil" {
        return Value::Nil;
    }

    let text = &with_typed_bytes(text);
    parse_json(text).unwrap_or_else(|_| Value::text(text.strip_prefix(':').unwrap_or(text)))
}

/// Formats a value for `--initial`, as JSON where plain text would mean something else.
pub fn typed(initial: &Value) -> String {
    let plain = initial.to_string();
    let mut json = Vec::new();
    if parse_value(&plain) == *initial || write_value(initial, &mut json).is_err() {
        return plain;
    }
    with_unicode_escapes(&String::from_utf8_lossy(&json))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_values_are_parsed_as_the_same_value() {
        let list = Value::List([Value::Int(1), Value::text("a b"), Value::Nil].into());
        let map = Value::map(vec![(Value::Int(1), list.clone()), (Value::text("a"), Value::Nil)]).expect("keys differ");
        for initial in
            [map, Value::Int(-1), Value::text("0"), Value::text("it's"), Value::text(":a"), Value::Bool(true), list]
        {
            assert_eq!(parse_value(&typed(&initial)), initial, "{}", typed(&initial));
        }
    }
}
