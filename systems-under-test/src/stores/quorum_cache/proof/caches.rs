//! Near caches (Nishtala et al. 2013, §3.2.1). A cached value is as old as the start of the read that found it.

use std::collections::BTreeMap;
use std::time::Duration;

use litemap::LiteMap;

use super::lemmas::CACHE_COHERENCE;
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::require;
use crate::stores::quorum_cache::Caching;
use crate::stores::quorum_cache::cache::{REORDERING_LIMIT, TTL};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::message::CellAnswer;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;

/// The invalidations that a node has sent, whether or not they have arrived.
#[derive(Clone, Copy)]
pub(crate) struct Announcer {
    /// The first of its processes that has sent any.
    first_life: u32,
    /// The latest one, and the number of its last invalidation.
    life: u32,
    last: u64,
}

/// A cache that starts now is empty, so it needs exactly the invalidations that follow those sent so far.
pub(crate) fn streams_from_now(announcers: &LiteMap<NodeId, Announcer>) -> LiteMap<NodeId, Stream> {
    let stream = |sent: &Announcer| Stream { life: sent.life, last: sent.last, missing: BTreeMap::new() };
    announcers.iter().map(|(node, sent)| (*node, stream(sent))).collect()
}

/// The numbered invalidations that one process has sent to this node.
#[derive(Clone, Default)]
pub(crate) struct Stream {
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

/// An invalidation that has reached this node's cache.
#[derive(Clone, Copy)]
pub(crate) struct Announced {
    stamp: Stamp,
    /// The id of the last operation that had begun before.
    last_operation: u64,
}

/// A change of a register, which the node must announce within the step.
#[derive(Clone, Copy)]
pub(crate) struct Unannounced {
    key: u32,
    stamp: Stamp,
    /// The nodes to which no invalidation was sent yet.
    uninformed: NodeSet,
}

impl Stream {
    /// Notes the invalidation number `nth` from the sender's process `life`. A skipped number opens a gap, which is
    /// dated `now`. Returns the latest gap that has stayed open for so long that its invalidation counts as lost.
    fn receive(&mut self, life: u32, nth: u64, has_keys: bool, now: Gap) -> Option<Gap> {
        // The sender has restarted. The last invalidations of its earlier process may be lost without a visible gap.
        if life != self.life {
            *self = Stream { life, last: nth, missing: BTreeMap::new() };
            return Some(now);
        }

        for number in self.last + 1..=nth {
            self.missing.insert(number, now);
        }
        self.last = self.last.max(nth);

        // A message without keys only announces its number, so that invalidation is still missing.
        if has_keys {
            self.missing.remove(&nth);
        }

        let current_time = now.since;
        let lost = self.missing.extract_if(.., |_, gap| gap.since + REORDERING_LIMIT <= current_time);
        lost.last().map(|(_, gap)| gap)
    }
}

impl Judge<'_, '_> {
    /// Notes the invalidation number `nth` from the process `life` of another node. Returns the keys whose cached
    /// values must be checked after the step.
    pub(crate) fn receive_invalidation(&mut self, from: NodeId, life: u32, nth: u64, keys: &[(u32, Stamp)]) -> Input {
        for &(key, stamp) in keys {
            self.note_invalidation(key, stamp);
        }

        let now = Gap { since: self.step.now, last_operation: self.server.last };
        // Without a stream, the sender had sent nothing when this cache began.
        let first_life = self.cluster.announcers.get(&from).map_or(life, |announcer| announcer.first_life);
        let stream = self.process.streams.entry(from).or_insert(Stream { life: first_life, ..Stream::default() });
        let has_keys = !keys.is_empty();
        let Some(lost) = stream.receive(life, nth, has_keys, now) else {
            return Input::Invalidate(keys.iter().map(|(key, _)| *key).collect());
        };

        // A lost invalidation may have concerned any key, so no read that began before the gap may stay cached.
        self.process.last_operation_before_loss = self.process.last_operation_before_loss.max(lost.last_operation);
        Input::Invalidate(self.server.cache.entries.keys().copied().collect())
    }

    /// The replicas of another view may have had a write for long, and so announce it no more.
    pub(crate) fn judge_cache_is_emptied(&mut self) {
        if self.cluster.system.settings.caching == Caching::Invalidated {
            self.process.last_operation_before_loss = self.server.last;
            self.server.cache.entries.keys().for_each(|key| self.judge_cached(*key));
        }
    }

