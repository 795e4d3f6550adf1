//! The storage that openraft requires, in memory.
use std::io::Result;
use std::sync::{Arc, Mutex};
use std::{collections::BTreeMap, fmt::Debug, ops::RangeBounds};

use futures_util::{Stream, TryStreamExt};
use openraft::EntryPayload::{Blank, Membership, Normal};
use openraft::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf};
use openraft::storage::{EntryResponder, IOFlushed, LogState, RaftLogStorage, RaftStateMachine};
use openraft::{RaftLogReader, RaftSnapshotBuilder, StoredMembership};
use shakedown::kv::KvOperation;

use super::{Answer, Command, Types};

type Entry = EntryOf<Types>;

/// The log and the state machine of one process.
#[derive(Clone, Default)]
pub struct Memory(Arc<Mutex<Inside>>);

#[derive(Default)]
pub struct Inside {
    vote: Option<VoteOf<Types>>,
    log: BTreeMap<u64, Entry>,
    /// The state machine: the value of each key.
    pub values: BTreeMap<u32, i64>,
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
}

impl Memory {
    /// Reads or changes the contents.
    pub fn with<T>(&self, act: impl FnOnce(&mut Inside) -> T) -> T {
        act(&mut self.0.lock().expect("nobody panics while holding it"))
    }
}

impl RaftLogReader<Types> for Memory {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(&mut self, at: R) -> Result<Vec<Entry>> {
        Ok(self.with(|inside| inside.log.range(at).map(|(_, entry)| entry.clone()).collect()))
    }
    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        Ok(self.with(|inside| inside.vote))
    }
}

impl RaftLogStorage<Types> for Memory {
    type LogReader = Memory;
    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let last = self.with(|inside| inside.log.values().next_back().map(|entry| entry.log_id));
        Ok(LogState { last_purged_log_id: None, last_log_id: last })
    }
    async fn get_log_reader(&mut self) -> Memory {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.with(|inside| inside.vote = Some(*vote));
        Ok(())
    }
    async fn append<I: IntoIterator<Item = Entry> + Send>(&mut self, entries: I, done: IOFlushed<Types>) -> Result<()> {
        self.with(|inside| inside.log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry))));
        done.io_completed(Ok(()));
        Ok(())
    }
    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        let from = last.map_or(0, |last| last.index + 1);
        self.with(|inside| drop(inside.log.split_off(&from)));
        Ok(())
    }
    async fn purge(&mut self, _: LogIdOf<Types>) -> Result<()> {
        unreachable!("there are no snapshots")
    }
}

impl RaftStateMachine<Types> for Memory {
    type SnapshotData = ();
    type SnapshotBuilder = Memory;
    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok(self.with(|inside| (inside.applied, inside.membership.clone())))
    }
    async fn apply<S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send>(
        &mut self,
        mut entries: S,
    ) -> Result<()> {
        while let Some((entry, responder)) = entries.try_next().await? {
            let answer = self.with(|inside| inside.apply(entry));
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }
    async fn get_snapshot_builder(&mut self) -> Memory {
        self.clone()
    }
    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, _: ()) -> Result<()> {
        unreachable!("there are no snapshots")
    }
    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<Types, ()>>> {
        Ok(None)
    }
}

impl RaftSnapshotBuilder<Types> for Memory {
    type SnapshotData = ();
    async fn build_snapshot(&mut self) -> Result<SnapshotOf<Types, ()>> {
        unreachable!("there are no snapshots")
    }
}

impl Inside {
    fn apply(&mut self, entry: Entry) -> Answer {
        self.applied = Some(entry.log_id);
        match entry.payload {
            Blank | Normal(Command(KvOperation::Read { .. })) => {}
            Membership(members) => self.membership = StoredMembership::new(self.applied, members),
            Normal(Command(KvOperation::Write { key, value })) => _ = self.values.insert(key, value),
            Normal(Command(KvOperation::Cas { key, expected, new })) => {
                match self.values.get(&key).copied() == expected {
                    true => _ = self.values.insert(key, new),
                    false => return Err("it holds another value".to_owned()),
                }
            }
        }
        Ok(None)
    }
}
