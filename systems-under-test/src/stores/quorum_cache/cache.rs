//! **The near cache:** the results of recent reads on a coordinator, reused for later requests.
//!
//! ```text
//!   read ──► cache ──hit──► answer                    a replica sends numbered invalidations to all caches;
//!              └─miss, lease──► quorum ──► fill        after a gap in the numbers, a cache is emptied
//! ```
//!
//! A value that was read before an invalidation but arrives after it must not be cached. Each fill therefore has a
//! lease, which an invalidation of its key revokes (Nishtala et al., NSDI 2013, §3.2.1). Without invalidations, an
//! entry expires a fixed time after its read began.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use litemap::LiteMap;

use super::Caching;
use super::defects::Bug;
use super::message::CellAnswer;
use super::operation::short_id;
use super::ring::NodeId;
use super::version::Stamp;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::limit;

/// The lifetime of an entry in caches without invalidations.
pub(crate) const TTL: Duration = Duration::from_millis(150);
/// The capacity in keys of a cache with invalidations. Most workloads use fewer keys, so a stale entry stays until it is
/// read.
const CAPACITY: usize = 64;
/// The capacity in keys of a cache whose entries expire by time. Most workloads use more keys, so entries are evicted.
const TTL_CAPACITY: usize = 6;
/// The time to wait for an invalidation that later ones have overtaken.
pub(super) const REORDERING_LIMIT: Duration = Duration::from_millis(30);

/// The cached reads of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NearCache {
    pub(super) entries: BTreeMap<u32, Entry>,
    /// The leases by operation.
    leases: BTreeMap<u64, Lease>,
    received: LiteMap<NodeId, Received>,
    /// The number of hits and fills so far. It orders the entries by their last use.
    uses: u64,
    capacity: usize,
    bug: Option<Bug>,
}

/// The invalidations received from one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Received {
    /// The node's process.
    life: u32,
    /// The number up to which all invalidations have arrived.
    complete_up_to: u64,
    /// The latest known number.
    last: u64,
    /// The numbers received after a gap, and the time at which the gap was noticed.
    after_gap: BTreeSet<u64>,
    gap_since: Option<Duration>,
}

impl Received {
    /// Records the arrival of invalidation number `nth`. A message without keys is not that invalidation: it only
    /// announces that `nth` is the sender's latest number.
    fn record(&mut self, nth: u64, has_keys: bool) {
        self.last = self.last.max(nth);
        if has_keys && nth > self.complete_up_to {
            self.after_gap.insert(nth);
        }

        // This invalidation may have closed a gap.
        while self.after_gap.remove(&(self.complete_up_to + 1)) {
            self.complete_up_to += 1;
        }
    }

    /// Returns true if an invalidation has been missing for so long that it is considered lost. The gap then counts as
    /// closed, and the caller must empty the cache.
    fn give_up_on_old_gap(&mut self, now: Duration) -> bool {
        let has_gap = self.complete_up_to != self.last;
        if !has_gap {
            self.gap_since = None;
            return false;
        }

        // The missing invalidation may only be delayed.
        let gap_since = *self.gap_since.get_or_insert(now);
        if now < gap_since + REORDERING_LIMIT {
            return false;
        }

        self.complete_up_to = self.last;
        self.gap_since = None;
        self.after_gap.clear();
        true
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    pub answer: CellAnswer,
    /// The id of the read that found the answer.
    pub read: u64,
    /// The time at which the read began.
    pub since: Duration,
    /// The value of `NearCache::uses` at the last use of the entry.
    last_use: u64,
}

impl Entry {
    /// Returns true if a write with this stamp makes the entry stale. A cached "no value" is older than any write.
    fn is_older_than(&self, stamp: Stamp) -> bool {
        match self.answer {
            CellAnswer::Found { stamp: Some(cached), .. } => cached < stamp,
            CellAnswer::Found { stamp: None, .. } => true,
            _ => false,
        }
    }
}

/// The permission of a read to cache its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Lease {
    key: u32,
    since: Duration,
    /// Values with older stamps were invalidated during the read.
    oldest_valid: Option<Stamp>,
    /// True if the cache was emptied during the read.
    is_revoked: bool,
}

impl Lease {
    /// The state of the lease, for the page of a failure.
    fn shown(&self) -> (&'static str, &'static str, Option<Stamp>) {
        let status = if self.is_revoked { "revoked" } else { "open" };
        (status, "needs", self.oldest_valid)
    }
}

