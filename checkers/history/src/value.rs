//! Values of operations.

use std::fmt;

use crate::text::{in_quotes, unescaped_byte};

/// An argument, a result or a key of an operation.
///
/// EDN keywords (`:x`) become text (`x`), so that a history is the same in EDN and in JSON.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub enum Value {
    /// No value: JSON's `null`, EDN's `nil`.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A number that is not an integer, or exceeds 64 bits, with all its digits. Checkers only compare such numbers.
    Decimal(Box<str>),
    /// A string, symbol or keyword.
    Text(Box<str>),
    /// A vector or list.
    List(Box<[Value]>),
    /// A map, sorted by key. A set is a map from each element to itself.
    Map(Box<[(Value, Value)]>),
}

impl Value {
    /// Creates a text value.
    pub fn text(text: &str) -> Value {
        Value::Text(text.into())
    }

    /// Creates a list of two values, such as the argument of `cas`.
    pub fn pair(first: Value, second: Value) -> Value {
        Value::List(Box::new([first, second]))
    }

    /// The two elements of a list of length two.
    #[inline]
    pub fn as_pair(&self) -> Option<(&Value, &Value)> {
        match self {
            Value::List(items) => match &**items {
                [first, second] => Some((first, second)),
                _ => None,
            },
            _ => None,
        }
    }

    /// A description of the type for messages: `a number`.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Nil => "nil",
            Value::Bool(_) => "a boolean",
            Value::Int(_) | Value::Decimal(_) => "a number",
            Value::Text(_) => "text",
            Value::List(_) => "a list",
            Value::Map(_) => "a map",
        }
    }
}

#[doc(hidden)]
impl Value {
    /// Creates a map with sorted entries, or returns a key that appears twice.
    pub fn map(mut entries: Vec<(Value, Value)>) -> Result<Value, Value> {
        entries.sort_unstable();
        match entries.windows(2).position(|pair| pair[0].0 == pair[1].0) {
            Some(twice) => Err(entries.swap_remove(twice).0),
            None => Ok(Value::Map(entries.into_boxed_slice())),
        }
    }

    /// Creates an integer of more than 64 bits from its digits.
    pub fn large(digits: &str) -> Value {
        let (sign, digits) = digits.strip_prefix('-').map_or(("", digits), |digits| ("-", digits));
        let digits = digits.trim_start_matches(['+', '0']);
        Value::Decimal(format!("{sign}{digits}").into())
    }

    /// Converts a float. Integral values become integers (`100.0` and `1e2` are 100), others get their shortest decimal
    /// form. Returns `None` from 2^63 on, where floats cannot represent all integers.
    pub fn decimal(number: f64) -> Option<Value> {
        let fits = number.abs() < 9_223_372_036_854_775_808.0;
        fits.then(|| match number.fract() == 0.0 {
            true => Value::Int(number as i64),
            false => Value::Decimal(format!("{number:?}").into()),
        })
    }

    /// The heap memory of the value, in bytes.
    pub fn heap_bytes(&self) -> usize {
        match self {
            Value::Nil | Value::Bool(_) | Value::Int(_) => 0,
            Value::Decimal(text) | Value::Text(text) => ALLOCATION + text.len(),
            Value::List(items) => {
                ALLOCATION + items.iter().map(|item| size_of::<Value>() + item.heap_bytes()).sum::<usize>()
            }
            Value::Map(entries) => {
                let entry =
                    |(key, value): &(Value, Value)| size_of::<(Value, Value)>() + key.heap_bytes() + value.heap_bytes();
                ALLOCATION + entries.iter().map(entry).sum::<usize>()
            }
        }
    }
}

impl From<i64> for Value {
    #[inline]
    fn from(number: i64) -> Value {
        Value::Int(number)
    }
}

/// The approximate overhead of each allocation, in bytes.
const ALLOCATION: usize = 16;

/// The maximum nesting of values in a file, low enough for every reader to stay within its stack.
pub const NESTING: usize = 100;

/// The maximum nesting of maps inside keys of maps. Text is escaped again at each level, which doubles its length.
pub const KEY_NESTING: usize = 4;

/// True for text that needs quotes, because its extent or type would be unclear.
fn is_not_plain(text: &str) -> bool {
    // Invisible characters and those that change the text direction must be visible.
    let turns =
        |c: char| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    text.is_empty()
        || text.contains(|c: char| c != ' ' && c.is_whitespace() || c.is_control() || turns(c))
        || text.contains(|c| unescaped_byte(c).is_some())
        || text.contains(' ') && !is_rust_value(text)
        || text.parse::<i64>().is_ok()
        || matches!(text, "nil" | "true" | "false")
}

/// True for text as Rust prints a value, such as `Seat { row: 1 }` or `[1, 2]`. Its brackets show where it ends.
fn is_rust_value(text: &str) -> bool {
    // Skips the name of a type, such as `Seat`.
    let rest = text.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
    let rest = if rest.len() < text.len() && rest.starts_with(" {") { &rest[1..] } else { rest };

    // Without commas or colons, it could be a list or a map of the history.
    let is_rust = rest.starts_with('(') || rest.starts_with(['{', '[']) && (rest.contains(", ") || rest.contains(": "));

    // The first bracket must close at the last character. Brackets in strings don't count.
    let mut depth = 0;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let closes = |c: char| {
        match c {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            '(' | '[' | '{' if !is_quoted => depth += 1,
            ')' | ']' | '}' if !is_quoted => depth -= 1,
            _ => {}
        }
        depth == 0
    };
    is_rust && rest.find(closes) == Some(rest.len() - 1)
}

/// Formats the value for people: `nil`, `7`, `[1 2]`, `#{1 2}`. Text is quoted only where necessary.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Nil => f.write_str("nil"),
            Value::Bool(truth) => write!(f, "{truth}"),
            Value::Int(number) => write!(f, "{number}"),
            Value::Decimal(number) => f.write_str(number),
            Value::Text(text) if is_not_plain(text) => f.write_str(&in_quotes(text)),
            Value::Text(text) => f.write_str(text),
            Value::List(items) => {
                f.write_str("[")?;
                for (n, item) in items.iter().enumerate() {
                    if n > 0 {
                        f.write_str(" ")?;
                    }
                    write!(f, "{item}")?;
                }
                f.write_str("]")
            }
            Value::Map(entries) if !entries.is_empty() && entries.iter().all(|(key, value)| key == value) => {
                f.write_str("#{")?;
                for (n, (element, _)) in entries.iter().enumerate() {
                    write!(f, "{}{element}", if n > 0 { " " } else { "" })?;
                }
                f.write_str("}")
            }
            Value::Map(entries) => {
                f.write_str("{")?;
                for (n, (key, value)) in entries.iter().enumerate() {
                    if n > 0 {
                        f.write_str(", ")?;
                    }
                    write!(f, "{key} {value}")?;
                }
                f.write_str("}")
            }
        }
    }
}
