//! Reads and writes values in JSON. Keys of objects are text, but represent other values if they contain JSON in the form
//! that [`write_value`] gives them.

use std::fmt;
use std::io;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::decimal::parse_decimal;
use crate::value::{KEY_NESTING, NESTING};
use crate::{Item, Value};

/// Parses a whole text as one value. Unlike [`AValue`], it keeps all digits of a number.
pub fn parse_json(text: &str) -> serde_json::Result<Value> {
    AValue::outermost().parse(text)
}

/// Converts the key of a JSON object to a value. A key that is itself JSON, exactly as this crate writes it, represents
/// that value: `"0"` is the number 0, `"[1,2]"` a list. Any other key is text. `keys` is the remaining nesting of keys.
pub(crate) fn key_of(text: &str, keys: usize) -> Value {
    fn inner(text: &str, keys: usize) -> Option<Value> {
        match text.as_bytes() {
            [b'-' | b'0'..=b'9' | b'"' | b'[' | b'{', ..] | b"null" | b"true" | b"false" if keys > 0 => {
                let value = AValue { keys: keys - 1, ..AValue::outermost() }.parse(text).ok()?;
                let mut written = Vec::with_capacity(text.len());
                write_nested(&value, keys - 1, &mut written).ok()?;
                (written == text.as_bytes()).then_some(value)
            }
            _ => None,
        }
    }
    inner(text, keys).unwrap_or_else(|| Value::text(text))
}

/// A value that may be nested `depth` levels deep, with `keys` levels of maps inside keys.
#[derive(Clone, Copy)]
pub struct AValue {
    depth: usize,
    keys: usize,
    /// True to take each value as text first, which is slower, because serde would round a decimal to a float.
    reads_digits: bool,
}

impl AValue {
    /// A value with the limits of a whole file.
    #[inline]
    pub fn outermost() -> AValue {
        AValue { depth: NESTING, keys: KEY_NESTING, reads_digits: false }
    }

    fn parse(self, text: &str) -> serde_json::Result<Value> {
        let mut pairs = text.as_bytes().array_windows();
        let reads_digits = pairs.any(|pair| matches!(pair, [b'0'..=b'9', b'.' | b'e' | b'E']));

        let mut json = serde_json::Deserializer::from_str(text);
        let value = AValue { reads_digits, ..self }.deserialize(&mut json)?;
        json.end().map(|()| value)
    }

    fn inner<E: serde::de::Error>(self) -> Result<AValue, E> {
        match self.depth.checked_sub(1) {
            Some(depth) => Ok(AValue { depth, ..self }),
            None => Err(E::custom(format_args!(
                "found a value nested more than {NESTING} levels deep: expected fewer levels"
            ))),
        }
    }
}

impl<'de> DeserializeSeed<'de> for AValue {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Value, D::Error> {
        if !self.reads_digits {
            return json.deserialize_any(self);
        }

        let text = <&RawValue>::deserialize(json)?.get();
        match parse_decimal(text) {
            Some(number) => Ok(number),
            None if text.contains(['.', 'e', 'E']) && text.starts_with(|first| matches!(first, '-' | '0'..='9')) => {
                Err(too_large(text))
            }
            None => serde_json::Deserializer::from_str(text).deserialize_any(self).map_err(D::Error::custom),
        }
    }
}

