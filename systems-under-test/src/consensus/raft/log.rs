//! The in-memory log. It holds the entries after the last compacted one.

use serde::Serialize;

use super::{Entry, Index, Term};
use crate::runtime::packet::bytewise;
use crate::runtime::packet::checksum::checksum;

/// A log whose older entries may have been compacted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Log<C> {
    /// The last compacted entry, or zeros.
    base: Place,
    entries: Vec<Entry<C>>,
    /// One item for each entry.
    metadata: Vec<Metadata>,
}

/// The values that are computed once, when an entry is appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Metadata {
    /// The digest of the log up to the entry.
    chain: u32,
    /// The size of the encoded entry in bytes.
    size: u32,
}

/// A position in a log. Two logs with equal digests at an index are equal up to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Place {
    /// The index of the entry.
    pub index: Index,
    /// The term of the entry.
    pub term: Term,
    /// A digest of all entries up to this one.
    pub chain: u32,
}

impl<C> Default for Log<C> {
    fn default() -> Log<C> {
        Log { base: Place::default(), entries: Vec::new(), metadata: Vec::new() }
    }
}

impl<C: Serialize> Log<C> {
    /// An empty log that continues after `base`.
    pub(crate) fn behind(base: Place) -> Log<C> {
        Log { base, ..Log::default() }
    }

    /// A log whose first entry has index 1.
    #[cfg(test)]
    pub fn new(entries: Vec<Entry<C>>) -> Log<C> {
        let mut log = Log::default();
        entries.into_iter().for_each(|entry| {
            log.push(entry);
        });
        log
    }

    /// The last compacted position, after which the entries start.
    pub fn base(&self) -> Place {
        self.base
    }

    /// The index of the last entry.
    pub(crate) fn last_index(&self) -> Index {
        self.base.index + self.entries.len() as Index
    }

    /// The term of the last entry, or 0.
    pub(crate) fn last_term(&self) -> Term {
        self.entries.last().map_or(self.base.term, |entry| entry.term)
    }

