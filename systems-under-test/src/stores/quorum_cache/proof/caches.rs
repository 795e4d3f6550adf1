//! Near caches (Nishtala et al. 2013, §3.2.1). A cached value is as old as the start of the read that found it.

use std::time::Duration;

use smallvec::SmallVec;

use super::lemmas::CACHE_COHERENCE;
use super::{Input, Judge};
use crate::runtime::proof::require;
use crate::stores::quorum_cache::Caching;
use crate::stores::quorum_cache::cache::{Entry, TTL};
use crate::stores::quorum_cache::message::CellAnswer;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

#[derive(Clone)]
pub struct Invalidation {
    from: NodeId,
    keys: SmallVec<[u32; 4]>,
    /// The number up to which all have arrived, or `None` if the sender has restarted.
    complete_up_to: Option<u64>,
}

impl Judge<'_, '_> {
    pub fn receive_invalidation(&mut self, from: NodeId, life: u32, nth: u64, keys: &[(u32, Stamp)]) -> Input {
        self.note_invalidations(keys);

        let known = self.server.cache.received.get(&from);
        let has_arrived =
            |number: u64| number == nth && !keys.is_empty() || known.is_some_and(|it| it.after_gap.contains(&number));
        let complete_up_to = match known {
            Some(known) if known.life != life => None,
            _ => (known.map_or(0, |it| it.complete_up_to)..u64::MAX).find(|number| !has_arrived(number + 1)),
        };
        Input::Invalidate(Invalidation { from, keys: keys.iter().map(|(key, _)| *key).collect(), complete_up_to })
    }

    /// An invalidation that will never arrive may have concerned any key.
    pub fn judge_invalidation(&mut self, Invalidation { from, keys, complete_up_to }: &Invalidation) {
        let cache = &self.server.cache;
        if cache.received.get(from).map(|it| it.complete_up_to) > *complete_up_to {
            self.process.last_before_gap = self.server.last;
            cache.entries.keys().for_each(|key| self.judge_cached(*key));
        }
        keys.iter().for_each(|key| self.judge_cached(*key));
    }

    pub fn note_invalidations(&mut self, keys: &[(u32, Stamp)]) {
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
