//! The storage that openraft requires: a journal on the node's disk, which the next process reads.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{Cursor, Error, Result};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::EntryPayload::{Blank, Membership, Normal};
use openraft::storage::{EntryResponder, IOFlushed, LogState, RaftLogStorage, RaftStateMachine, Snapshot};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf};
use openraft::{RaftLogReader, RaftSnapshotBuilder};
use serde::{Deserialize, Serialize};
use shakedown::kv::KvOperation;
use shakedown::system::Disk;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::{Answer, Asked, Types};

type Entry = EntryOf<Types>;

/// A snapshot in transit.
#[cfg(not(feature = "since-29"))]
pub type Sent = openraft::type_config::alias::SnapshotOf<Types>;
#[cfg(feature = "since-29")]
pub type Sent = openraft::type_config::alias::SnapshotOf<Types, Cursor<Vec<u8>>>;

const FILE: &str = "journal";

/// The log and the state machine of one process.
#[derive(Clone)]
pub struct Journal {
    disk: Disk,
    state: Arc<Mutex<State>>,
    /// Called when the appended data is on disk.
    waiting: UnboundedSender<IOFlushed<Types>>,
}

/// How the appends of a process reach the disk. openraft does not ask that they are acknowledged in their order.
#[derive(Clone, Copy)]
pub enum Syncs {
    /// One after the other.
    InTurn,
    /// At the same time: a later one may end first.
    Beside,
    /// One sync serves all appends of some milliseconds. The last of them is acknowledged first.
    Grouped,
}

/// A record of the journal.
#[derive(Serialize, Deserialize)]
enum Record {
    Vote(VoteOf<Types>),
    Entry(Entry),
    /// Truncates the log from this index on.
    Truncated(u64),
    Purged(LogIdOf<Types>),
    Snapshot(SnapshotMetaOf<Types>, Vec<u8>),
}

#[derive(Default)]
struct State {
    vote: Option<VoteOf<Types>>,
    log: BTreeMap<u64, Entry>,
    purged: Option<LogIdOf<Types>>,
    snapshot: Option<(SnapshotMetaOf<Types>, Vec<u8>)>,
    machine: Machine,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Machine {
    values: BTreeMap<u32, i64>,
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
}

impl Journal {
    /// The synced data.
    pub async fn open(disk: Disk, syncs: Syncs) -> Result<Journal> {
        let mut state = State::default();
        if disk.list().is_empty() {
            disk.append(FILE, b"")?;
            disk.sync(FILE).await?;
            disk.sync_directory().await?;
        }
        let content = disk.read(FILE)?;
        let mut whole = 0;
        for line in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            state.note(serde_json::from_slice(line)?);
            whole += line.len();
        }
        // A power loss interrupted the last write.
        disk.truncate(FILE, whole as u64)?;
        if let Some((_, data)) = &state.snapshot {
            state.machine = serde_json::from_slice(data)?;
        }
        let from = state.last().map_or(0, |last| last.index + 1);
        tracing::info!(event = "truncated", from);
        tracing::info!(event = "restored", index = state.machine.applied.map_or(0, |applied| applied.index));
        let (waiting, mut appended) = unbounded_channel::<IOFlushed<Types>>();
        let syncing = disk.clone();
        tokio::spawn(async move {
            while let Some(done) = appended.recv().await {
                let mut group = vec![done];
                if matches!(syncs, Syncs::Grouped) {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                    group.extend(std::iter::from_fn(|| appended.try_recv().ok()));
                }
                let disk = syncing.clone();
                let synced = async move {
                    let result = disk.sync(FILE).await;
                    for done in group.into_iter().rev() {
                        done.io_completed(result.as_ref().map(|()| ()).map_err(|error| error.kind().into()));
                    }
                };
                if matches!(syncs, Syncs::Beside) {
                    tokio::spawn(synced);
                } else {
                    synced.await;
                }
            }
        });
        Ok(Journal { disk, state: Arc::new(Mutex::new(state)), waiting })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nobody panics while holding it")
    }

    /// The value of a key.
    pub fn value(&self, key: u32) -> Option<i64> {
        self.state().machine.values.get(&key).copied()
    }

    fn write(&self, record: Record) -> Result<()> {
        let mut line = serde_json::to_vec(&record)?;
        line.push(b'\n');
        self.disk.append(FILE, &line)?;
        self.state().note(record);
        Ok(())
    }
}

