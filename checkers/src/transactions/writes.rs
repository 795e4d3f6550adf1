//! Finds the write of an element to a key.
//!
//! Most histories write no element to two keys. Elements are numbered in the order of their first use, so a vector finds
//! their writes with few cache misses. Only the writes of an element to further keys need a hash table.

use super::NONE;
use super::neighbours::{ByVersion, pair};

/// The micro-operation that wrote each pair of a key and an element.
#[derive(Default)]
pub(super) struct Writes {
    /// For each element: the first key to which it was written, or [`NONE`], and that write.
    first: Vec<(u32, u32)>,
    further: ByVersion<u32>,
}

impl Writes {
    #[inline]
    pub(crate) fn get(&self, key: u32, element: u32) -> Option<u32> {
        match *self.first.get(element as usize)? {
            (first, write) if first == key => Some(write),
            _ => self.further.get(&pair(key, element)).copied(),
        }
    }

    /// Returns the known write, after storing this one if there was none.
    #[inline]
    pub(crate) fn get_or_insert(&mut self, key: u32, element: u32, write: u32) -> &mut u32 {
        if self.first.len() <= element as usize {
            self.first.resize(element as usize + 1, (NONE, NONE));
        }
        let first = &mut self.first[element as usize];
        if first.0 == NONE {
            *first = (key, write);
        }
        if first.0 == key { &mut first.1 } else { self.further.entry(pair(key, element)).or_insert(write) }
    }

    /// Approximate memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.first.capacity() * size_of::<(u32, u32)>() + self.further.capacity() * (size_of::<(u64, u32)>() + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_has_one_write_for_each_key() {
        let mut writes = Writes::default();
        assert_eq!(
            [(1, 10), (2, 20), (1, 30), (2, 40)].map(|(key, at)| *writes.get_or_insert(key, 7, at)),
            [10, 20, 10, 20]
        );
        assert_eq!([1, 2, 3].map(|key| writes.get(key, 7)), [Some(10), Some(20), None]);
        assert_eq!([6, 8].map(|element| writes.get(1, element)), [None, None]);
    }
}
