//! The multi-version values of a shard.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use shakedown_workloads::txn::{Found, Step};

use super::message::Timestamp;
use crate::description::state::{ShowState, ShownState};

/// The number of versions kept per key in modes with snapshots.
const VERSIONS: usize = 12;

/// The committed values of a shard.
#[derive(Clone, Debug, Default, PartialEq, Hash, Serialize, Deserialize)]
pub struct Store {
    pub(super) keys: BTreeMap<u32, Versions>,
}

#[derive(Clone, Debug, Default, PartialEq, Hash, Serialize, Deserialize)]
pub(super) struct Versions {
    /// Values with their commit timestamps, newest last.
    pub kept: VecDeque<(Timestamp, Found)>,
    /// True once old versions have been dropped.
    is_cut: bool,
}

impl Store {
    /// Returns the latest value.
    pub fn newest(&self, key: u32) -> Found {
        self.keys
            .get(&key)
            .and_then(|versions| versions.kept.back())
            .map(|(_, value)| value.clone())
            .unwrap_or_default()
    }

    /// Returns the timestamp of the latest write to a key.
    pub fn changed_at(&self, key: u32) -> Timestamp {
        self.keys.get(&key).and_then(|versions| versions.kept.back()).map_or(0, |(at, _)| *at)
    }

    /// Returns the value at a snapshot, or `None` if that version was dropped.
    pub fn at(&self, key: u32, snapshot: Timestamp) -> Option<Found> {
        let Some(versions) = self.keys.get(&key) else { return Some(Found::Nothing) };
        match versions.kept.iter().rev().find(|(at, _)| *at <= snapshot) {
            Some((_, value)) => Some(value.clone()),
            None if versions.is_cut => None,
            None => Some(Found::Nothing),
        }
    }

    /// Applies the writes of a transaction that committed at this timestamp. Without snapshots, only the latest version
    /// is kept.
    pub fn commit(&mut self, writes: &[Step], at: Timestamp, keeps_versions: bool) {
        for write in writes {
            let versions = self.keys.entry(write.key()).or_default();
            let is_same = versions.kept.back().is_some_and(|(last, _)| *last == at);
            if versions.kept.is_empty() || keeps_versions && !is_same {
                let before = versions.kept.back().map(|(_, value)| value.clone()).unwrap_or_default();
                versions.kept.push_back((at, before));
            }
            if versions.kept.len() > VERSIONS {
                versions.kept.pop_front();
                versions.is_cut = true;
            }
            if let Some((last, value)) = versions.kept.back_mut() {
                *last = at;
                write.apply(value);
            }
        }
    }
}

impl ShowState for Store {
    fn show_state(&self, state: &mut ShownState) {
        state.table(
            "data",
            "key",
            self.keys.iter().map(|(key, versions)| (key, versions.kept.back().map(|(_, value)| value))),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_contains_all_commits_up_to_its_time() {
        let mut store = Store::default();
        store.commit(&[Step::Append(1, 7), Step::Append(1, 8)], 10, true);
        store.commit(&[Step::Append(1, 9)], 20, true);
        assert_eq!(store.at(1, 9), Some(Found::Nothing));
        assert_eq!(store.at(1, 19), Some(Found::List(vec![7, 8])));
        assert_eq!((store.at(1, 20), store.changed_at(1)), (Some(store.newest(1)), 20));
        for at in 21..60 {
            store.commit(&[Step::Append(1, 1)], at, true);
        }
        assert_eq!(store.at(1, 20), None, "it is gone, and must not be taken for nothing");
    }
}
