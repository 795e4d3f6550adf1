//! Maps the values of a history to integers.
//!
//! Most histories use integers that count up from about 0. Those are looked up in a vector indexed by the number, all
//! other values in a hash table. Each value is stored once. Lists and maps are stored as bytes
//! ([`packed`](super::packed)), and a [`Value`] is built from them on first request.

use std::hash::BuildHasher;
use std::sync::OnceLock;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rustc_hash::FxBuildHasher;

use super::packed::{Item, pack};
use super::{Value, ValueId};

/// Assigns equal ids to equal values, in order of first use. [`ValueId::NIL`] is always nil.
///
/// *Cost:* an array access for integers that are close together, otherwise one hash of the value.
#[derive(Clone, Debug)]
pub struct Interner {
    values: Vec<Stored>,
    /// The bytes of all lists and maps.
    packed: Vec<u8>,
    /// The id of each small integer, or [`ABSENT`].
    dense: Vec<u32>,
    /// All other values.
    others: HashTable<Other>,
    /// The number of integers in `others`. If there are none, a number missing from `dense` is new.
    sparse_numbers: usize,
    /// Heap memory of the values in bytes, in addition to the vector.
    heap: usize,
}

/// A stored value.
#[derive(Clone, Debug)]
enum Stored {
    /// Any value except a list or map.
    Plain(Value),
    /// The range of its bytes, and the value once it was requested.
    Packed { at: usize, length: u32, built: OnceLock<Box<Value>> },
}

/// An entry of the hash table. Stores the hash, because values may be long.
#[derive(Clone, Copy, Debug)]
struct Other {
    id: u32,
    hash: u32,
}

const ABSENT: u32 = u32::MAX;

impl Default for Interner {
    fn default() -> Interner {
        let mut interner = Interner {
            values: Vec::new(),
            packed: Vec::new(),
            dense: Vec::new(),
            others: HashTable::new(),
            sparse_numbers: 0,
            heap: 0,
        };
        let nil = interner.intern_other(Value::Nil);
        assert_eq!(nil, ValueId::NIL, "nil is the first value");
        interner
    }
}

impl Interner {
    /// Returns the id of a value, adding the value if necessary.
    ///
    /// # Panics
    /// At more than 2^32 - 2 distinct values.
    #[inline(always)]
    pub fn intern(&mut self, value: Value) -> ValueId {
        match value {
            Value::Nil => ValueId::NIL,
            Value::Int(number) if self.is_dense(number) => self.intern_dense(number as usize),
            _ => self.intern_other(value),
        }
    }

    /// Like [`Interner::intern`] of [`Item::to_value`], but avoids building the value where possible.
    ///
    /// # Panics
    /// At more than 2^32 - 2 distinct values.
    #[inline(always)]
    pub fn intern_item(&mut self, item: Item<'_>) -> ValueId {
        match item {
            Item::Nil => ValueId::NIL,
            Item::Int(number) if self.is_dense(number) => self.intern_dense(number as usize),
            other => self.intern_other(other.to_value()),
        }
    }

    /// The value with this id. The first call for a list or map builds it.
    ///
    /// # Panics
    /// If the id belongs to another interner.
    #[inline]
    pub fn get(&self, id: ValueId) -> &Value {
        match &self.values[id.0 as usize] {
            Stored::Plain(value) => value,
            Stored::Packed { built, .. } => built.get_or_init(|| Box::new(self.item(id).to_value())),
        }
    }

