//! The content of a field. It stays text until a model says what it expects, so that no digit is lost.

use std::borrow::Cow;

use serde_json::value::RawValue;
use shakedown_history::Value;
use shakedown_history::internal::{number_in, parse_json};

use super::json_error;
use super::record::{Named, object_at};
use crate::edn::Forms;
use crate::edn::token::{Bracket, Token};
use crate::edn::value::Depth;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Cell<'a> {
    /// A well-formed JSON value.
    Json(&'a str),
    /// Text without a type, from a table or a line of a log.
    Bare(Cow<'a, str>),
    /// A well-formed value in EDN.
    Edn(&'a str),
}

/// The kind of a [`Cell`], without its content.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Syntax {
    Json,
    Bare,
    Edn,
}

impl Syntax {
    #[inline]
    pub(crate) fn cell(self, source: &str) -> Cell<'_> {
        match self {
            Syntax::Json => Cell::Json(source),
            Syntax::Bare => Cell::bare(source),
            Syntax::Edn => Cell::Edn(source),
        }
    }
}

/// How databases, data frames and people write a cell without a value.
const MISSING: [&str; 10] = ["", "NULL", "null", "None", "NaN", "nan", "nil", "<nil>", "(nil)", "\\N"];

impl<'a> Cell<'a> {
    pub(crate) fn bare(text: impl Into<Cow<'a, str>>) -> Cell<'a> {
        Cell::Bare(text.into())
    }

    pub(crate) fn syntax(&self) -> Syntax {
        match self {
            Cell::Json(_) => Syntax::Json,
            Cell::Bare(_) => Syntax::Bare,
            Cell::Edn(_) => Syntax::Edn,
        }
    }

    pub(crate) fn is_bare(&self) -> bool {
        matches!(self, Cell::Bare(_))
    }

    /// The text without quotes. It is empty if the cell has no value; lists and objects are in JSON.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        match self {
            Cell::Json("null") | Cell::Edn("nil") => "".into(),
            Cell::Edn(edn) if edn.starts_with('"') => self.value().map_or((*edn).into(), |text| text_of(text).into()),
            Cell::Edn(edn) => edn.trim_start_matches(':').into(),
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

    /// The cell as it is written.
    pub(crate) fn source(&self) -> &str {
        match self {
            Cell::Json(source) | Cell::Edn(source) => source,
            Cell::Bare(source) => source,
        }
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Cell::Json(json) => matches!(*json, "null" | "\"\""),
            _ => self.text().is_empty(),
        }
    }

    /// True for a null, and for a blank cell of a table.
    pub(crate) fn is_null(&self) -> bool {
        self.is_empty() && !self.is_quoted()
    }

    /// True for the content that languages such as Go give to a field that was not set.
    pub(crate) fn is_zero(&self) -> bool {
        self.is_empty()
            || !self.is_quoted() && matches!(&*self.text(), "0" | "0.0" | "false" | "False" | "FALSE" | "[]" | "{}")
    }

    pub(crate) fn is_edn(&self) -> bool {
        matches!(self, Cell::Edn(_))
    }

    /// The text without the colon of a keyword.
    pub(crate) fn into_word(self) -> Cow<'a, str> {
        match self {
            Cell::Json(json) if json.starts_with('"') && !json.contains('\\') => {
                json[1..json.len() - 1].trim_start_matches(':').into()
            }
            Cell::Json(number) if number.starts_with(|first: char| first.is_ascii_digit()) => number.into(),
            other => other.text().trim_start_matches(':').to_owned().into(),
        }
    }

    pub(crate) fn is_quoted(&self) -> bool {
        matches!(self, Cell::Json(text) | Cell::Edn(text) if text.starts_with('"'))
    }

    /// True for a list or an object.
    pub(crate) fn is_nested(&self) -> bool {
        matches!(self, Cell::Json(text) | Cell::Edn(text) if text.starts_with(['{', '[', '(']))
    }

    pub(crate) fn is_list(&self) -> bool {
        matches!(self, Cell::Json(text) | Cell::Edn(text) if text.starts_with(['[', '(']))
    }

    /// The fields of an object, or the items of a list under their positions. A cell of a table may hold JSON.
    pub(crate) fn contents(&self) -> Vec<Named<'a>> {
        let contents = match *self {
            Cell::Json(json) | Cell::Bare(Cow::Borrowed(json)) if json.starts_with('[') => {
                let items: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
                Some(by_position(items.into_iter().map(|item| Cell::Json(item.get()))))
            }
            Cell::Json(json) | Cell::Bare(Cow::Borrowed(json)) => Cell::Json(json).fields(),
            Cell::Edn(edn) => edn_contents(edn).map(|(contents, _)| contents),
            Cell::Bare(_) => None,
        };
        contents.unwrap_or_default()
    }

    /// The fields of a map in EDN that ends a line, after any prefix.
    pub(crate) fn edn_fields_in(line: &'a str) -> Option<Vec<Named<'a>>> {
        let map = &line[line.find("{:")?..];
        let (fields, length) = edn_contents(map)?;
        // The rest of the line may hold another record, which would be lost.
        map[length..].chars().all(|char| char.is_whitespace() || "}])\"',".contains(char)).then_some(fields)
    }

    /// The fields, if the cell is an object.
    pub(crate) fn fields(&self) -> Option<Vec<Named<'a>>> {
        match self {
            Cell::Json(json) if json.starts_with('{') => object_at(json).ok().map(|(fields, _)| fields),
            _ => None,
        }
    }

    /// The cell as a value of a history.
    pub(crate) fn value(&self) -> Result<Value, String> {
        match self {
            Cell::Json("null") => Ok(Value::Nil),
            Cell::Json(json)
                if json.starts_with(|first| matches!(first, '1'..='9'))
                    && let Ok(number) = json.parse() =>
            {
                Ok(Value::Int(number))
            }
            Cell::Json(json) if self.is_quoted() && !json.contains('\\') => Ok(Value::text(&self.text())),
            Cell::Json(json) => {
                parse_json(json).map_err(|error| json_error::sentence(&error, "", "the end of the value"))
            }
            Cell::Bare(_) => Ok(value_of(&self.text())),
            Cell::Edn(edn) => Forms::new(edn).value_or_keyword().map(|(value, _)| value).map_err(|one| one.sentence),
        }
    }
}

fn text_of(value: Value) -> String {
    if let Value::Text(text) = value { text.into() } else { value.to_string() }
}

fn by_position<'a>(items: impl Iterator<Item = Cell<'a>>) -> Vec<Named<'a>> {
    items.enumerate().map(|(position, item)| Named::new(position.to_string(), item)).collect()
}

/// The contents of the map or the vector at the start of a text, and its length.
fn edn_contents(edn: &str) -> Option<(Vec<Named<'_>>, usize)> {
    let mut forms = Forms::new(edn);
    let (_, Token::Open(bracket)) = forms.first_token(Depth::TOP).ok()? else { return None };

    let mut items = Vec::new();
    while let Some((at, token)) = forms.item(bracket, Depth::TOP).ok()? {
        forms.skip(at, token, Depth::TOP).ok()?;
        items.push(Cell::Edn(edn[at..forms.at()].trim_end()));
    }

    let contents = match (bracket, items.as_chunks()) {
        (Bracket::Curly, (pairs, [])) => {
            pairs.iter().map(|[name, cell]| Named::new(name.clone().into_word(), cell.clone())).collect()
        }
        (Bracket::Square | Bracket::Round, _) => by_position(items.into_iter()),
        _ => return None,
    };
    Some((contents, forms.at()))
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

    match parse_json(text) {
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
