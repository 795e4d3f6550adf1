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
        match self.latest_version(key) {
            Some((_, value)) => value.clone(),
            None => Found::Nothing,
        }
    }

    /// Returns the timestamp of the latest write to a key.
    pub(crate) fn changed_at(&self, key: u32) -> Timestamp {
        self.latest_version(key).map_or(0, |(at, _)| *at)
    }

    fn latest_version(&self, key: u32) -> Option<&(Timestamp, Found)> {
        self.keys.get(&key)?.kept.back()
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
            self.keys.entry(write.key()).or_default().apply(write, at, keeps_versions);
        }
    }
}

impl Versions {
    /// Applies a write committed at `at`: to a new version if `keeps_versions` is set, else to the only one.
    fn apply(&mut self, write: &Step, at: Timestamp, keeps_versions: bool) {
        // A write such as an append builds on the previous value, so a new version starts as a copy. All writes of one
        // transaction go into the same version.
        match self.kept.back() {
            None => self.kept.push_back((at, Found::Nothing)),
            Some((latest_at, value)) if keeps_versions && *latest_at != at => self.kept.push_back((at, value.clone())),
            Some(_) => {}
        }

        if self.kept.len() > VERSIONS {
            self.kept.pop_front();
            self.is_cut = true;
        }

        if let Some((latest_at, value)) = self.kept.back_mut() {
            *latest_at = at;
            write.apply(value);
        }
    }

    fn latest_value(&self) -> Option<&Found> {
        self.kept.back().map(|(_, value)| value)
    }
}

impl ShowState for Store {
    fn show_state(&self, state: &mut ShownState) {
        state.table("data", "key", self.keys.iter().map(|(key, versions)| (key, versions.latest_value())));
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
