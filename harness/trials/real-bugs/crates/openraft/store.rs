//! The storage that openraft requires: the log in a journal, and the state machine in memory.
use std::collections::BTreeMap;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};

use openraft::EntryPayload::{Blank, Membership, Normal};
use openraft::storage::{LogFlushed, LogState, RaftLogStorage, RaftStateMachine, Snapshot};
use openraft::{BasicNode, LogId, RaftLogReader, RaftSnapshotBuilder, SnapshotMeta};
use openraft::{StorageError, StorageIOError, StoredMembership, Vote};
use parts::Journal;
use serde::{Deserialize, Serialize};
use shakedown::kv::KvOperation;
use shakedown::prelude::Failure;

use super::{Answer, Types};

type Stored<T> = Result<T, StorageError<u64>>;
type Entry = openraft::Entry<Types>;

/// The log and the state machine of one process.
#[derive(Clone)]
pub struct Store(Arc<Mutex<Inside>>);

pub struct Inside {
    journal: Journal,
    vote: Option<Vote<u64>>,
    log: BTreeMap<u64, Entry>,
    /// The value of each key.
    pub values: BTreeMap<u32, i64>,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u64>),
    Entry(Entry),
    Truncate(u64),
}

impl Store {
    pub fn open() -> Result<Store, Failure> {
        let (journal, records) = Journal::open()?;
        let (log, values, membership) = (BTreeMap::new(), BTreeMap::new(), StoredMembership::default());
        let mut inside = Inside { journal, vote: None, log, values, applied: None, membership };
        for record in records {
            inside.remember(serde_json::from_slice(&record)?);
        }
        Ok(Store(Arc::new(Mutex::new(inside))))
    }

    /// Reads or changes the contents.
    pub fn with<T>(&self, act: impl FnOnce(&mut Inside) -> T) -> T {
        act(&mut self.0.lock().expect("nobody panics while holding it"))
    }

    fn write(&self, records: Vec<Record>) -> std::io::Result<()> {
        let bytes = records.iter().map(|record| serde_json::to_vec(record).expect("it has a JSON form"));
        let bytes: Vec<Vec<u8>> = bytes.collect();
        self.with(|inside| {
            inside.journal.append(&bytes)?;
            records.into_iter().for_each(|record| inside.remember(record));
            Ok(())
        })
    }
}

impl Inside {
    fn remember(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Entry(entry) => _ = self.log.insert(entry.log_id.index, entry),
            Record::Truncate(from) => _ = self.log.split_off(&from),
        }
    }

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

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + std::fmt::Debug + Send>(
        &mut self,
        at: R,
    ) -> Stored<Vec<Entry>> {
        Ok(self.with(|inside| inside.log.range(at).map(|(_, entry)| entry.clone()).collect()))
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Store;
    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last = self.with(|inside| inside.log.values().next_back().map(|entry| entry.log_id));
        Ok(LogState { last_purged_log_id: None, last_log_id: last })
    }
    async fn get_log_reader(&mut self) -> Store {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.write(vec![Record::Vote(*vote)]).map_err(|error| StorageIOError::write(&error).into())
    }
    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.with(|inside| inside.vote))
    }
    async fn append<I: IntoIterator<Item = Entry> + Send>(&mut self, new: I, done: LogFlushed<Types>) -> Stored<()> {
        self.write(new.into_iter().map(Record::Entry).collect()).map_err(|error| StorageIOError::write(&error))?;
        done.log_io_completed(Ok(()));
        Ok(())
    }
    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.write(vec![Record::Truncate(from.index)]).map_err(|error| StorageIOError::write(&error).into())
    }
    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("there are no snapshots")
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Store;
    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok(self.with(|inside| (inside.applied, inside.membership.clone())))
    }
    async fn apply<I: IntoIterator<Item = Entry> + Send>(&mut self, entries: I) -> Stored<Vec<Answer>> {
        Ok(entries.into_iter().map(|entry| self.with(|inside| inside.apply(entry))).collect())
    }
    async fn get_snapshot_builder(&mut self) -> Store {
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

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("there are no snapshots")
    }
}
