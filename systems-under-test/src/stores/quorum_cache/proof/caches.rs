//! Near caches (Nishtala et al. 2013, §3.2.1). A cached value is as old as the start of the read that found it.

use std::time::Duration;

use super::Judge;
use super::lemmas::CACHE_COHERENCE;
use crate::runtime::proof::require;
use crate::stores::quorum_cache::Caching;
use crate::stores::quorum_cache::cache::{Entry, TTL};
use crate::stores::quorum_cache::message::CellAnswer;
use crate::stores::quorum_cache::version::Stamp;

impl Judge<'_, '_> {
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
