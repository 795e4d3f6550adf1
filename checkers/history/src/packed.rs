//! A compact encoding for lists and maps, without an allocation for each.
//!
//! ```text
//!   [["append" 7 1] ["r" 8 [1 300]]]
//!
//!   list 2 items, 17 bytes │ list 3, 3 │ append │ 7 │ 1 │ list 3, 8 │ r │ 8 │ list 2, 4 │ 1 │ int, 2 bytes │ 300
//! ```
//!
//! A transaction is a list of lists, and a million of them as trees of [`Value`]s need a gigabyte. In this encoding, a
//! small number is one byte, and a list adds three bytes to its items. Equal values have equal bytes, and the encoding
//! of a value is never a prefix of another's. Comparing bytes is therefore enough to decide if two lists are equal, or
//! if one is a prefix of the other.

use super::Value;

/// A value read in place from a history, without allocating.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item<'a> {
    /// No value: JSON's `null`, EDN's `nil`.
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A number that is not an integer, as it was written.
    Decimal(&'a str),
    /// A string, symbol or keyword.
    Text(&'a str),
    /// A list.
    List(List<'a>),
    /// The keys and values of a map, alternating and sorted by key.
    Map(List<'a>),
}

impl<'a> Item<'a> {
    /// The two items of a list of length two.
    #[inline(always)]
    pub fn as_pair(self) -> Option<(Item<'a>, Item<'a>)> {
        match self {
            Item::List(list) if list.len() == 2 => {
                let mut items = list.iter();
                Some((items.next()?, items.next()?))
            }
            _ => None,
        }
    }

    /// Converts the item to an owned value.
    #[inline(always)]
    pub fn to_value(self) -> Value {
        match self {
            Item::Nil => Value::Nil,
            Item::Bool(truth) => Value::Bool(truth),
            Item::Int(number) => Value::Int(number),
            Item::Decimal(number) => Value::Decimal(number.into()),
            Item::Text(text) => Value::text(text),
            Item::List(items) => items.to_list(),
            Item::Map(items) => items.to_map(),
        }
    }

    /// Borrows a value other than a list or map; returns `None` for those two.
    #[inline]
    pub fn from_plain(value: &'a Value) -> Option<Item<'a>> {
        Some(match value {
            Value::Nil => Item::Nil,
            Value::Bool(truth) => Item::Bool(*truth),
            Value::Int(number) => Item::Int(*number),
            Value::Decimal(number) => Item::Decimal(number),
            Value::Text(text) => Item::Text(text),
            Value::List(_) | Value::Map(_) => return None,
        })
    }

    /// Decodes a packed value.
    #[inline]
    pub fn from_packed(mut bytes: &'a [u8]) -> Item<'a> {
        next_item(&mut bytes)
    }
}

impl std::fmt::Display for Item<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.to_value().fmt(f)
    }
}

/// The items of a list. Comparing two lists compares their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct List<'a> {
    count: u32,
    bytes: &'a [u8],
}

impl<'a> List<'a> {
    /// The number of items.
    #[inline]
    pub fn len(self) -> usize {
        self.count as usize
    }

    /// True if there are no items.
    #[inline]
    pub fn is_empty(self) -> bool {
        self.count == 0
    }

    /// The items, in order.
    #[inline]
    pub fn iter(self) -> Items<'a> {
        Items { left: self.count, bytes: self.bytes }
    }

    /// The last item. *Cost:* linear in the length of the list.
    pub fn last(self) -> Option<Item<'a>> {
        self.iter().last()
    }

    /// True if the list starts with all items of `other`.
    #[inline]
    pub fn starts_with(self, other: List<'_>) -> bool {
        self.bytes.starts_with(other.bytes)
    }

    fn to_list(self) -> Value {
        Value::List(self.iter().map(Item::to_value).collect())
    }

    fn to_map(self) -> Value {
        let mut items = self.iter().map(Item::to_value);
        let mut entries = Vec::with_capacity(items.len() / 2);
        while let (Some(key), Some(value)) = (items.next(), items.next()) {
            entries.push((key, value));
        }
        Value::Map(entries.into_boxed_slice())
    }
}

impl<'a> IntoIterator for List<'a> {
    type Item = Item<'a>;
    type IntoIter = Items<'a>;

    #[inline]
    fn into_iter(self) -> Items<'a> {
        self.iter()
    }
}

/// An iterator over the items of a [`List`].
#[derive(Clone, Debug)]
pub struct Items<'a> {
    left: u32,
    bytes: &'a [u8],
}

impl<'a> Items<'a> {
    /// The remaining items as a list.
    #[inline]
    pub fn rest(&self) -> List<'a> {
        List { count: self.left, bytes: self.bytes }
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Item<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Item<'a>> {
        self.left = self.left.checked_sub(1)?;
        Some(next_item(&mut self.bytes))
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left as usize, Some(self.left as usize))
    }
}

impl ExactSizeIterator for Items<'_> {}

