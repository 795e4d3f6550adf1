//! Converts between values and JSON.

use serde::de::DeserializeSeed;
use shakedown_history::Value;
use shakedown_history::internal::{AValue, write_value};

/// Parses a text that consists of a single JSON value.
pub(crate) fn value_in(text: &str) -> Option<Value> {
    let mut json = serde_json::Deserializer::from_str(text);
    let value = AValue::outermost().deserialize(&mut json).ok()?;
    json.end().ok().map(|()| value)
}

/// Converts a value to JSON, for use in a larger object.
pub(crate) fn json_of(value: &Value) -> serde_json::Value {
    let mut written = Vec::new();
    write_value(value, &mut written).ok().and_then(|()| serde_json::from_slice(&written).ok()).unwrap_or_default()
}
