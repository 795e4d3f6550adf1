//! What a disk must yield after a crash: all that was synced, and any prefix of what was written since.

use std::collections::VecDeque;

use crate::runtime::proof::Position;
use crate::runtime::storage::Storage;

pub(crate) enum Change<S: Storage> {
    Record(S::Record),
    Save(S::Save),
}

pub(crate) struct DiskModel<S: Storage> {
    durable: S::Found,
    /// Each change with the number of the journal's write that completes it, once that is known.
    unsynced: VecDeque<(Change<S>, Option<u64>)>,
}

impl<S: Storage> DiskModel<S> {
    pub(crate) fn new(found: S::Found) -> DiskModel<S> {
        DiskModel { durable: found, unsynced: VecDeque::new() }
    }

    /// Adds a change that may reach the disk from now on.
    pub(crate) fn begin(&mut self, change: Change<S>) {
        self.unsynced.push_back((change, None));
    }

    /// Notes that all changes so far are durable as soon as this write of the journal is.
    pub(crate) fn complete(&mut self, write: u64) {
        for (_, number) in self.unsynced.iter_mut().rev().take_while(|(_, number)| number.is_none()) {
            *number = Some(write);
        }
    }

    /// Returns the number of changes that become durable with this write.
    pub(crate) fn sync(&mut self, write: u64) -> Position {
        let mut synced = 0;
        while let Some((change, _)) = self.unsynced.pop_front_if(|(_, number)| number.is_some_and(|it| it <= write)) {
            self.apply(change);
            synced += 1;
        }
        synced
    }

    pub(crate) fn may_yield(mut self, found: &S::Found) -> bool {
        while !S::yields(found, &self.durable) {
            let Some((change, _)) = self.unsynced.pop_front() else { return false };
            self.apply(change);
        }
        true
    }

    fn apply(&mut self, change: Change<S>) {
        match change {
            Change::Record(record) => S::appended(&mut self.durable, record),
            Change::Save(save) => S::persisted(&mut self.durable, save),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::journal::Journal;

    /// The records 1 and 2 are synced, 3 is written, and the checkpoint `[8, 9]` is under way.
    fn may_yield(found: &[u8]) -> bool {
        let mut disk = DiskModel::<Journal<u8>>::new(vec![1]);
        for record in [2, 3] {
            disk.begin(Change::Record(record));
            disk.complete(record.into());
        }
        disk.begin(Change::Save(vec![8, 9]));

        assert_eq!(disk.sync(2), 1);
        disk.may_yield(&found.to_vec())
    }

    #[test]
    fn a_crash_may_lose_only_the_end_of_the_unsynced_changes() {
        for found in [&[1, 2][..], &[1, 2, 3], &[1, 2, 3, 8, 9], &[8, 9]] {
            assert!(may_yield(found), "{found:?}");
        }
        for found in [&[1][..], &[1, 3], &[2, 3], &[1, 2, 3, 8]] {
            assert!(!may_yield(found), "{found:?}");
        }
    }
}