/// The result of filling the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fill {
    /// The value was cached.
    Put {
        /// True if another key was evicted.
        evicted: bool,
    },
    /// The value was discarded because it had been invalidated during the read.
    Lost,
    /// The value was cached although it had been invalidated during the read (a planted defect).
    PutLate,
}

impl NearCache {
    /// Creates an empty cache.
    pub fn new(caching: Caching, bug: Option<Bug>) -> NearCache {
        let capacity = if caching == Caching::Ttl { TTL_CAPACITY } else { limit("cache", CAPACITY) };
        NearCache { capacity, bug, ..NearCache::default() }
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.capacity = tuning.capacity(self.capacity);
    }

    /// Returns the cached answer for a key, and the id of the read that found it, if that read began less than `ttl` ago.
    pub fn get(&mut self, key: u32, now: Duration, ttl: Duration) -> Option<(CellAnswer, u64)> {
        let entry = self.entries.get_mut(&key)?;
        if now >= entry.since.saturating_add(ttl) {
            return None;
        }

        self.uses += 1;
        entry.last_use = self.uses;
        Some((entry.answer.clone(), entry.read))
    }

    /// The reads of a key whose results will be cached.
    pub(crate) fn reads_of(&self, key: u32) -> impl Iterator<Item = u64> {
        self.leases.iter().filter(move |(_, lease)| lease.key == key).map(|(read, _)| *read)
    }

    /// Registers a read whose result will be cached.
    pub fn lease(&mut self, operation: u64, key: u32, now: Duration) {
        self.leases.insert(operation, Lease { key, since: now, oldest_valid: None, is_revoked: false });
    }

    /// Caches the result of a read. Returns `None` if the read has failed, or was not registered with
    /// [`NearCache::lease`].
    pub fn fill(&mut self, operation: u64, answer: &CellAnswer) -> Option<Fill> {
        let lease = self.leases.remove(&operation)?;
        let CellAnswer::Found { stamp, .. } = answer else { return None };

        // A value that was invalidated during the read must not be cached. The invalidation is not sent again, so the
        // stale entry would stay.
        let is_invalidated = lease.is_revoked || *stamp < lease.oldest_valid;
        if is_invalidated && self.bug != Some(Bug::LateFill) {
            return Some(Fill::Lost);
        }

        self.uses += 1;
        let entry = Entry { answer: answer.clone(), read: operation, since: lease.since, last_use: self.uses };
        self.entries.insert(lease.key, entry);

        let is_overfull = self.entries.len() > self.capacity;
        if is_overfull {
            self.evict_least_recently_used();
        }

        if is_invalidated { Some(Fill::PutLate) } else { Some(Fill::Put { evicted: is_overfull }) }
    }

    fn evict_least_recently_used(&mut self) {
        if let Some((&key, _)) = self.entries.iter().min_by_key(|(_, entry)| entry.last_use) {
            self.entries.remove(&key);
        }
    }

    /// Handles an invalidation from a replica. `life` identifies the replica's process, and `nth` numbers the
    /// invalidations of that process. Without keys, the message only announces the latest number.
    ///
    /// Returns true if an earlier invalidation may have been lost, in which case the cache has been emptied.
    pub(crate) fn invalidate(
        &mut self,
        from: NodeId,
        (life, nth): (u32, u64),
        keys: &[(u32, Stamp)],
        now: Duration,
    ) -> bool {
        decide::here();
        let has_keys = !keys.is_empty();
        let may_have_lost_one = self.track_sequence(from, life, nth, has_keys, now);

        for &(key, stamp) in keys {
            self.invalidate_key(key, stamp);
        }

        // A lost invalidation may have been for any key.
        if may_have_lost_one {
            self.clear();
        }
        may_have_lost_one
    }

    /// Records the sequence number of an invalidation. Returns true if an earlier invalidation from the same node may
    /// have been lost: either its process is new to this cache, or a gap in its numbers has stayed open for too long.
    fn track_sequence(&mut self, from: NodeId, process: u32, number: u64, has_keys: bool, now: Duration) -> bool {
        if self.bug == Some(Bug::FirstProcessTrusted) {
            // Planted defect: an earlier process of the node may have sent invalidations that never arrived.
            self.received.entry(from).or_insert_with(|| Received { life: process, ..Received::default() });
        }

        if let Some(received) = self.received.get_mut(&from)
            && received.life == process
        {
            received.record(number, has_keys);
            return received.give_up_on_old_gap(now);
        }

        // Each process has its own numbering, so no gap would reveal that the last invalidations of an earlier process
        // were lost. Assume that they were, and track this process from this number on.
        let received = Received { life: process, complete_up_to: number, last: number, ..Received::default() };
        self.received.insert(from, received);
        true
    }

