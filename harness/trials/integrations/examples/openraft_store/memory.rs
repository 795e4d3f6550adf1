//! The storage that openraft requires, in memory.
use std::sync::{Arc, Mutex};
use std::{collections::BTreeMap, fmt::Debug, io::Cursor, ops::RangeBounds};

use openraft::EntryPayload::{Blank, Membership, Normal};
use openraft::storage::{LogFlushed, LogState, RaftLogStorage, RaftStateMachine, Snapshot};
use openraft::{BasicNode, LogId, RaftLogReader, RaftSnapshotBuilder, SnapshotMeta};
use openraft::{StorageError, StoredMembership, Vote};
use shakedown::kv::KvOperation;

use super::{Answer, Types};

type Stored<T> = Result<T, StorageError<u64>>;
type Entry = openraft::Entry<Types>;

/// The log and the state machine of one process.
#[derive(Clone, Default)]
pub struct Memory(Arc<Mutex<Inside>>);

#[derive(Default)]
pub struct Inside {
    vote: Option<Vote<u64>>,
    log: BTreeMap<u64, Entry>,
    /// The state machine: the value of each key.
    pub values: BTreeMap<u32, i64>,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
}

impl Memory {
    /// Reads or changes the contents.
    pub fn with<T>(&self, act: impl FnOnce(&mut Inside) -> T) -> T {
        act(&mut self.0.lock().expect("nobody panics while holding it"))
    }
}

impl RaftLogReader<Types> for Memory {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(&mut self, at: R) -> Stored<Vec<Entry>> {
        Ok(self.with(|inside| inside.log.range(at).map(|(_, entry)| entry.clone()).collect()))
    }
}

impl RaftLogStorage<Types> for Memory {
    type LogReader = Memory;
    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last = self.with(|inside| inside.log.values().next_back().map(|entry| entry.log_id));
        Ok(LogState { last_purged_log_id: None, last_log_id: last })
    }
    async fn get_log_reader(&mut self) -> Memory {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.with(|inside| inside.vote = Some(*vote));
        Ok(())
    }
    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.with(|inside| inside.vote))
    }
    async fn append<I: IntoIterator<Item = Entry> + Send>(
        &mut self,
        entries: I,
        done: LogFlushed<Types>,
    ) -> Stored<()> {
        self.with(|inside| inside.log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry))));
        done.log_io_completed(Ok(()));
        Ok(())
    }
    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.with(|inside| drop(inside.log.split_off(&from.index)));
        Ok(())
    }
    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("there are no snapshots")
    }
}

impl RaftStateMachine<Types> for Memory {
    type SnapshotBuilder = Memory;
    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok(self.with(|inside| (inside.applied, inside.membership.clone())))
    }
    async fn apply<I: IntoIterator<Item = Entry> + Send>(&mut self, entries: I) -> Stored<Vec<Answer>> {
        Ok(entries.into_iter().map(|entry| self.with(|inside| inside.apply(entry))).collect())
    }
    async fn get_snapshot_builder(&mut self) -> Memory {
        self.clone()
    }
    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        unreachable!("there are no snapshots")
    }
    async fn install_snapshot(&mut self, _: &SnapshotMeta<u64, BasicNode>, _: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        unreachable!("there are no snapshots")
    }
    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Memory {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("there are no snapshots")
    }
}

impl Inside {
    fn apply(&mut self, entry: Entry) -> Answer {
        self.applied = Some(entry.log_id);
        match entry.payload {
            Blank | Normal(KvOperation::Read { .. }) => {}
            Membership(members) => self.membership = StoredMembership::new(self.applied, members),
            Normal(KvOperation::Write { key, value }) => _ = self.values.insert(key, value),
            Normal(KvOperation::Cas { key, expected, new }) => match self.values.get(&key).copied() == expected {
                true => _ = self.values.insert(key, new),
                false => return Err("it holds another value".to_owned()),
            },
        }
        Ok(None)
    }
}