    /// Notes that the node has changed a register, and so owes an invalidation to all caches, its own included.
    pub(crate) fn expect_invalidation(&mut self, key: u32, cell: &Cell) {
        if self.cluster.system.settings.caching != Caching::Invalidated {
            return;
        }
        let Some(stamp) = cell.stamp() else { return };

        let uninformed = self.other_nodes().collect();
        self.process.unannounced.push(Unannounced { key, stamp, uninformed });
    }

    /// Notes that the node has sent the invalidation number `nth` of these keys to the cache of `to`.
    pub(crate) fn note_announcement(&mut self, to: NodeId, life: u32, nth: u64, keys: &[(u32, Stamp)]) {
        let first = Announcer { first_life: life, life, last: nth };
        let announcer = self.cluster.announcers.entry(self.step.host.me).or_insert(first);
        *announcer = Announcer { life, last: nth, ..*announcer };

        for change in &mut self.process.unannounced {
            if keys.iter().any(|(key, stamp)| *key == change.key && *stamp >= change.stamp) {
                change.uninformed.remove(to);
            }
        }
    }

    /// By the end of a step, the node must have sent each change of a register to all other caches.
    pub(crate) fn judge_announcements(&mut self) {
        while let Some(Unannounced { key, stamp, uninformed }) = self.process.unannounced.pop() {
            if let Some(node) = uninformed.iter().next() {
                let name = self.step.host.name(node);
                let fact = format_args!("changed key {key} without an invalidation for the cache of {name}");
                self.step.breaks(&CACHE_COHERENCE, fact);
            }

            // The node's own cache gets no message, but the change invalidates its entry too.
            self.note_invalidation(key, stamp);
            self.judge_cached(key);
        }
    }

    /// Notes that this node's cache has now been told of a new stamp of a key.
    fn note_invalidation(&mut self, key: u32, stamp: Stamp) {
        let announced = self.process.invalidations.entry(key).or_default();
        // This announcement invalidates all that the earlier ones did, except for those with a newer stamp.
        announced.retain(|earlier| earlier.stamp > stamp);
        announced.push(Announced { stamp, last_operation: self.server.last });
    }

    /// A cache may keep a value only if no invalidation since the start of its read can concern that value.
    pub(crate) fn judge_cached(&mut self, key: u32) {
        let Some(entry) = self.server.cache.entries.get(&key) else { return };
        let CellAnswer::Found { stamp: cached, .. } = entry.answer else { return };

        // `entry.read` is the id of the read that found the value. Ids grow, so they show what began first.
        let began_after_lost_invalidations = entry.read > self.process.last_operation_before_loss;
        require!(
            self.step,
            CACHE_COHERENCE,
            began_after_lost_invalidations,
            "caches a value of key {key}, although it may have missed an invalidation since the read began"
        );

        if let Some(newer) = self.newer_announcement(key, cached, entry.read) {
            let fact = format_args!(
                "caches an older value of key {key} than version {}, which was announced to it after the read began",
                newer.time
            );
            self.step.breaks(&CACHE_COHERENCE, fact);
        }
    }

    /// The first stamp that is newer than the cached one, and was announced after the operation `read` began.
    fn newer_announcement(&self, key: u32, cached: Option<Stamp>, read: u64) -> Option<Stamp> {
        for announced in self.process.invalidations.get(&key)? {
            let is_after_read = announced.last_operation >= read;
            if is_after_read && Some(announced.stamp) > cached {
                return Some(announced.stamp);
            }
        }
        None
    }

    /// Judges the cache after the operation with the id `read`, which may have cached its result. The age of such an
    /// entry must count from `began`, the start of the read.
    pub(crate) fn judge_cache_fill(&mut self, key: u32, read: u64, began: Duration) {
        let Some(entry) = self.server.cache.entries.get(&key) else { return };
        let is_filled_by_read = entry.read == read;
        if is_filled_by_read {
            require!(
                self.step,
                CACHE_COHERENCE,
                entry.since <= began,
                "dated its cached value of key {key} later than the start of its read"
            );
        }
        self.judge_cached(key);
    }

    /// A read that was answered from the cache needs an entry that has not expired.
    pub(crate) fn judge_cache_hit(&mut self, key: u32) {
        let entries_expire = self.cluster.system.settings.caching == Caching::Ttl;
        let is_valid = match self.server.cache.entries.get(&key) {
            Some(entry) if entries_expire => self.step.now <= entry.since + TTL,
            Some(_) => true,
            None => false,
        };
        require!(
            self.step,
            CACHE_COHERENCE,
            is_valid,
            "answered a read of key {key} without a valid entry in its cache"
        );
    }
}