/// Integers from 0 to below this value are a single byte. Higher bytes are tags that describe the following bytes.
const SMALL: u8 = 0xc0;

const NIL: u8 = SMALL;
const FALSE: u8 = SMALL + 1;
const TRUE: u8 = SMALL + 2;
/// Integers of 2, 4 and 8 bytes.
const INT_2: u8 = SMALL + 3;
const INT_4: u8 = SMALL + 4;
const INT_8: u8 = SMALL + 5;
/// One byte for the length, then the text.
const TEXT: u8 = SMALL + 6;
/// Four bytes for the length, then the text.
const LONG_TEXT: u8 = SMALL + 7;
const DECIMAL: u8 = SMALL + 8;
/// One byte for the number of items, one for their length in bytes, then the items.
const LIST: u8 = SMALL + 9;
/// Like `LIST`, but with four bytes for each number.
const LONG_LIST: u8 = SMALL + 10;
const MAP: u8 = SMALL + 11;
/// Words that are frequent in transactions. [`pack_text`] has their indices.
const WORD: u8 = SMALL + 12;
const WORDS: [&str; 3] = ["r", "w", "append"];

/// Decodes the item at the start of `bytes` and advances past it. The bytes must come from [`pack`] or related
/// functions.
#[inline(always)]
fn next_item<'a>(bytes: &mut &'a [u8]) -> Item<'a> {
    let tag = take::<1>(bytes)[0];
    match tag {
        0..SMALL => Item::Int(i64::from(tag)),
        NIL => Item::Nil,
        FALSE => Item::Bool(false),
        TRUE => Item::Bool(true),
        INT_2 => Item::Int(i64::from(i16::from_le_bytes(take(bytes)))),
        INT_4 => Item::Int(i64::from(i32::from_le_bytes(take(bytes)))),
        INT_8 => Item::Int(i64::from_le_bytes(take(bytes))),
        TEXT => {
            let length = take::<1>(bytes)[0];
            Item::Text(take_text(bytes, length.into()))
        }
        LONG_TEXT => {
            let length = take_u32(bytes);
            Item::Text(take_text(bytes, length))
        }
        DECIMAL => {
            let length = take_u32(bytes);
            Item::Decimal(take_text(bytes, length))
        }
        LIST => {
            let [count, length] = take(bytes);
            Item::List(List { count: count.into(), bytes: take_slice(bytes, length.into()) })
        }
        LONG_LIST | MAP => {
            let (count, length) = (take_u32(bytes), take_u32(bytes));
            let list = List { count, bytes: take_slice(bytes, length) };
            if tag == MAP { Item::Map(list) } else { Item::List(list) }
        }
        _ => Item::Text(WORDS[usize::from(tag - WORD)]),
    }
}

#[inline(always)]
fn take<const N: usize>(bytes: &mut &[u8]) -> [u8; N] {
    let (head, rest) = bytes.split_first_chunk().expect("packed values are whole");
    *bytes = rest;
    *head
}

#[inline]
fn take_u32(bytes: &mut &[u8]) -> u32 {
    u32::from_le_bytes(take(bytes))
}

#[inline]
fn take_slice<'a>(bytes: &mut &'a [u8], length: u32) -> &'a [u8] {
    let (head, rest) = bytes.split_at(length as usize);
    *bytes = rest;
    head
}

#[inline]
fn take_text<'a>(bytes: &mut &'a [u8], length: u32) -> &'a str {
    std::str::from_utf8(take_slice(bytes, length)).expect("packed text was text")
}

/// Appends a packed value.
pub fn pack(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Nil => out.push(NIL),
        Value::Bool(truth) => out.push(if *truth { TRUE } else { FALSE }),
        Value::Int(number) => pack_int(*number, out),
        Value::Decimal(number) => {
            out.push(DECIMAL);
            out.extend_from_slice(&length(number.len()));
            out.extend_from_slice(number.as_bytes());
        }
        Value::Text(text) => pack_text(text, out),
        Value::List(items) => {
            let list = OpenList::begin(out);
            items.iter().for_each(|item| pack(item, out));
            list.end(items.len(), out);
        }
        Value::Map(entries) => {
            let map = OpenMap::begin(out);
            for (key, value) in entries {
                pack(key, out);
                pack(value, out);
            }
            map.end(entries.len(), out);
        }
    }
}

/// Appends a packed item.
#[inline(always)]
pub fn pack_item(item: Item<'_>, out: &mut Vec<u8>) {
    match item {
        Item::Nil => out.push(NIL),
        Item::Int(number) => pack_int(number, out),
        Item::Text(text) => pack_text(text, out),
        other => pack(&other.to_value(), out),
    }
}

