//! The bytes of a file. Pages of zeros take no memory, and copies share their pages.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

pub(crate) const PAGE: usize = 4_096;

static ZEROS: [u8; PAGE] = [0; PAGE];

#[derive(Clone, Debug, Default)]
pub struct Pages {
    length: usize,
    /// By offset. The bytes beyond the length are zeros.
    pages: BTreeMap<usize, Arc<[u8; PAGE]>>,
}

impl Pages {
    pub fn len(&self) -> usize {
        self.length
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub fn get(&self, at: usize) -> Option<u8> {
        self.page(at).get(at % PAGE).copied()
    }

    /// The bytes of the page that contains an offset, up to the end of the file.
    pub fn page(&self, at: usize) -> &[u8] {
        let start = at - at % PAGE;
        let page = self.pages.get(&start).map_or(&ZEROS, Arc::as_ref);
        &page[..self.length.saturating_sub(start).min(PAGE)]
    }

    /// The offsets of the pages that are no holes.
    pub fn offsets(&self) -> impl Iterator<Item = usize> {
        self.pages.keys().copied()
    }

    /// The offsets of the pages in a range that differ, other than as holes of different lengths.
    pub fn differences(&self, other: &Pages, range: Range<usize>) -> BTreeSet<usize> {
        let offsets = self.pages.range(range.clone()).chain(other.pages.range(range)).map(|(at, _)| *at);
        offsets.filter(|at| self.page(*at) != other.page(*at)).collect()
    }

    /// Returns the number of bytes before the end of the file.
    pub fn read(&self, at: usize, into: &mut [u8]) -> usize {
        let length = into.len().min(self.length.saturating_sub(at));
        for part in aligned(at..at + length, PAGE) {
            let bytes = &self.page(part.start)[part.start % PAGE..][..part.len()];
            into[part.start - at..part.end - at].copy_from_slice(bytes);
        }
        length
    }

    pub fn to_vec(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.length];
        self.read(0, &mut bytes);
        bytes
    }

    pub fn write(&mut self, at: usize, bytes: &[u8]) {
        self.length = self.length.max(at + bytes.len());

        for part in aligned(at..at + bytes.len(), PAGE) {
            let bytes = &bytes[part.start - at..part.end - at];
            let start = part.start - part.start % PAGE;
            if !ZEROS.starts_with(bytes) || self.pages.contains_key(&start) {
                let page = self.pages.entry(start).or_insert_with(|| Arc::new(ZEROS));
                Arc::make_mut(page)[part.start - start..part.end - start].copy_from_slice(bytes);
            }
        }
    }

    pub fn resize(&mut self, length: usize) {
        if length < self.length {
            self.pages.split_off(&length);
            self.write(length, &ZEROS[length % PAGE..]);
        }
        self.length = length;
    }
}

impl From<&[u8]> for Pages {
    fn from(bytes: &[u8]) -> Pages {
        let mut pages = Pages::default();
        pages.write(0, bytes);
        pages
    }
}

impl PartialEq for Pages {
    fn eq(&self, other: &Pages) -> bool {
        self.length == other.length && self.differences(other, 0..self.length).is_empty()
    }
}

/// Splits a range at the multiples of a size.
pub(crate) fn aligned(mut range: Range<usize>, size: usize) -> impl Iterator<Item = Range<usize>> {
    std::iter::from_fn(move || {
        let start = range.start;
        range.start = range.end.min(start.saturating_add(size - start % size));
        (start < range.start).then_some(start..range.start)
    })
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;
    use crate::simulation::chance::Seed;

    #[test]
    fn pages_behave_as_a_vector() {
        let chance = &mut Seed(1).stream("pages");
        let mut pages = Pages::default();
        let mut dense = Vec::new();

        for _ in 0..2_000 {
            let at = chance.random_range(0..16) * 1_024 + chance.random_range(0..2);
            if chance.random_bool(0.3) {
                pages.resize(at);
                dense.resize(at, 0);
            } else {
                let bytes = vec![chance.random_range(0..3); chance.random_range(1..2 * PAGE)];
                pages.write(at, &bytes);
                dense.resize(dense.len().max(at + bytes.len()), 0);
                dense[at..at + bytes.len()].copy_from_slice(&bytes);
            }
            assert!(pages.to_vec() == dense && pages == Pages::from(&dense[..]));
        }
    }

    #[test]
    fn zeros_take_no_memory() {
        let mut pages = Pages::from(&[0; 3 * PAGE][..]);
        pages.resize(1 << 30);
        pages.write(1 << 29, b"x");
        assert_eq!(Vec::from_iter(pages.offsets()), [1 << 29]);
    }
}