    /// The value with this id, read in place.
    ///
    /// # Panics
    /// If the id belongs to another interner.
    #[inline]
    pub fn item(&self, id: ValueId) -> Item<'_> {
        match &self.values[id.0 as usize] {
            Stored::Plain(value) => Item::from_plain(value).expect("lists and maps are packed"),
            Stored::Packed { at, length, .. } => Item::from_packed(&self.packed[*at..at + *length as usize]),
        }
    }

    /// The id of a value, if it was added.
    pub fn find(&self, value: &Value) -> Option<ValueId> {
        if let Value::Int(number) = value {
            let known = usize::try_from(*number).ok().and_then(|number| self.dense.get(number));
            if let Some(&id) = known.filter(|&&id| id != ABSENT) {
                return Some(ValueId(id));
            }
            if self.sparse_numbers == 0 {
                return None;
            }
        }
        match value {
            Value::Nil => Some(ValueId::NIL),
            Value::List(_) | Value::Map(_) => {
                let bytes = bytes_of(value);
                self.find_packed(&bytes, hash_of_packed(&bytes))
            }
            _ => self.find_other(value),
        }
    }

    /// Like [`Interner::find`] of [`Item::to_value`].
    pub fn find_item(&self, item: Item<'_>) -> Option<ValueId> {
        if let Item::Int(number) = item {
            return self.find(&Value::Int(number));
        }
        self.find(&item.to_value())
    }

    /// The number of distinct values, including nil.
    #[inline]
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// Always false, because nil is always present.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The memory used, in bytes.
    pub fn bytes(&self) -> usize {
        self.heap
            + self.packed.len()
            + self.values.len() * size_of::<Stored>()
            + self.dense.len() * size_of::<u32>()
            // Each entry has a control byte.
            + self.others.capacity() * (size_of::<Other>() + 1)
    }

    /// The memory that all lists and maps take once [`Interner::get`] has built them. *Cost:* linear in their items.
    pub fn unpacked_bytes(&self) -> usize {
        fn of(item: Item<'_>) -> usize {
            size_of::<Value>()
                + match item {
                    Item::Nil | Item::Bool(_) | Item::Int(_) => 0,
                    Item::Decimal(text) | Item::Text(text) => text.len().next_multiple_of(8),
                    Item::List(items) | Item::Map(items) => items.iter().map(of).sum(),
                }
        }
        let items = (0..self.len() as u32).map(|id| self.item(ValueId(id)));
        items.filter(|item| matches!(item, Item::List(_) | Item::Map(_))).map(of).sum()
    }

    /// An upper bound of [`Interner::unpacked_bytes`] that costs nothing: each item takes at least one packed byte.
    pub fn most_unpacked_bytes(&self) -> usize {
        self.packed.len() * (size_of::<Value>() + 8)
    }

    /// True if some value is a list or a map.
    pub fn has_nested(&self) -> bool {
        !self.packed.is_empty()
    }

    /// True if a number belongs in the dense table. Limits the table to a few empty slots per value.
    #[inline]
    fn is_dense(&self, number: i64) -> bool {
        (0..(4 * self.values.len() + 4096) as i64).contains(&number)
    }

    #[inline(always)]
    fn intern_dense(&mut self, number: usize) -> ValueId {
        match self.dense.get(number) {
            Some(&id) if id != ABSENT => ValueId(id),
            _ => self.add_dense(number),
        }
    }

    fn add_dense(&mut self, number: usize) -> ValueId {
        if number >= self.dense.len() {
            self.dense.resize((number + 1).next_power_of_two(), ABSENT);
        }
        let value = Value::Int(number as i64);
        let known = if self.sparse_numbers == 0 { None } else { self.find_other(&value) };
        let id = known.unwrap_or_else(|| self.add(value));
        self.dense[number] = id.0;
        id
    }

    fn find_other(&self, value: &Value) -> Option<ValueId> {
        self.find_hashed(hash_of(value), value)
    }

    fn find_hashed(&self, hash: u32, value: &Value) -> Option<ValueId> {
        let is_it = |other: &Other| {
            other.hash == hash && matches!(&self.values[other.id as usize], Stored::Plain(stored) if stored == value)
        };
        self.others.find(spread(hash), is_it).map(|other| ValueId(other.id))
    }

    /// Returns the id of a packed list or map with this [`hash_of_packed`], adding it if necessary.
    pub fn intern_packed(&mut self, bytes: &[u8], hash: u32) -> ValueId {
        let Interner { values, packed, others, .. } = self;
        let is_it = |other: &Other| other.hash == hash && values[other.id as usize].has_bytes(bytes, packed);
        match others.entry(spread(hash), is_it, |other| spread(other.hash)) {
            Entry::Occupied(known) => ValueId(known.get().id),
            Entry::Vacant(place) => {
                let id = next_id(values);
                let length = u32::try_from(bytes.len()).expect("a value is smaller than 4 GiB");
                values.push(Stored::Packed { at: packed.len(), length, built: OnceLock::new() });
                packed.extend_from_slice(bytes);
                place.insert(Other { id: id.0, hash });
                id
            }
        }
    }

    fn find_packed(&self, bytes: &[u8], hash: u32) -> Option<ValueId> {
        let is_it = |other: &Other| other.hash == hash && self.values[other.id as usize].has_bytes(bytes, &self.packed);
        self.others.find(spread(hash), is_it).map(|other| ValueId(other.id))
    }

    fn intern_other(&mut self, value: Value) -> ValueId {
        if let Value::List(_) | Value::Map(_) = value {
            let bytes = bytes_of(&value);
            return self.intern_packed(&bytes, hash_of_packed(&bytes));
        }

        // A number may be in the dense table although it would not be added there now.
        if let Value::Int(_) = value
            && let Some(id) = self.find(&value)
        {
            return id;
        }

        let hash = hash_of(&value);
        if let Some(id) = self.find_hashed(hash, &value) {
            return id;
        }

        self.sparse_numbers += usize::from(matches!(value, Value::Int(_)));
        let id = self.add(value);
        self.others.insert_unique(spread(hash), Other { id: id.0, hash }, |other| spread(other.hash));
        id
    }

    fn add(&mut self, value: Value) -> ValueId {
        let id = next_id(&self.values);
        self.heap += value.heap_bytes();
        self.values.push(Stored::Plain(value));
        id
    }
}

