//! The content of a field. It stays text until a model says what it expects, so that no digit is lost.

use std::borrow::Cow;

use serde::de::DeserializeSeed;
use shakedown_history::Value;
use shakedown_history::internal::{AValue, number_in};

use super::json_error;
use super::record::{Named, object_at};
use crate::edn::Forms;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Cell<'a> {
    /// A well-formed JSON value.
    Json(&'a str),
    /// Text without a type, from a table or a line of a log.
    Bare(Cow<'a, str>),
}

/// How databases, data frames and people write a cell without a value.
const MISSING: [&str; 9] = ["", "NULL", "null", "None", "NaN", "nan", "nil", "<nil>", "\\N"];

impl<'a> Cell<'a> {
    pub fn bare(text: impl Into<Cow<'a, str>>) -> Cell<'a> {
        Cell::Bare(text.into())
    }

    pub fn is_bare(&self) -> bool {
        matches!(self, Cell::Bare(_))
    }

    /// The text without quotes. It is empty if the cell has no value; lists and objects are in JSON.
    pub fn text(&self) -> Cow<'_, str> {
        match self {
            Cell::Json("null") => "".into(),
            Cell::Json(json) => match json.strip_prefix('"').and_then(|text| text.strip_suffix('"')) {
                Some(text) if text.bytes().any(|byte| byte == b'\\') => {
                    serde_json::from_str::<String>(json).map_or(text.into(), Cow::from)
                }
                text => text.unwrap_or(json).into(),
            },
            Cell::Bare(text) => match text.as_bytes() {
                [b'0'..=b'9'] | [b'0'..=b'9', .., b'0'..=b'9'] => Cow::Borrowed(text),
                _ => Some(text.trim()).filter(|text| !MISSING.contains(text)).unwrap_or_default().into(),
            },
        }
    }

    pub fn is_empty(&self) -> bool {
        match self {
            Cell::Json(json) => matches!(*json, "null" | "\"\""),
            Cell::Bare(_) => self.text().is_empty(),
        }
    }

    pub fn is_quoted(&self) -> bool {
        matches!(self, Cell::Json(json) if json.starts_with('"'))
    }

    /// True for a list or an object.
    pub fn is_nested(&self) -> bool {
        matches!(self, Cell::Json(json) if json.starts_with(['{', '[']))
    }

    /// The fields, if the cell is an object.
    pub fn fields(&self) -> Option<Vec<Named<'a>>> {
        match self {
            Cell::Json(json) if json.starts_with('{') => object_at(json).ok().map(|(fields, _)| fields),
            _ => None,
        }
    }

    /// The cell as a value of a history.
    pub fn value(&self) -> Result<Value, String> {
        match self {
            Cell::Json("null") => Ok(Value::Nil),
            Cell::Json(json) if self.is_quoted() && !json.contains('\\') => Ok(Value::text(&self.text())),
            Cell::Json(json) => {
                value_in(json).map_err(|error| json_error::sentence(&error, "", "the end of the value"))
            }
            Cell::Bare(_) => Ok(value_of(&self.text())),
        }
    }
}

fn value_in(json: &str) -> serde_json::Result<Value> {
    let mut json = serde_json::Deserializer::from_str(json);
    let value = AValue::outermost().deserialize(&mut json)?;
    json.end().map(|()| value)
}

/// Parses a single value as JSON or EDN, and otherwise returns it as text. Numbers that would lose a digit, such as
/// the version `1.10`, stay text: see [`spelling`](crate::spelling).
fn value_of(text: &str) -> Value {
    if text.is_empty() {
        return Value::Nil;
    }
    // A failed attempt to parse JSON is slow.
    if text.starts_with(char::is_alphabetic) && !matches!(text, "true" | "false" | "null" | "nil") {
        return Value::text(text);
    }

    match value_in(text) {
        // Data frames write whole numbers as `7.0` in columns that also have empty cells.
        Ok(Value::Int(_)) if number_in(text.strip_suffix(".0").unwrap_or(text)).is_none() => Value::text(text),
        Ok(Value::Decimal(number)) if *number != *text => Value::text(text),
        Ok(value) => value,
        Err(_) if text.starts_with(['[', '{', '(', '#', ':']) || text == "nil" => {
            let mut forms = Forms::new(text);
            let form = forms.value_or_keyword().ok().filter(|_| text[forms.at()..].trim().is_empty());
            form.map_or_else(|| Value::text(text), |(value, _)| value)
        }
        Err(_) => Value::text(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_parsed_as_values() {
        let cells = ["", " 7 ", "7.0", "7.5", "1.10", "12e3", "abc", "[1, 2]", "[1 2]", ":x", "None", "\"7\"", "1,5"];
        let values = cells.map(|text| Cell::bare(text).value().unwrap().to_string()).join(" ");
        assert_eq!(values, r#"nil 7 7 7.5 1.10 12e3 abc [1 2] [1 2] x nil "7" 1,5"#);
    }
}