/// Appends a packed integer.
#[inline(always)]
pub fn pack_int(number: i64, out: &mut Vec<u8>) {
    if (0..i64::from(SMALL)).contains(&number) {
        out.push(number as u8);
    } else if let Ok(number) = i16::try_from(number) {
        let [low, high] = number.to_le_bytes();
        out.extend_from_slice(&[INT_2, low, high]);
    } else if let Ok(number) = i32::try_from(number) {
        out.push(INT_4);
        out.extend_from_slice(&number.to_le_bytes());
    } else {
        out.push(INT_8);
        out.extend_from_slice(&number.to_le_bytes());
    }
}

/// Appends a packed text.
#[inline(always)]
pub fn pack_text(text: &str, out: &mut Vec<u8>) {
    // A match compares short words without a call.
    let word = match text {
        "r" => Some(0),
        "w" => Some(1),
        "append" => Some(2),
        _ => None,
    };
    if let Some(word) = word {
        out.push(WORD + word);
        return;
    }
    match u8::try_from(text.len()) {
        Ok(length) => out.extend_from_slice(&[TEXT, length]),
        Err(_) => {
            out.push(LONG_TEXT);
            out.extend_from_slice(&length(text.len()));
        }
    }
    out.extend_from_slice(text.as_bytes());
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("a value is smaller than 4 GiB").to_le_bytes()
}

/// A map whose keys and values are being appended, in the order of the keys.
#[must_use]
pub struct OpenMap(usize);

impl OpenMap {
    /// Reserves space for the header of a map.
    #[inline]
    pub fn begin(out: &mut Vec<u8>) -> OpenMap {
        let begin = out.len();
        out.extend_from_slice(&[MAP; 9]);
        OpenMap(begin)
    }

    /// Completes the map, given the number of its keys.
    #[inline]
    pub fn end(self, entries: usize, out: &mut [u8]) {
        let OpenMap(begin) = self;
        let bytes = length(out.len() - begin - 9);
        out[begin + 1..begin + 5].copy_from_slice(&length(2 * entries));
        out[begin + 5..begin + 9].copy_from_slice(&bytes);
    }
}

/// A list whose items are being appended.
#[must_use]
pub struct OpenList(usize);

impl OpenList {
    /// Reserves space for the header of a list.
    #[inline]
    pub fn begin(out: &mut Vec<u8>) -> OpenList {
        let begin = out.len();
        out.extend_from_slice(&[LIST, 0, 0]);
        OpenList(begin)
    }

    /// Completes the list, given the number of its items.
    #[inline(always)]
    pub fn end(self, items: usize, out: &mut Vec<u8>) {
        let OpenList(begin) = self;
        let bytes = out.len() - begin - 3;
        match (u8::try_from(items), u8::try_from(bytes)) {
            (Ok(items), Ok(bytes)) => (out[begin + 1], out[begin + 2]) = (items, bytes),
            _ => OpenList::end_long(begin, items, bytes, out),
        }
    }

    /// Moves the items of a long list, whose header needs more than the three reserved bytes.
    #[cold]
    fn end_long(begin: usize, items: usize, bytes: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&[0; 6]);
        out.copy_within(begin + 3..begin + 3 + bytes, begin + 9);
        out[begin] = LONG_LIST;
        out[begin + 1..begin + 5].copy_from_slice(&length(items));
        out[begin + 5..begin + 9].copy_from_slice(&length(bytes));
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn packed(value: &Value) -> Vec<u8> {
        let mut bytes = Vec::new();
        pack(value, &mut bytes);
        bytes
    }

    fn a_value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Nil),
            any::<bool>().prop_map(Value::Bool),
            prop_oneof![-2..300_i64, -40_000..40_000_i64, any::<i64>()].prop_map(Value::Int),
            prop_oneof!["[a-z]{0,7}", "r|w|append", "é{100,200}"].prop_map(|text| Value::text(&text)),
            any::<f64>().prop_filter_map("too large", Value::decimal),
        ];
        leaf.prop_recursive(4, 600, 300, |inner| {
            prop_oneof![
                vec(inner.clone(), 0..300).prop_map(|items| Value::List(items.into())),
                vec((inner.clone(), inner), 0..4).prop_map(|entries| Value::map(entries).unwrap_or_default()),
            ]
        })
    }

    proptest! {
        #[test]
        fn packing_round_trips(value in a_value()) {
            let bytes = packed(&value);
            prop_assert_eq!(Item::from_packed(&bytes).to_value(), value);
        }

        #[test]
        fn list_prefixes_are_byte_prefixes(
            items in vec(a_value(), 0..5), others in vec(a_value(), 0..5), common in 0..5_usize,
        ) {
            let others = [&items[..common.min(items.len())], &others].concat();
            let (one, two) = (packed(&Value::List(items.clone().into())), packed(&Value::List(others.clone().into())));
            let (Item::List(one), Item::List(two)) = (Item::from_packed(&one), Item::from_packed(&two)) else {
                panic!("lists are lists")
            };
            prop_assert_eq!(two.starts_with(one), others.starts_with(&items));
            prop_assert_eq!(two == one, others == items);
            prop_assert_eq!(one.last().map(Item::to_value), items.last().cloned());
        }
    }
}
