//! Labels a JSON message with its type and its scalar fields.

use serde_json::{Map, Value};
use shakedown_results::record::traffic::Label;

use super::label;

/// The fields that commonly hold the type of a message.
const TYPE_FIELDS: [&str; 8] = ["type", "kind", "method", "op", "cmd", "command", "action", "f"];
/// The number of fields that are shown at most.
const FIELDS: usize = 12;
/// The number of characters that are shown of a value.
const VALUE_LENGTH: usize = 24;

/// `None` unless the bytes are a JSON object, array or string.
pub(crate) fn label(bytes: &[u8]) -> Option<Label> {
    let (kind, detail) = summary(bytes)?;
    Some(label::with_whole(label::new(kind.as_deref().unwrap_or("JSON"), &detail), &whole(bytes)?))
}

/// The label of a message that is parsed already.
pub fn label_of_json(message: &Value) -> Label {
    let mut summary = Summary::default();
    summary.add("", message);
    let label = label::new(summary.kind.as_deref().unwrap_or("JSON"), &summary.words.join(" "));
    label::with_whole(label, &without_credentials(message.clone()).to_string())
}

/// The text of a JSON value without its credentials.
pub(crate) fn whole(bytes: &[u8]) -> Option<String> {
    Some(without_credentials(serde_json::from_slice(bytes).ok()?).to_string())
}

fn without_credentials(value: Value) -> Value {
    match value {
        Value::Array(elements) => elements.into_iter().map(without_credentials).collect(),
        Value::Object(mut fields) => {
            for (name, value) in &mut fields {
                *value =
                    if label::is_credential(name) { label::HIDDEN.into() } else { without_credentials(value.take()) };
            }
            Value::Object(fields)
        }
        scalar => scalar,
    }
}

/// Like [`label()`], as one text.
pub(crate) fn excerpt(bytes: &[u8]) -> Option<String> {
    summary(bytes).map(|(kind, detail)| format!("{} {detail}", kind.unwrap_or_default()).trim().to_owned())
}

fn summary(bytes: &[u8]) -> Option<(Option<String>, String)> {
    bytes.trim_ascii_start().first().filter(|first| b"{[\"".contains(first))?;
    let mut summary = Summary::default();
    match serde_json::from_slice(bytes).ok()? {
        // serde writes a variant without fields as a string.
        Value::String(name) if is_variant(&name) => summary.kind = Some(name),
        value => summary.add("", &value),
    }
    Some((summary.kind, summary.words.join(" ")))
}

/// True for the name of an enum's variant as serde writes it by default.
fn is_variant(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_uppercase()) && name.chars().all(|c| c.is_ascii_alphanumeric())
}

fn word(name: &str, value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    if name.is_empty() { text } else { format!("{name}={}", label::shortened(&text, VALUE_LENGTH)) }
}

#[derive(Default)]
struct Summary {
    kind: Option<String>,
    words: Vec<String>,
}

impl Summary {
    /// The recursion is bounded, because the parser limits the depth.
    fn add(&mut self, name: &str, value: &Value) {
        if self.words.len() >= FIELDS {
            return;
        }
        if label::is_credential(name) {
            self.words.push(format!("{name}={}", label::HIDDEN));
            return;
        }

        match value {
            Value::Object(fields) if !fields.is_empty() => self.add_fields(name, fields),
            Value::Array(elements) if !name.is_empty() && elements.iter().any(Value::is_object) => {
                self.words.push(format!("{name}={}", elements.len()));
            }
            _ => self.words.push(word(name, value)),
        }
    }

    fn add_fields(&mut self, name: &str, fields: &Map<String, Value>) {
        let is_outermost = name.is_empty() && self.kind.is_none() && self.words.is_empty();
        for (field, value) in fields {
            // serde writes a variant with content as an object whose only field has the name of the variant.
            let is_tag = fields.len() == 1 && (is_variant(field) || is_outermost && value.is_object());
            match value {
                Value::String(kind) if TYPE_FIELDS.contains(&&**field) => self.add_kind(kind),
                _ if is_tag => {
                    self.add_kind(field);
                    self.add("", value);
                }
                _ => self.add(field, value),
            }
        }
    }

    fn add_kind(&mut self, kind: &str) {
        match self.kind {
            None => self.kind = Some(kind.to_owned()),
            Some(_) => self.words.push(kind.to_owned()),
        }
    }
}
