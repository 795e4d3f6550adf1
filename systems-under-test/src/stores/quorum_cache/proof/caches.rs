//! Near caches (Nishtala et al. 2013, §3.2.1). A cached value is as old as the start of the read that found it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::lemmas::CACHE_COHERENCE;
use super::{Input, Judge};
use crate::runtime::proof::require;
use crate::stores::quorum_cache::Caching;
use crate::stores::quorum_cache::cache::{Entry, REORDERING_LIMIT, TTL};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::message::CellAnswer;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

/// The numbered invalidations that one process has sent to this node.
#[derive(Clone, Default)]
pub struct Stream {
    life: u32,
    /// The highest number that it has announced.
    last: u64,
    missing: BTreeMap<u64, Gap>,
}

/// The moment at which the node learnt that it lacks an invalidation.
#[derive(Clone, Copy)]
struct Gap {
    since: Duration,
    last_operation: u64,
}

impl Stream {
    /// Takes in a message. Returns the latest gap whose invalidation now counts as lost.
    fn receive(&mut self, life: u32, nth: u64, has_keys: bool, now: Gap) -> Option<Gap> {
        // Nothing tells how many invalidations the earlier process had sent.
        if life != self.life {
            *self = Stream { life, last: nth, missing: BTreeMap::new() };
            return Some(now);
        }

        self.missing.extend((self.last + 1..=nth).map(|number| (number, now)));
        self.last = self.last.max(nth);
        if has_keys {
            self.missing.remove(&nth);
        }

        let lost = self.missing.extract_if(.., |_, gap| gap.since + REORDERING_LIMIT <= now.since);
        lost.last().map(|(_, gap)| gap)
    }
}

impl Judge<'_, '_> {
    pub fn receive_invalidation(&mut self, from: NodeId, life: u32, nth: u64, keys: &[(u32, Stamp)]) -> Input {
        self.note_invalidations(keys);

        let now = Gap { since: self.step.now, last_operation: self.server.last };
        let stream = self.process.streams.entry(from).or_insert_with(|| Stream { life, ..Stream::default() });
        let Some(lost) = stream.receive(life, nth, !keys.is_empty(), now) else {
            return Input::Invalidate(keys.iter().map(|(key, _)| *key).collect());
        };

        // A lost invalidation may have concerned any key.
        self.process.last_before_gap = self.process.last_before_gap.max(lost.last_operation);
        Input::Invalidate(self.server.cache.entries.keys().copied().collect())
    }

    /// A replica that changes a register must tell all caches, its own included.
    pub fn expect_invalidation(&mut self, key: u32, cell: &Cell, input: &Input) {
        // After a command of the operator, that may wait for the next step.
        if self.cluster.system.settings.caching != Caching::Invalidated || matches!(input, Input::Other) {
            return;
        }
        let Some(stamp) = cell.stamp() else { return };

        let me = self.step.host.me;
        let others = (0..self.step.host.nodes()).filter(|node| *node != me);
        self.process.unannounced.push((key, stamp, others.collect()));
    }

    pub fn note_announcement(&mut self, to: NodeId, keys: &[(u32, Stamp)]) {
        for (key, stamp, uninformed) in &mut self.process.unannounced {
            if keys.contains(&(*key, *stamp)) {
                uninformed.remove(to);
            }
        }
    }

    pub fn judge_announcements(&mut self) {
        while let Some((key, stamp, uninformed)) = self.process.unannounced.pop() {
            if let Some(node) = uninformed.iter().next() {
                let name = self.step.host.name(node);
                let fact = format_args!("changed key {key} without an invalidation for the cache of {name}");
                self.step.breaks(&CACHE_COHERENCE, fact);
            }
            self.note_invalidations(&[(key, stamp)]);
            self.judge_cached(key);
        }
    }

    fn note_invalidations(&mut self, keys: &[(u32, Stamp)]) {
        for (key, stamp) in keys {
            let announced = self.process.invalidations.entry(*key).or_default();
            // An earlier announcement of no newer stamp adds nothing.
            announced.retain(|(_, earlier)| earlier > stamp);
            announced.push((self.server.last, *stamp));
        }
    }

    pub fn judge_cached(&mut self, key: u32) {
        let Some(Entry { answer: CellAnswer::Found { stamp, .. }, read, .. }) = self.server.cache.entries.get(&key)
        else {
            return;
        };

        require!(
            self.step,
            CACHE_COHERENCE,
            *read > self.process.last_before_gap,
            "caches a value of key {key}, although it may have missed an invalidation since the read began"
        );

        let mut announced = self.process.invalidations.get(&key).into_iter().flatten();
        if let Some((_, newer)) = announced.find(|(last, newer)| last >= read && Some(*newer) > *stamp) {
            let fact = format_args!(
                "caches an older value of key {key} than version {}, which was announced to it after the read began",
                newer.time
            );
            self.step.breaks(&CACHE_COHERENCE, fact);
        }
    }

    pub fn judge_fill(&mut self, key: u32, read: u64, began: Duration) {
        let Some(entry) = self.server.cache.entries.get(&key) else { return };
        require!(
            self.step,
            CACHE_COHERENCE,
            entry.read != read || entry.since <= began,
            "dated its cached value of key {key} later than the start of its read"
        );
        self.judge_cached(key);
    }

    /// Judges a read that was answered without an operation.
    pub fn judge_hit(&mut self, key: u32) {
        let expires = self.cluster.system.settings.caching == Caching::Ttl;
        let entry = self.server.cache.entries.get(&key);
        require!(
            self.step,
            CACHE_COHERENCE,
            entry.is_some_and(|entry| !expires || self.step.now <= entry.since + TTL),
            "answered a read of key {key} without a valid entry in its cache"
        );
    }
}