impl Stored {
    /// True for the list or map with these bytes.
    fn has_bytes(&self, bytes: &[u8], packed: &[u8]) -> bool {
        matches!(*self, Stored::Packed { at, length, .. } if packed[at..at + length as usize] == *bytes)
    }
}

fn next_id(values: &[Stored]) -> ValueId {
    let id = u32::try_from(values.len()).ok().filter(|&id| id < ABSENT);
    ValueId(id.expect("a history holds fewer than 2^32 - 1 distinct values"))
}

fn hash_of(value: &Value) -> u32 {
    (FxBuildHasher.hash_one(value) >> 32) as u32
}

fn bytes_of(value: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    pack(value, &mut bytes);
    bytes
}

/// The hash of a packed list or map.
#[inline]
pub fn hash_of_packed(bytes: &[u8]) -> u32 {
    (FxBuildHasher.hash_one(bytes) >> 32) as u32
}

/// Uses the hash twice, because the table reads both the highest and the lowest bits.
fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ids_are_equal_exactly_if_values_are(numbers in vec(a_number(), 0..200)) {
            let mut interner = Interner::default();
            let mut ids = HashMap::new();
            for number in numbers {
                let id = interner.intern(Value::Int(number));
                prop_assert_eq!(*ids.entry(number).or_insert(id), id);
                prop_assert_eq!(interner.get(id), &Value::Int(number));
                prop_assert_eq!(interner.find(&Value::Int(number)), Some(id));
            }
            prop_assert_eq!(interner.len(), ids.len() + 1);
        }
    }

    fn a_number() -> impl Strategy<Value = i64> {
        prop_oneof![-3..50_i64, 4_000..4_800_i64, 5_000..100_000_i64, any::<i64>()]
    }

    #[test]
    fn ids_follow_the_order_of_first_use() {
        let mut interner = Interner::default();
        let values = [Value::Nil, Value::Int(7), Value::text("7"), Value::Int(-1), Value::Int(7), Value::Bool(true)];
        assert_eq!(values.map(|value| interner.intern(value).0), [0, 1, 2, 3, 1, 4]);
        assert_eq!(interner.find(&Value::Int(8)), None);
    }

    #[test]
    fn a_sparse_number_keeps_its_id_when_the_dense_table_grows() {
        let mut interner = Interner::default();
        let early = interner.intern(Value::Int(5_000));
        for number in 0..5_000 {
            interner.intern(Value::Int(number));
        }
        assert_eq!(interner.intern(Value::Int(5_000)), early);
        assert_eq!(interner.find(&Value::Int(5_000)), Some(early));
    }
}
