//! An event on its way from a parser to a history.
//!
//! Many threads parse pieces of a text, but only one at a time adds events to the history. Events are therefore
//! compact: names are indices into a table shared by the piece, and a place is an offset into the piece.

use std::ops::Range;

use shakedown_history::internal::{hash_of_packed, pack, pack_text};
use shakedown_history::{EventType, Item, Value};

use super::names::{Name, Names};
use crate::spelling::may_spell_number;

/// An event as parsed.
pub(crate) struct BatchedEvent {
    /// The byte offset of the event in the piece, for error messages.
    pub at: u32,
    pub event_type: EventType,
    pub process: ParsedProcess,
    pub function: Name,
    pub index: Option<u64>,
    pub time: Option<u64>,
    /// True if the timestamp was written as fractional seconds.
    pub in_seconds: bool,
    pub key: Option<BatchedValue>,
    pub value: BatchedValue,
    pub error: Option<Box<Value>>,
    /// True if the event has Jepsen's mark `final?`.
    pub is_final: bool,
    /// The index of the node's name among the nodes of its batch.
    pub node: Option<u16>,
}

/// A parsed value. Unlike a [`Value`], it owns no memory, so that events are cheap to move and to drop.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BatchedValue {
    Nil,
    Int(i64),
    /// Any other value except a list or map: its position in the [`Lists`] of its batch.
    Plain(usize),
    /// A list or map: the range of its bytes in the [`Lists`] of its batch, and their hash.
    Packed {
        begin: u32,
        end: u32,
        hash: u32,
    },
}

/// The values of a batch that are neither integers nor nil.
#[derive(Default)]
pub(crate) struct Lists {
    /// The packed lists and maps. Bytes appended without creating a [`BatchedValue`] must be truncated again.
    pub bytes: Vec<u8>,
    /// All other values.
    pub plain: Vec<Value>,
    /// True if a text value may be a number.
    pub may_spell_numbers: bool,
}

impl Lists {
    /// Stores a value in the batch.
    pub(crate) fn take(&mut self, value: Value) -> BatchedValue {
        self.may_spell_numbers = self.may_spell_numbers || may_spell_number(&value);
        match value {
            Value::Nil => BatchedValue::Nil,
            Value::Int(number) => BatchedValue::Int(number),
            Value::List(_) | Value::Map(_) => {
                let begin = self.bytes.len();
                pack(&value, &mut self.bytes);
                self.packed_since(begin)
            }
            plain => {
                self.plain.push(plain);
                BatchedValue::Plain(self.plain.len() - 1)
            }
        }
    }

    /// Like [`Lists::take`], for a packed value from other lists. The caller copies their flag.
    #[inline]
    pub(crate) fn take_packed(&mut self, packed: &[u8]) -> BatchedValue {
        match Item::from_packed(packed) {
            Item::Nil => BatchedValue::Nil,
            Item::Int(number) => BatchedValue::Int(number),
            Item::List(_) | Item::Map(_) => {
                let begin = self.bytes.len();
                self.bytes.extend_from_slice(packed);
                self.packed_since(begin)
            }
            plain => self.take(plain.to_value()),
        }
    }

    /// Appends a packed value, and returns the range of its bytes.
    pub(crate) fn append(&mut self, value: &Value) -> Range<usize> {
        self.may_spell_numbers = self.may_spell_numbers || may_spell_number(value);
        let begin = self.bytes.len();
        pack(value, &mut self.bytes);
        begin..self.bytes.len()
    }

    /// Like [`Lists::append`], for a text.
    #[inline]
    pub(crate) fn append_text(&mut self, text: &str) {
        self.may_spell_numbers |= text.starts_with(|first: char| first.is_ascii_digit() || first == '-');
        pack_text(text, &mut self.bytes);
    }

    /// Creates the value for the list or map packed from `begin` to the end.
    pub(crate) fn packed_since(&self, begin: usize) -> BatchedValue {
        let (hash, end) = (hash_of_packed(&self.bytes[begin..]), self.bytes.len());
        let place = |at: usize| u32::try_from(at).expect("a piece of text packs into less than 4 GiB");
        BatchedValue::Packed { begin: place(begin), end: place(end), hash }
    }

    /// The bytes of a packed value.
    pub(crate) fn of(&self, begin: u32, end: u32) -> &[u8] {
        &self.bytes[begin as usize..end as usize]
    }

    /// Reads a value in place.
    pub(crate) fn item(&self, value: BatchedValue) -> Item<'_> {
        match value {
            BatchedValue::Nil => Item::Nil,
            BatchedValue::Int(number) => Item::Int(number),
            BatchedValue::Plain(at) => Item::from_plain(&self.plain[at]).expect("lists and maps are packed"),
            BatchedValue::Packed { begin, end, .. } => Item::from_packed(self.of(begin, end)),
        }
    }
}

/// The process that an event belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ParsedProcess {
    /// A logical client.
    Client(u32),
    /// A process with a name.
    Named(Name),
    /// The event names no process.
    Missing,
}

impl ParsedProcess {
    /// Parses a process name, which may be a number written as text. Greater numbers than 32 bits hold identify threads,
    /// and count as names. Returns `None` for a negative number.
    pub(crate) fn named(name: &str, names: &mut Names) -> Option<ParsedProcess> {
        let is_negative = name.strip_prefix('-').is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
        match name.parse() {
            Ok(number) => Some(ParsedProcess::Client(number)),
            Err(_) => (!is_negative).then(|| ParsedProcess::Named(names.id_of(name))),
        }
    }

    /// A process with this number.
    #[inline(always)]
    pub(crate) fn numbered(number: u64, names: &mut Names) -> ParsedProcess {
        match u32::try_from(number) {
            Ok(number) => ParsedProcess::Client(number),
            Err(_) => ParsedProcess::Named(names.id_of_number(number)),
        }
    }
}

/// Interns the name of a node, and returns its index. `None` unless the name is a text or a number.
#[inline(always)]
pub(crate) fn node_of(name: Item<'_>, nodes: &mut Names) -> Option<u16> {
    let name = match name {
        Item::Text(name) if !name.is_empty() => nodes.id_of(name),
        Item::Int(number) => nodes.id_of_number(u64::try_from(number).ok()?),
        _ => return None,
    };
    u16::try_from(name.0).ok()
}

/// Like [`function_of`], for a value that is not in a batch.
pub(crate) fn are_steps(value: &Value) -> bool {
    let mut lists = Lists::default();
    let value = lists.take(value.clone());
    function_of(lists.item(value)).is_some()
}

/// Infers the function of an event without one. A list of micro-operations, `[["append", 7, 1] ["r", 8 nil]]`, is a
/// transaction.
pub(crate) fn function_of(value: Item<'_>) -> Option<&'static str> {
    let is_micro_operation = |item: Item<'_>| match item {
        Item::List(parts) => matches!(parts.len(), 2 | 3) && matches!(parts.iter().next(), Some(Item::Text(_))),
        _ => false,
    };
    match value {
        Item::List(items) if items.iter().all(is_micro_operation) => Some("txn"),
        _ => None,
    }
}
