//! The value of a field, from JSON or from a table.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::row_error::RowError;

/// The maximum length of a decimal number that an `f64` holds without losing digits.
const EXACT: usize = 15;

/// A value. Tables only have texts, which are parsed when a number is needed.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Cell<'a> {
    Whole(u64),
    Fraction(f64),
    Text(Cow<'a, str>),
    Bool(bool),
    /// The fields of a JSON object, in order.
    Object(Vec<(Cow<'a, str>, Cell<'a>)>),
    /// Null or an array.
    #[default]
    Other,
}

impl<'a> Cell<'a> {
    /// Parses the text of a table. Some tools write `-` for a missing value.
    pub fn of_text(text: impl Into<Cow<'a, str>>) -> Cell<'a> {
        let text: Cow<'a, str> = text.into();
        let trimmed = text.trim();
        match trimmed {
            "" | "-" | "null" | "NULL" | "NaN" => Cell::Other,
            _ => match (trimmed.parse(), trimmed.parse::<f64>()) {
                (Ok(number), _) => Cell::Whole(number),
                // Longer numbers may be identifiers, and rounding could make different ones equal.
                (_, Ok(number)) if number.is_finite() && trimmed.len() <= EXACT => Cell::Fraction(number),
                _ => Cell::Text(text),
            },
        }
    }

    /// The value as a number, also if it is written as text.
    pub fn number(&self) -> Option<f64> {
        match self {
            Cell::Whole(number) => Some(*number as f64),
            Cell::Fraction(number) => Some(*number),
            Cell::Text(text) => text.trim().parse().ok().filter(|number: &f64| number.is_finite()),
            Cell::Bool(_) | Cell::Object(_) | Cell::Other => None,
        }
    }

    pub fn text(&self) -> Option<Cow<'_, str>> {
        Some(match self {
            Cell::Text(text) => Cow::Borrowed(&**text),
            Cell::Whole(number) => Cow::Owned(number.to_string()),
            Cell::Fraction(number) => Cow::Owned(number.to_string()),
            Cell::Bool(truth) => Cow::Owned(truth.to_string()),
            Cell::Object(_) | Cell::Other => return None,
        })
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Cell<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Cell<'a>, D::Error> {
        deserializer.deserialize_any(AnyCell)
    }
}

struct AnyCell;

impl<'de> Visitor<'de> for AnyCell {
    type Value = Cell<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_u64<E>(self, number: u64) -> Result<Cell<'de>, E> {
        Ok(Cell::Whole(number))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Cell<'de>, E> {
        // Only negative numbers arrive here. They are kept as text, because some tracers write negative identifiers.
        Ok(Cell::Text(Cow::Owned(number.to_string())))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Cell<'de>, E> {
        Ok(Cell::Fraction(number))
    }

    fn visit_bool<E>(self, truth: bool) -> Result<Cell<'de>, E> {
        Ok(Cell::Bool(truth))
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Cell<'de>, E> {
        Ok(Cell::Text(Cow::Borrowed(text)))
    }

    fn visit_str<E>(self, text: &str) -> Result<Cell<'de>, E> {
        Ok(Cell::Text(Cow::Owned(text.to_owned())))
    }

    fn visit_unit<E>(self) -> Result<Cell<'de>, E> {
        Ok(Cell::Other)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Cell<'de>, A::Error> {
        let mut fields = Vec::with_capacity(8);
        while let Some((Cell::Text(name), value)) = map.next_entry()? {
            fields.push((name, value));
        }
        Ok(Cell::Object(fields))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Cell<'de>, A::Error> {
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(Cell::Other)
    }
}

/// Returns the fields of a line that is a JSON object.
pub(crate) fn json_fields(line: &str) -> Result<Vec<(Cow<'_, str>, Cell<'_>)>, RowError> {
    match serde_json::from_str(line) {
        Ok(Cell::Object(fields)) => Ok(fields),
        Ok(_) => Err(RowError::Other("it is not a JSON object".to_owned())),
        Err(error) => Err(RowError::Other(error.to_string())),
    }
}