impl<'de> Visitor<'de> for AValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Nil)
    }

    fn visit_bool<E>(self, truth: bool) -> Result<Value, E> {
        Ok(Value::Bool(truth))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(Value::Int(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(i64::try_from(number).map_or_else(|_| Value::large(&number.to_string()), Value::Int))
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Value, E> {
        // The float is rounded, so the message does not quote it.
        Value::decimal(number).ok_or_else(|| too_large("a long number"))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(Value::text(text))
    }

    fn visit_string<E>(self, text: String) -> Result<Value, E> {
        Ok(Value::Text(text.into_boxed_str()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let inner = self.inner()?;
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(inner)? {
            list.push(item);
        }
        Ok(Value::List(list.into_boxed_slice()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let inner = self.inner()?;
        let mut map = Vec::new();
        while let Some(key) = entries.next_key_seed(AKey(self.keys))? {
            map.push((key, entries.next_value_seed(inner)?));
        }
        Value::map(map).map_err(|key| A::Error::custom(format_args!("found the key {key} twice: expected it once")))
    }
}

fn too_large<E: serde::de::Error>(number: &str) -> E {
    E::custom(format_args!("found {number}: expected a number that fits into 64 bits"))
}

struct AKey(usize);

impl<'de> DeserializeSeed<'de> for AKey {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Value, D::Error> {
        json.deserialize_str(self)
    }
}

impl Visitor<'_> for AKey {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(key_of(text, self.0))
    }
}

/// Writes a value as JSON.
pub fn write_value(value: &Value, out: &mut Vec<u8>) -> io::Result<()> {
    write_nested(value, KEY_NESTING, out)
}

/// Like [`write_value`] of [`Item::to_value`], but builds no lists.
pub(crate) fn write_item(item: Item<'_>, out: &mut Vec<u8>) -> io::Result<()> {
    match item {
        Item::Int(number) => write_number(number, out),
        Item::Text(text) => write_text(text, out),
        Item::List(items) => {
            out.push(b'[');
            for (n, item) in items.iter().enumerate() {
                if n > 0 {
                    out.push(b',');
                }
                write_item(item, out)?;
            }
            out.push(b']');
            Ok(())
        }
        other => write_value(&other.to_value(), out),
    }
}

/// Writes a value as JSON inside at most `keys` more map keys. The inverse of [`key_of`].
fn write_nested(value: &Value, keys: usize, out: &mut Vec<u8>) -> io::Result<()> {
    match value {
        Value::Nil => out.extend_from_slice(b"null"),
        Value::Bool(truth) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
        Value::Int(number) => write_number(number, out)?,
        Value::Decimal(number) if reads_back(number) => out.extend_from_slice(number.as_bytes()),
        Value::Decimal(text) | Value::Text(text) => write_text(text, out)?,
        Value::List(items) => {
            out.push(b'[');
            for (n, item) in items.iter().enumerate() {
                if n > 0 {
                    out.push(b',');
                }
                write_nested(item, keys, out)?;
            }
            out.push(b']');
        }
        Value::Map(entries) => {
            out.push(b'{');
            for (n, (key, value)) in entries.iter().enumerate() {
                if n > 0 {
                    out.push(b',');
                }
                write_map_key(key, keys, out)?;
                out.push(b':');
                write_nested(value, keys, out)?;
            }
            out.push(b'}');
        }
    }
    Ok(())
}

fn write_map_key(key: &Value, keys: usize, out: &mut Vec<u8>) -> io::Result<()> {
    if let Value::Text(text) = key
        && key_of(text, keys) == *key
    {
        return write_text(text, out);
    }
    let mut inner = Vec::new();
    write_nested(key, keys.saturating_sub(1), &mut inner)?;
    write_text(&String::from_utf8_lossy(&inner), out)
}

pub(crate) fn write_number(number: impl serde::Serialize, out: &mut Vec<u8>) -> io::Result<()> {
    Ok(serde_json::to_writer(out, &number)?)
}

pub(crate) fn write_text(text: &str, out: &mut Vec<u8>) -> io::Result<()> {
    Ok(serde_json::to_writer(out, text)?)
}

/// True if a JSON parser returns the same number, which excludes `NaN`, `1/2` and `1.50`.
fn reads_back(number: &str) -> bool {
    // An unsigned integer beyond the signed range.
    if number.parse::<u64>().is_ok() {
        return true;
    }
    parse_decimal(number).is_some_and(|read| matches!(read, Value::Decimal(read) if *read == *number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn map_keys_that_contain_json_are_parsed() {
        for (key, value) in [
            ("0", Value::Int(0)),
            ("-7", Value::Int(-7)),
            ("null", Value::Nil),
            ("1.5", Value::Decimal("1.5".into())),
            ("[1,\"x\"]", Value::pair(Value::Int(1), Value::text("x"))),
            ("\"0\"", Value::text("0")),
            ("007", Value::text("007")),
            ("1.50", Value::text("1.50")),
            ("[1, 2]", Value::text("[1, 2]")),
            ("nullable", Value::text("nullable")),
            ("x", Value::text("x")),
            ("", Value::text("")),
        ] {
            assert_eq!(key_of(key, KEY_NESTING), value, "{key}");
        }
    }
}
