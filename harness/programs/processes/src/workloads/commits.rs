//! Compares the replies to `list_committed_offsets` with the commits of the clients.
//!
//! After a commit of offset 2, Maelstrom's `doc/workloads.md` lets a new consumer start "at offset 3 (or lower)". So an
//! old or missing offset is allowed, and one that would make a consumer skip messages is not.

use std::collections::{BTreeMap, BTreeSet};

/// An offset for each log.
pub(crate) type LogOffsets = BTreeMap<u32, i64>;

#[derive(Default)]
pub(crate) struct Commits {
    /// The highest offsets that clients have asked to commit, with any outcome.
    requested: LogOffsets,
    acknowledged: BTreeSet<u32>,
    has_succeeded: bool,
    /// The first listed offset that is too high.
    pub uncommitted: Option<UncommittedOffset>,
    /// The number of replies that lacked a log with an acknowledged commit.
    pub incomplete_lists: usize,
}

#[derive(Clone, Copy)]
pub(crate) struct UncommittedOffset {
    /// The index of the `assign` in the history.
    pub index: u64,
    pub key: u32,
    pub listed: i64,
    pub committed: Option<i64>,
}

impl Commits {
    pub(crate) fn request(&mut self, offsets: &LogOffsets) {
        for (key, offset) in offsets {
            let highest = self.requested.entry(*key).or_insert(*offset);
            *highest = (*offset).max(*highest);
        }
    }

    /// Many nodes don't tell a commit of offset 0 from none.
    pub(crate) fn acknowledge(&mut self, offsets: &LogOffsets) {
        self.has_succeeded = true;
        self.acknowledged.extend(offsets.iter().filter(|(_, offset)| **offset > 0).map(|(key, _)| *key));
    }

    pub(crate) fn have_all_failed(&self) -> bool {
        !self.requested.is_empty() && !self.has_succeeded
    }

    pub(crate) fn acknowledged_among(&self, keys: &[u32]) -> Vec<u32> {
        keys.iter().copied().filter(|key| self.acknowledged.contains(key)).collect()
    }

    /// `expected` are the requested logs that had an acknowledged commit when the request was sent.
    pub(crate) fn enter_list(&mut self, index: u64, expected: &[u32], offsets: &LogOffsets) {
        if expected.iter().any(|key| !offsets.contains_key(key)) {
            self.incomplete_lists += 1;
        }

        for (&key, &listed) in offsets {
            let committed = self.requested.get(&key).copied();
            if listed > committed.unwrap_or(0).saturating_add(1) {
                self.uncommitted.get_or_insert(UncommittedOffset { index, key, listed, committed });
            }
        }
    }
}