    /// Returns true if the planted defect makes the cache keep its entries at the first message from a node.
    pub(super) fn trusts_by_defect(&self, from: NodeId) -> bool {
        self.bug == Some(Bug::FirstProcessTrusted) && !self.received.contains_key(&from) && !self.entries.is_empty()
    }

    /// Removes a value that is older than `stamp`, and keeps the current reads from caching such a value.
    fn invalidate_key(&mut self, key: u32, stamp: Stamp) {
        if self.entries.get(&key).is_some_and(|entry| entry.is_older_than(stamp)) {
            self.entries.remove(&key);
        }

        for lease in self.leases.values_mut() {
            if lease.key == key {
                lease.oldest_valid = lease.oldest_valid.max(Some(stamp));
            }
        }
    }

    /// Removes all entries, and keeps the current reads from caching their results.
    pub(super) fn clear(&mut self) {
        self.entries.clear();
        for lease in self.leases.values_mut() {
            lease.is_revoked = true;
        }
    }
}

impl ShowState for NearCache {
    fn show_state(&self, state: &mut ShownState) {
        let cached = self.entries.iter().map(|(key, entry)| (key, &entry.answer));
        state.table("cached", "key", cached);

        let fills = self.leases.iter().map(|(id, lease)| ((lease.key, short_id(*id)), lease.shown()));
        state.table("cache_fills", "key", fills);
    }
}

#[cfg(test)]
mod tests {
    use super::super::version::Actor;
    use super::*;

    fn stamp(time: u64) -> Stamp {
        Stamp { time, actor: Actor { node: 0, life: 0 }, nth: 0 }
    }

    fn found(time: u64) -> CellAnswer {
        CellAnswer::Found { values: Vec::new(), context: Default::default(), stamp: Some(stamp(time)), collected: 0 }
    }

    const EVER: Duration = Duration::MAX;

    #[test]
    fn a_value_invalidated_during_the_read_is_not_cached() {
        for (bug, is_held) in [(None, false), (Some(Bug::LateFill), true)] {
            let mut cache = NearCache::new(Caching::Invalidated, bug);
            cache.invalidate(2, (5, 0), &[], Duration::ZERO);
            cache.lease(1, 7, Duration::ZERO);
            assert!(!cache.invalidate(2, (5, 1), &[(7, stamp(2))], Duration::ZERO));
            cache.fill(1, &found(1));
            assert_eq!(cache.get(7, Duration::ZERO, EVER).is_some(), is_held);
        }
    }

    #[test]
    fn the_first_message_of_a_process_empties_the_cache() {
        let mut cache = NearCache::new(Caching::Invalidated, None);
        for (life, is_kept) in [(5, false), (5, true), (6, false)] {
            cache.lease(1, 7, Duration::ZERO);
            cache.fill(1, &found(1));
            cache.invalidate(2, (life, 0), &[], Duration::ZERO);
            assert_eq!(cache.get(7, Duration::ZERO, EVER).is_some(), is_kept, "process {life}");
        }
    }

    #[test]
    fn a_gap_in_the_numbers_empties_the_cache() {
        let mut cache = NearCache::new(Caching::Invalidated, None);
        cache.invalidate(2, (5, 0), &[], Duration::ZERO);
        cache.lease(1, 7, Duration::ZERO);
        cache.fill(1, &found(1));
        let mut hears = |nth, keys: &[(u32, Stamp)], at| {
            let has_missed = cache.invalidate(2, (5, nth), keys, Duration::from_millis(at));
            (has_missed, cache.get(7, Duration::ZERO, EVER).is_some())
        };
        assert_eq!(hears(1, &[(8, stamp(9))], 0), (false, true));
        assert_eq!(hears(3, &[(8, stamp(9))], 1), (false, true), "the second may only be delayed");
        assert_eq!(hears(2, &[(8, stamp(9))], 2), (false, true), "the second was delayed");
        assert_eq!(hears(4, &[], 60), (false, true), "an announced invalidation has not arrived");
        assert_eq!(hears(4, &[], 120), (true, false), "it is considered lost");
    }

    #[test]
    fn an_entry_expires_from_the_start_of_its_read() {
        let mut cache = NearCache::new(Caching::Invalidated, None);
        cache.lease(1, 7, Duration::from_millis(10));
        cache.fill(1, &found(1));
        assert!(cache.get(7, TTL, TTL).is_some());
        assert!(cache.get(7, TTL + Duration::from_millis(10), TTL).is_none());
    }
}
