//! Values on the command line, as in `--initial 0`: parses them, and formats them so that they can be typed.

use crate::Value;

/// Parses a value: JSON, EDN's nil and keywords, or plain text.
pub fn parse_value(text: &str) -> Value {
    fn of(json: serde_json::Value) -> Option<Value> {
        Some(match json {
            serde_json::Value::Null => Value::Nil,
            serde_json::Value::Bool(truth) => Value::Bool(truth),
            serde_json::Value::Number(number) => match number.as_i64() {
                Some(whole) => Value::Int(whole),
                None if number.as_f64()?.fract() == 0.0 => Value::Int(number.as_f64()? as i64),
                None => Value::Decimal(format!("{:?}", number.as_f64()?).into()),
            },
            serde_json::Value::String(text) => Value::text(&text),
            serde_json::Value::Array(items) => Value::List(items.into_iter().map(of).collect::<Option<_>>()?),
            serde_json::Value::Object(fields) => {
                // Readers take a name that spells a number as that number.
                let key = |name: String| match name.parse::<i64>() {
                    Ok(number) if number.to_string() == name => Value::Int(number),
                    _ => Value::text(&name),
                };
                let entries = fields.into_iter().map(|(name, value)| Some((key(name), of(value)?)));
                Value::map(entries.collect::<Option<_>>()?).ok()?
            }
        })
    }
    if text == "nil" {
        return Value::Nil;
    }
    let json = serde_json::from_str(text).ok().and_then(of);
    json.unwrap_or_else(|| Value::text(text.strip_prefix(':').unwrap_or(text)))
}

/// Formats a value for `--initial`, as JSON where plain text would mean something else.
pub fn typed(initial: &Value) -> String {
    let plain = initial.to_string();
    if parse_value(&plain) == *initial { plain } else { json(initial).map_or(plain, |json| json.to_string()) }
}

fn json(value: &Value) -> Option<serde_json::Value> {
    Some(match value {
        Value::Nil => serde_json::Value::Null,
        Value::Bool(truth) => (*truth).into(),
        Value::Int(number) => (*number).into(),
        Value::Text(text) => (&**text).into(),
        Value::List(items) => serde_json::Value::Array(items.iter().map(json).collect::<Option<_>>()?),
        Value::Map(entries) => {
            let name = |key: &Value| if let Value::Text(name) = key { name.to_string() } else { key.to_string() };
            let fields = entries.iter().map(|(key, value)| Some((name(key), json(value)?)));
            serde_json::Value::Object(fields.collect::<Option<_>>()?)
        }
        Value::Decimal(_) => return None,
    })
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