    /// The term of an entry: 0 at index 0, `None` after the end or if it is compacted.
    pub(crate) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.get(index).map(|entry| entry.term)
    }

    /// The digest of the log up to an index, or `None` where [`Log::term_at`] is `None`.
    pub(crate) fn chain_at(&self, index: Index) -> Option<u32> {
        if index == self.base.index {
            return Some(self.base.chain);
        }
        self.metadata.get(self.position(index)?).map(|metadata| metadata.chain)
    }

    /// The index, term and digest of an entry, or `None` where [`Log::term_at`] is `None`.
    pub(super) fn place_at(&self, index: Index) -> Option<Place> {
        let term = self.term_at(index)?;
        let chain = self.chain_at(index)?;
        Some(Place { index, term, chain })
    }

    /// The entry at an index.
    pub fn get(&self, index: Index) -> Option<&Entry<C>> {
        self.entries.get(self.position(index)?)
    }

    /// Returns up to `most` entries from `index` on, with at most `bytes` bytes in total but at least one entry.
    pub fn from(&self, index: Index, most: usize, bytes: usize) -> &[Entry<C>] {
        let start = self.count_before(index);

        let mut count = 0;
        let mut total_bytes = 0;
        for metadata in self.metadata[start..].iter().take(most) {
            total_bytes += metadata.size as usize;
            if total_bytes > bytes {
                break;
            }
            count += 1;
        }

        // An entry that exceeds the limit is returned alone. Otherwise, it could never be replicated.
        let end = (start + count.max(1)).min(self.entries.len());
        &self.entries[start..end]
    }

    /// Appends an entry and returns its index.
    pub fn push(&mut self, entry: Entry<C>) -> Index {
        // The new digest covers the previous digest and the entry, and thereby the whole log.
        let previous_chain = self.metadata.last().map_or(self.base.chain, |metadata| metadata.chain);
        let prefix = previous_chain.to_le_bytes();
        let metadata = bytewise::with_encoded(&(prefix, &entry), |encoded| Metadata {
            chain: checksum(encoded),
            // The previous digest is no part of the entry.
            size: (encoded.len() - prefix.len()) as u32,
        });

        self.metadata.push(metadata);
        self.entries.push(entry);
        self.last_index()
    }

    /// Removes all entries from `index` on and returns their number.
    pub(crate) fn truncate_from(&mut self, index: Index) -> usize {
        let kept = self.count_before(index);
        let removed = self.entries.len() - kept;

        self.entries.truncate(kept);
        self.metadata.truncate(kept);
        removed
    }

    /// Removes all entries up to `index`, which must be in the log.
    pub(crate) fn compact(&mut self, index: Index) {
        let Some(new_base) = self.place_at(index) else { return };
        let removed = (index - self.base.index) as usize;

        self.entries.drain(..removed);
        self.metadata.drain(..removed);
        self.base = new_base;
    }

    /// The first retained index whose entry has the same term as the one at `index`.
    pub(crate) fn first_of_term_at(&self, index: Index) -> Index {
        let term = self.term_at(index);
        let first_retained = self.base.index + 1;

        let mut first = index;
        while first > first_retained && self.term_at(first - 1) == term {
            first -= 1;
        }
        first
    }

    /// The index of the last retained entry with this term, if there is one.
    pub(crate) fn last_of_term(&self, term: Term) -> Option<Index> {
        // Terms never decrease along a log, so a binary search works.
        let count_up_to_term = self.entries.partition_point(|entry| entry.term <= term);
        let last = self.entries[..count_up_to_term].last()?;
        if last.term == term { Some(self.base.index + count_up_to_term as Index) } else { None }
    }

    /// The position of an index in `entries`, or `None` if it is compacted. The position may lie past the end.
    fn position(&self, index: Index) -> Option<usize> {
        let position = index.checked_sub(self.base.index + 1)?;
        usize::try_from(position).ok()
    }

    /// The number of retained entries before an index.
    fn count_before(&self, index: Index) -> usize {
        let first_retained = self.base.index + 1;
        let count = index.saturating_sub(first_retained);
        count.min(self.entries.len() as Index) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::super::Payload;
    use super::*;

    fn log(terms: &[Term]) -> Log<()> {
        Log::new(terms.iter().map(|&term| Entry { term, payload: Payload::Nothing }).collect())
    }

    #[test]
    fn indices_start_at_one() {
        let log = log(&[1, 1, 2]);
        assert_eq!((log.last_index(), log.last_term()), (3, 2));
        assert_eq!((log.term_at(0), log.term_at(1), log.term_at(3), log.term_at(4)), (Some(0), Some(1), Some(2), None));
        assert_eq!(log.from(4, 10, 100).len(), 0);
        assert_eq!(Log::<()>::default().last_term(), 0);
    }

    #[test]
    fn a_message_is_limited_in_size_but_holds_at_least_one_entry() {
        let log = log(&[1, 1, 2, 2]);
        // Term and payload take one byte each.
        for (most, bytes, count) in [(10, 100, 3), (2, 100, 2), (10, 5, 2), (10, 1, 1)] {
            assert_eq!(log.from(2, most, bytes).len(), count, "no more than {most}, and {bytes} bytes");
        }
    }

    #[test]
    fn first_and_last_index_of_a_term() {
        let log = log(&[1, 2, 2, 2, 5]);
        assert_eq!(log.first_of_term_at(4), 2);
        assert_eq!(log.first_of_term_at(1), 1);
        assert_eq!((log.last_of_term(2), log.last_of_term(5), log.last_of_term(3)), (Some(4), Some(5), None));
    }

    #[test]
    fn truncation_returns_the_number_of_removed_entries() {
        let mut log = log(&[1, 2, 3]);
        assert_eq!(log.truncate_from(2), 2);
        assert_eq!(log.last_index(), 1);
        assert_eq!(log.truncate_from(9), 0);
    }

    #[test]
    fn thesis_5_1_compaction_keeps_indices_terms_and_digests() {
        let whole = log(&[1, 2, 2, 3]);
        let mut compacted = whole.clone();
        compacted.compact(2);
        assert_eq!((compacted.last_index(), compacted.term_at(2), compacted.term_at(1)), (4, Some(2), None));
        assert_eq!(compacted.get(3), whole.get(3));
        assert_eq!(compacted.chain_at(4), whole.chain_at(4));
        assert_eq!(compacted.last_of_term(3), Some(4));
        assert_eq!(compacted.first_of_term_at(3), 3);
        assert_eq!(compacted.truncate_from(3), 2);
        let mut grown = Log::behind(compacted.base());
        grown.push(whole.get(3).unwrap().clone());
        assert_eq!(grown.chain_at(3), whole.chain_at(3));
    }

    #[test]
    fn digests_depend_on_every_entry() {
        assert_ne!(log(&[1, 2, 3]).chain_at(3), log(&[1, 1, 3]).chain_at(3));
        assert_eq!(log(&[1, 2, 3]).chain_at(2), log(&[1, 2, 9]).chain_at(2));
    }
}