impl State {
    fn note(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Entry(entry) => drop(self.log.insert(entry.log_id.index, entry)),
            Record::Truncated(from) => drop(self.log.split_off(&from)),
            Record::Purged(upto) => {
                self.log = self.log.split_off(&(upto.index + 1));
                self.purged = Some(upto);
            }
            Record::Snapshot(meta, data) => self.snapshot = Some((meta, data)),
        }
    }

    fn last(&self) -> Option<LogIdOf<Types>> {
        self.log.values().next_back().map(|entry| entry.log_id).or(self.purged)
    }
}

impl RaftLogReader<Types> for Journal {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(&mut self, at: R) -> Result<Vec<Entry>> {
        Ok(self.state().log.range(at).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        Ok(self.state().vote)
    }
}

impl RaftLogStorage<Types> for Journal {
    type LogReader = Journal;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let state = self.state();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last() })
    }

    async fn get_log_reader(&mut self) -> Journal {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.write(Record::Vote(*vote))?;
        self.disk.sync(FILE).await
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        for entry in entries {
            let (index, id) = (entry.log_id.index, entry.log_id.to_string());
            self.write(Record::Entry(entry))?;
            tracing::info!(event = "appended", index, id);
        }
        self.waiting.send(done).map_err(Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        let from = last.map_or(0, |last| last.index + 1);
        tracing::info!(event = "truncated", from);
        self.write(Record::Truncated(from))
    }

    async fn purge(&mut self, upto: LogIdOf<Types>) -> Result<()> {
        self.write(Record::Purged(upto))
    }
}

impl RaftStateMachine<Types> for Journal {
    #[cfg(feature = "since-29")]
    type SnapshotData = Cursor<Vec<u8>>;
    type SnapshotBuilder = Journal;

    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let state = self.state();
        Ok((state.machine.applied, state.machine.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some(entry) = entries.next().await {
            let (entry, client) = entry?;
            let (index, id) = (entry.log_id.index, entry.log_id.to_string());
            tracing::info!(event = "applied", index, id);
            let answer = self.state().machine.apply(entry);
            if let Some(client) = client {
                client.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Journal {
        self.clone()
    }

    #[cfg(not(feature = "since-32"))]
    async fn begin_receiving_snapshot(&mut self) -> Result<Cursor<Vec<u8>>> {
        Ok(Cursor::default())
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, snapshot: Cursor<Vec<u8>>) -> Result<()> {
        let data = snapshot.into_inner();
        let machine = serde_json::from_slice(&data)?;
        self.write(Record::Snapshot(meta.clone(), data))?;
        self.disk.sync(FILE).await?;
        self.state().machine = machine;
        tracing::info!(event = "snapshot-installed", index = meta.last_log_id.map_or(0, |last| last.index));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Sent>> {
        let snapshot = self.state().snapshot.clone();
        Ok(snapshot.map(|(meta, data)| Snapshot { meta, snapshot: Cursor::new(data) }))
    }
}

impl RaftSnapshotBuilder<Types> for Journal {
    #[cfg(feature = "since-29")]
    type SnapshotData = Cursor<Vec<u8>>;

    async fn build_snapshot(&mut self) -> Result<Sent> {
        let machine = self.state().machine.clone();
        let data = serde_json::to_vec(&machine)?;
        let meta = SnapshotMetaOf::<Types> {
            last_log_id: machine.applied,
            last_membership: machine.membership,
            #[cfg(not(feature = "since-33"))]
            snapshot_id: machine.applied.map_or_else(String::new, |applied| applied.to_string()),
        };
        self.write(Record::Snapshot(meta.clone(), data.clone()))?;
        self.disk.sync(FILE).await?;
        Ok(Snapshot { meta, snapshot: Cursor::new(data) })
    }
}

impl Machine {
    fn apply(&mut self, entry: Entry) -> Answer {
        self.applied = Some(entry.log_id);
        Answer(match entry.payload {
            Blank | Normal(Asked(KvOperation::Read { .. })) => Ok(None),
            Membership(members) => {
                self.membership = StoredMembershipOf::<Types>::new(self.applied, members);
                Ok(None)
            }
            Normal(Asked(KvOperation::Write { key, value })) => Ok(self.values.insert(key, value)),
            Normal(Asked(KvOperation::Cas { key, expected, new })) => {
                match self.values.get(&key).copied() == expected {
                    true => Ok(self.values.insert(key, new)),
                    false => Err("it holds another value".to_owned()),
                }
            }
        })
    }
}
