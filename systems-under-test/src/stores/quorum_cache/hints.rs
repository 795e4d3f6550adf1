//! **Hints:** writes that a replica has missed, kept by another node until they can be delivered (DeCandia et al., SOSP
//! 2007, §4.6).
//!
//! A hint must not outlive the tombstone that deletes its value: if delivered after the tombstone was collected, it
//! would restore the deleted value. So a node with an older hint does not agree to the collection, and the hints of
//! registers expire, since they count as no copy.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use super::cell::Cell;
use super::ring::NodeId;
use super::version::Stamp;

/// The lifetime of hints in modes that collect tombstones.
pub(crate) const LIFE: Duration = Duration::from_millis(800);

/// Stands for the number of an offer until a hint is offered. Real numbers are greater.
const NOT_OFFERED: u64 = 0;

/// The hints on a node, by recipient and key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Hints {
    kept: BTreeMap<(NodeId, u32), Hint>,
    /// The number of the last offer.
    last_offer: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Hint {
    cell: Cell,
    /// The time of the oldest write merged into it.
    since: Duration,
    /// The number of its last offer, or [`NOT_OFFERED`] if it has changed since.
    offered: u64,
}

impl Hints {
    /// Creates an empty collection. Its offers (attempts to deliver a hint) are numbered from `first + 1`.
    pub fn new(first: u64) -> Hints {
        Hints { kept: BTreeMap::new(), last_offer: first }
    }

    /// Removes all hints. The numbering of offers continues, so that a late acknowledgement cannot match a new hint.
    pub fn clear(&mut self) {
        self.kept.clear();
    }

    /// Merges a cell into the hint for the replica `home` and this key. `since` is the time of the write; a hint expires
    /// by the age of its oldest write. Returns the merged cell, and the time of that oldest write.
    pub fn keep(&mut self, home: NodeId, key: u32, cell: Cell, since: Duration) -> (&Cell, Duration) {
        let hint = match self.kept.entry((home, key)) {
            Entry::Vacant(entry) => entry.insert(Hint { cell, since, offered: NOT_OFFERED }),
            Entry::Occupied(entry) => {
                let hint = entry.into_mut();
                hint.cell.join(cell, None);
                hint.since = hint.since.min(since);
                // The acknowledgement of an earlier offer does not cover this cell, and must not remove the hint.
                hint.offered = NOT_OFFERED;
                hint
            }
        };
        (&hint.cell, hint.since)
    }

    /// Removes the hint for a node and key.
    pub fn remove(&mut self, home: NodeId, key: u32) {
        self.kept.remove(&(home, key));
    }

    /// The hints for a key, for all recipients.
    pub(crate) fn of_key(&self, key: u32) -> impl Iterator<Item = &Cell> {
        let of_key = self.kept.iter().filter(move |((_, hint_key), _)| *hint_key == key);
        of_key.map(|(_, hint)| &hint.cell)
    }

    /// Returns true if there is a hint for this key that is older than `stamp`.
    pub(crate) fn has_older(&self, key: u32, stamp: Stamp) -> bool {
        self.of_key(key).any(|cell| cell.stamp() < Some(stamp))
    }

    /// Returns true if there are no hints.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// All hints: recipient, key, cell, and the time of the oldest write in it.
    pub fn all(&self) -> impl Iterator<Item = (NodeId, u32, &Cell, Duration)> {
        self.kept.iter().map(|((home, key), hint)| (*home, *key, &hint.cell, hint.since))
    }

    /// Returns an offer (an attempt at delivery) for every hint: the number that the acknowledgement must repeat, the
    /// recipient, the key and the cell.
    pub fn offer(&mut self) -> Vec<(u64, NodeId, u32, Cell)> {
        let mut offers = Vec::new();
        for ((home, key), hint) in &mut self.kept {
            // An unchanged hint keeps its number, so that a slow acknowledgement of an earlier offer still counts.
            if hint.offered == NOT_OFFERED {
                self.last_offer += 1;
                hint.offered = self.last_offer;
            }
            offers.push((hint.offered, *home, *key, hint.cell.clone()));
        }
        offers
    }

    /// Handles the acknowledgement by `home` of the delivery with this number. Removes the hint and returns its key,
    /// unless the hint has changed since it was sent.
    pub(crate) fn delivered(&mut self, home: NodeId, number: u64) -> Option<u32> {
        let key = self.key_of_offer(home, number)?;
        self.remove(home, key);
        Some(key)
    }

    /// The key of the hint that was sent to `home` under this number and has not changed since.
    fn key_of_offer(&self, home: NodeId, number: u64) -> Option<u32> {
        for (&(recipient, key), hint) in &self.kept {
            if recipient == home && hint.offered == number {
                return Some(key);
            }
        }
        None
    }

    /// Removes the hints that are older than `life` and returns their recipients and keys.
    pub fn expire(&mut self, now: Duration, life: Duration) -> Vec<(NodeId, u32)> {
        let mut expired = Vec::new();
        self.kept.retain(|&(home, key), hint| {
            let is_expired = now.saturating_sub(hint.since) >= life;
            if is_expired {
                expired.push((home, key));
            }
            !is_expired
        });
        expired
    }

    /// The cells by key and recipient, for the page of a failure.
    pub(super) fn shown(&self) -> impl Iterator<Item = ((u32, NodeId), &Cell)> {
        self.kept.iter().map(|((home, key), hint)| ((*key, *home), &hint.cell))
    }
}

#[cfg(test)]
mod tests {
    use super::super::cell::Value;
    use super::super::version::Actor;
    use super::*;

    fn cell(time: u64) -> Cell {
        Cell::Register(Stamp { time, actor: Actor { node: 0, life: 0 }, nth: 0 }, Some(Value::Int(1)))
    }

    #[test]
    fn a_hint_changed_after_its_offer_is_kept() {
        let mut hints = Hints::default();
        hints.keep(1, 7, cell(1), Duration::ZERO);
        let number = hints.offer()[0].0;
        hints.keep(1, 7, cell(2), Duration::ZERO);
        assert_eq!(hints.delivered(1, number), None);
        let number = hints.offer()[0].0;
        assert_eq!(hints.delivered(1, number), Some(7));
        assert_eq!(hints.all().count(), 0);
    }

    #[test]
    fn an_acknowledgement_of_an_earlier_offer_removes_no_later_hint() {
        let mut hints = Hints::default();
        hints.keep(1, 7, cell(1), Duration::ZERO);
        let number = hints.offer()[0].0;
        hints.clear();
        hints.keep(1, 8, cell(1), Duration::ZERO);
        hints.offer();
        assert_eq!(hints.delivered(1, number), None);
    }

    #[test]
    fn a_hint_expires_by_the_age_of_its_oldest_write() {
        let mut hints = Hints::default();
        hints.keep(1, 7, cell(1), Duration::from_millis(10));
        hints.keep(1, 7, cell(2), Duration::from_millis(700));
        assert!(hints.expire(Duration::from_millis(700), LIFE).is_empty());
        assert_eq!(hints.expire(Duration::from_millis(810), LIFE), [(1, 7)]);
    }
}
