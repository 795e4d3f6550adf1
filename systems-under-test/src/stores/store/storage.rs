//! Persistent storage of a node: its log in a journal, and snapshots.
//!
//! ```text
//!   wal-00000001     hard state, entries and truncations, in the order of writing
//!   wal-00000002     …
//!   snap-00000300-…  the state after entry 300, with the digest of the log
//! ```
//!
//! A node that finds synced data damaged discards its whole disk and asks to be admitted as a new machine.

use std::io;

use serde::{Deserialize, Serialize};

use crate::consensus::raft::{HardState, Index, Life, Log, NodeId, Payload, Place, Snapshot, SnapshotHead, Term};
use crate::runtime::journal::{Corruption, Journal, Opened, frame, segment_name};
use crate::runtime::storage;
use crate::system::Disk;

use super::Flaw;
use super::message::{Command, Entry};

/// A record of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The term, the vote and the machine's incarnation.
    State(Term, Option<NodeId>, Life),
    /// The log is truncated from this index on.
    Truncate(Index),
    /// An entry is appended to the log.
    Entry(Entry),
    /// A new segment starts after this index.
    Segment(Index),
    /// The log is discarded and restarts after this index.
    Restart(Index),
    /// The metadata of a snapshot, written before its state.
    Snapshot(Box<SnapshotHead>),
    /// The machine discarded its damaged data. It does not participate until it is admitted again.
    GivenUp,
}

impl Record {
    /// The integer of a plain write.
    pub(crate) fn written(&self) -> Option<i64> {
        match self {
            Record::Entry(Entry { payload: Payload::Command(command), .. }) => command.operation.written(),
            _ => None,
        }
    }
}

/// The state found on the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Found {
    /// The hard state; `None` if this machine has never participated.
    pub state: Option<HardState>,
    /// The latest snapshot.
    pub snapshot: Option<Snapshot>,
    /// The log.
    pub log: Log<Command>,
    /// The size of the torn record at the end, in bytes.
    pub torn: u64,
    /// True if the data was damaged and therefore discarded.
    pub has_given_up: bool,
}

/// The persistent storage of a node.
pub struct Storage {
    disk: Disk,
    flaw: Option<Flaw>,
    journal: Journal<Record>,
    /// The segments with the index after which each starts.
    segment_starts: Vec<(u32, Index)>,
    state: Option<HardState>,
    has_given_up: bool,
    /// The index of the last entry in the journal.
    end: Index,
}

/// The combined records of all segments.
#[derive(Default)]
struct Records {
    state: Option<HardState>,
    /// The index before the first entry.
    base: Index,
    entries: Vec<Entry>,
    heads: Vec<SnapshotHead>,
    has_given_up: bool,
}

impl Records {
    fn end(&self) -> Index {
        self.base + self.entries.len() as Index
    }

    /// Truncates the log from `index` on, which can be before the first retained segment.
    fn truncate(&mut self, index: Index) {
        let end = index.saturating_sub(1);
        self.base = self.base.min(end);
        self.entries.truncate((end - self.base) as usize);
    }

    /// Discards the log. Its snapshots may have greater indices, but must no longer be taken for the latest ones.
    fn restart(&mut self, index: Index) {
        self.base = index;
        self.entries.clear();
        self.heads.retain(|head| head.index <= index);
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        self.entries.get(index.checked_sub(self.base + 1)? as usize).map(|entry| entry.term)
    }

    /// Returns true if the log lacks the snapshot's last entry, so that recovery discards the log.
    fn is_replaced_by(&self, snapshot: &Snapshot) -> bool {
        self.base < snapshot.index && self.term_at(snapshot.index) != Some(snapshot.term)
    }

    fn take(&mut self, record: Record, is_first_segment: bool) {
        match record {
            Record::State(term, vote, life) => self.state = Some(HardState { term, vote, life }),
            Record::Truncate(index) => self.truncate(index),
            Record::Entry(entry) => self.entries.push(entry),
            Record::Segment(index) if is_first_segment => self.base = index,
            Record::Segment(_) => {}
            Record::Restart(index) => self.restart(index),
            Record::Snapshot(head) => self.heads.push(*head),
            Record::GivenUp => self.has_given_up = true,
        }
    }
}

/// After an asynchronous failover, two snapshots can have the same index. Neither may overwrite the other.
fn snapshot_name(index: Index, chain: u32) -> String {
    format!("snap-{index:08}-{chain:08x}")
}

impl Storage {
    /// Reads the disk.
    ///
    /// # Errors
    /// If the disk fails, or synced data is damaged or missing.
    pub async fn open(disk: Disk, flaw: Option<Flaw>) -> Result<(Storage, Found), Corruption> {
        let of_journal = match flaw {
            Some(Flaw::Journal(flaw)) => Some(flaw),
            _ => None,
        };
        let Opened { journal, segments, torn } = Journal::open(disk.clone(), of_journal).await?;
        let mut all = Records::default();
        let mut segment_starts = Vec::new();
        for (segment, records) in segments {
            let is_first = segment_starts.is_empty();
            let place = match records.first() {
                Some(Record::Segment(index)) => *index,
                _ => all.end(),
            };
            segment_starts.push((segment, place));
            records.into_iter().for_each(|record| all.take(record, is_first));
        }
        let is_new = segment_starts.is_empty();
        // A machine that was admitted again has a hard state.
        let has_given_up = all.state.is_none() && (all.has_given_up || journal.has_given_up());
        let mut storage =
            Storage { disk, flaw, journal, segment_starts, state: all.state, has_given_up, end: all.end() };
        let snapshot = storage.newest_snapshot(&all.heads)?;
        if let Some(snapshot) = snapshot.as_ref().filter(|snapshot| all.is_replaced_by(snapshot)) {
            tracing::info!(event = "replaced-log-found");
            storage.sync_snapshot(&snapshot_name(snapshot.index, snapshot.chain)).await?;
        }
        let state = all.state;
        let log = storage.log_after(snapshot.as_ref(), all)?;
        if is_new {
            storage.roll().await?;
        } else {
            storage.journal.sync().await?;
        }
        Ok((storage, Found { state, snapshot, log, torn, has_given_up }))
    }

    /// The latest complete snapshot. An incomplete one can be deleted: the log that it replaces is kept until the
    /// snapshot is durable.
    fn newest_snapshot(&self, heads: &[SnapshotHead]) -> Result<Option<Snapshot>, Corruption> {
        let mut files = Vec::new();
        for name in self.disk.list().into_iter().filter(|name| name.starts_with("snap-")) {
            match heads.iter().rposition(|head| snapshot_name(head.index, head.chain) == name) {
                Some(place) => files.push((heads[place].index, place, name)),
                None => self.disk.remove(&name)?,
            }
        }
        files.sort();

        for (_, place, name) in files.into_iter().rev() {
            let head = &heads[place];
            let whole = frame::first::<(Index, Vec<u8>)>(&self.disk.read(&name)?);
            let Some(((_, state), _)) = whole else {
                tracing::info!(event = "half-snapshot-found");
                self.disk.remove(&name)?;
                continue;
            };
            let mut head = head;
            if self.flaw == Some(Flaw::AppliedIndexApart)
                && let Some(latest) = heads.iter().max_by_key(|head| head.index)
                && latest != head
            {
                tracing::info!(event = "defect-bit");
                head = latest;
            }
            return Ok(Some(head.clone().with(state)));
        }
        Ok(None)
    }

    /// The log after the snapshot.
    fn log_after(&mut self, snapshot: Option<&Snapshot>, mut all: Records) -> Result<Log<Command>, Corruption> {
        let place = snapshot.map_or(Place::default(), |taken| Place {
            index: taken.index,
            term: taken.term,
            chain: taken.chain,
        });
        if all.base > place.index {
            // The snapshot that replaced the start of the log is missing.
            let file = self.segment_starts.first().map(|(segment, _)| segment_name(*segment)).unwrap_or_default();
            return Err(Corruption::Hole { file, at: 0 });
        }
        let mut log = Log::behind(place);
        if all.base == place.index || all.term_at(place.index) == Some(place.term) {
            for entry in all.entries.drain((place.index - all.base) as usize..) {
                log.push(entry);
            }
        } else {
            // The process died after it had received a leader's snapshot, but before it discarded the log.
            self.put(&[Record::Restart(place.index)])?;
        }
        Ok(log)
    }

    /// Makes a snapshot durable that an earlier process wrote. That process may have died before its sync, or the sync
    /// may have failed. After a failed sync, only data that is written again reaches the disk.
    async fn sync_snapshot(&self, name: &str) -> io::Result<()> {
        let Ok(content) = self.disk.read(name) else { return Ok(()) };
        self.disk.write_at(name, 0, &content)?;
        self.disk.sync(name).await
    }

    /// Appends records. They are durable after the next [`Storage::sync`].
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub async fn write(&mut self, records: &[Record]) -> io::Result<()> {
        if !records.is_empty() && self.journal.is_long() {
            self.roll().await?;
        }
        self.put(records)
    }

    fn put(&mut self, records: &[Record]) -> io::Result<()> {
        self.journal.write(records)?;
        for record in records {
            match record {
                Record::State(term, vote, life) => {
                    self.state = Some(HardState { term: *term, vote: *vote, life: *life });
                }
                Record::Entry(_) => self.end += 1,
                Record::Truncate(index) => self.end = self.end.min(index.saturating_sub(1)),
                Record::Restart(index) => self.end = *index,
                Record::Segment(_) | Record::Snapshot(_) | Record::GivenUp => {}
            }
        }
        Ok(())
    }

    /// Makes all written records durable.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown how much is durable, and the process must exit.
    pub async fn sync(&mut self) -> io::Result<()> {
        self.journal.sync().await.map(drop)
    }

    /// The log may already rely on an equal file, so a power failure must leave that one whole.
    fn write_snapshot(&self, name: &str, content: &[u8]) -> io::Result<()> {
        match self.disk.read(name) {
            Ok(present) if present == content => return self.disk.write_at(name, 0, content),
            Ok(_) => self.disk.remove(name)?,
            Err(_) => {}
        }
        self.disk.append(name, content)
    }

    /// Saves a snapshot, then deletes the data that it replaces. The retained log starts after `base`; with `None`, the
    /// whole log is discarded.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub async fn save(&mut self, snapshot: &Snapshot, base: Option<Index>) -> io::Result<()> {
        self.write(&[Record::Snapshot(snapshot.head().into())]).await?;
        self.sync().await?;
        let name = snapshot_name(snapshot.index, snapshot.chain);
        self.write_snapshot(&name, &frame::encode(&[(snapshot.index, &snapshot.state)]))?;
        self.disk.sync(&name).await?;
        self.disk.sync_directory().await?;
        let (was_discarded, base) = (base.is_none(), base.unwrap_or(snapshot.index));
        if was_discarded {
            // `write` could start a new segment here. The loop below would then delete the one with the snapshot's
            // metadata.
            self.put(&[Record::Restart(snapshot.index)])?;
            self.sync().await?;
        }
        // A snapshot that belongs to a discarded log can have a greater index.
        let is_replaced =
            |other: &String| other.starts_with("snap-") && (*other < name || was_discarded && *other > name);
        for other in self.disk.list().into_iter().filter(is_replaced) {
            self.disk.remove(&other)?;
        }
        // A segment can be deleted if the next one starts no later than the retained log.
        while self.segment_starts.get(1).is_some_and(|(_, segment_starts)| *segment_starts <= base) {
            self.segment_starts.remove(0);
        }
        self.journal.keep_from(self.segment_starts[0].0);
        Ok(())
    }

    async fn roll(&mut self) -> io::Result<()> {
        let state = self.state.map(|HardState { term, vote, life }| Record::State(term, vote, life));
        let given_up = self.has_given_up.then_some(Record::GivenUp);
        let first: Vec<Record> = [Record::Segment(self.end)].into_iter().chain(given_up).chain(state).collect();
        let segment = self.journal.roll(&first).await?;
        self.segment_starts.push((segment, self.end));
        Ok(())
    }
}

/// Data in files of its own.
#[derive(Clone)]
pub(crate) enum Save {
    /// See [`Storage::save`].
    Snapshot(Box<Snapshot>, Option<Index>),
    /// Files whose existence is all that matters.
    Markers(&'static [&'static str]),
}

impl storage::Storage for Storage {
    type Record = Record;
    type Save = Save;
    type Found = Found;

    fn journal(&mut self) -> &mut Journal<Record> {
        &mut self.journal
    }

    async fn append(&mut self, records: &[Record]) -> io::Result<()> {
        self.write(records).await
    }

    async fn persist(&mut self, save: Save) -> io::Result<()> {
        match save {
            Save::Snapshot(snapshot, base) => self.save(&snapshot, base).await,
            Save::Markers(names) => {
                for name in names {
                    self.disk.append(name, &[1])?;
                    self.disk.sync(name).await?;
                }
                self.disk.sync_directory().await
            }
        }
    }

    fn appended(found: &mut Found, record: Record) {
        match record {
            Record::State(term, vote, life) => found.state = Some(HardState { term, vote, life }),
            Record::Truncate(index) => _ = found.log.truncate_from(index),
            Record::Entry(entry) => _ = found.log.push(entry),
            _ => unreachable!("only the storage itself writes {record:?}"),
        }
    }

    fn persisted(found: &mut Found, save: Save) {
        let Save::Snapshot(snapshot, base) = save else { return };
        let Snapshot { index, term, chain, .. } = *snapshot;

        match base {
            Some(base) => found.log.compact(base),
            None => found.log = Log::behind(Place { index, term, chain }),
        }
        found.snapshot = Some(*snapshot);
    }

    /// Recovery may start the same log after another snapshot.
    fn yields(found: &Found, expected: &Found) -> bool {
        let end = expected.log.last_index();
        found.state.unwrap_or_default() == expected.state.unwrap_or_default()
            && found.log.last_index() == end
            && found.log.chain_at(end) == expected.log.chain_at(end)
    }

    fn is_blank(found: &Found) -> bool {
        found.state.is_none() && found.log.last_index() == 0
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::consensus::raft::{Configuration, Payload};
    use crate::runtime::journal;
    use crate::system::{Files, Sent};

    /// An in-memory disk on which every write is durable at once.
    #[derive(Default)]
    struct Memory(Mutex<BTreeMap<String, Vec<u8>>>);

    impl Memory {
        fn of<T>(&self, name: &str, take: impl FnOnce(&mut Vec<u8>) -> T) -> io::Result<T> {
            let mut files = self.0.lock().unwrap();
            files.get_mut(name).map(take).ok_or_else(|| io::ErrorKind::NotFound.into())
        }
    }

    impl Files for Memory {
        fn list(&self) -> Vec<String> {
            self.0.lock().unwrap().keys().cloned().collect()
        }
        fn read(&self, name: &str) -> io::Result<Vec<u8>> {
            self.of(name, |bytes| bytes.clone())
        }
        fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
            self.0.lock().unwrap().entry(name.to_owned()).or_default().extend_from_slice(bytes);
            Ok(())
        }
        fn write_at(&self, name: &str, at: u64, bytes: &[u8]) -> io::Result<()> {
            let at = at as usize;
            self.of(name, |content| content[at..at + bytes.len()].copy_from_slice(bytes))
        }
        fn truncate(&self, name: &str, length: u64) -> io::Result<()> {
            self.of(name, |bytes| bytes.truncate(length as usize))
        }
        fn remove(&self, name: &str) -> io::Result<()> {
            self.of(name, |_| ())?;
            self.0.lock().unwrap().remove(name);
            Ok(())
        }
        fn sync<'a>(&'a self, _: &'a str) -> Sent<'a, io::Result<()>> {
            Box::pin(std::future::ready(Ok(())))
        }
        fn sync_directory(&self) -> Sent<'_, io::Result<()>> {
            Box::pin(std::future::ready(Ok(())))
        }
    }

    fn run<T>(future: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
    }

    fn entry(term: Term) -> Entry {
        Entry { term, payload: Payload::Nothing }
    }

    /// A snapshot up to an index of the log.
    fn snapshot(log: &Log<Command>, index: Index) -> Snapshot {
        let (term, chain) = (log.term_at(index).unwrap(), log.chain_at(index).unwrap());
        Snapshot { index, term, chain, configuration: Configuration::new(3), state: vec![7; 40] }
    }

    /// A node that appended and truncated entries, took snapshots and dropped segments, and the state it must recover.
    async fn filled(memory: &Arc<Memory>) -> (Log<Command>, Snapshot) {
        let (mut storage, found) = Storage::open(Disk::new(memory.clone()), None).await.unwrap();
        assert_eq!(found, Found::default());
        let mut log = Log::default();
        let mut taken = None;
        for step in 0..1_200u64 {
            let mut records = vec![Record::Entry(entry(1 + step / 200))];
            log.push(entry(1 + step / 200));
            if step % 190 == 189 {
                let from = log.last_index() - 60;
                log.truncate_from(from);
                records.push(Record::Truncate(from));
            }
            storage.write(&records).await.unwrap();
            storage.sync().await.unwrap();
            if step % 97 == 96 {
                let snapshot = snapshot(&log, log.last_index() - 5);
                log.compact(snapshot.index - 20);
                storage.save(&snapshot, Some(log.base().index)).await.unwrap();
                taken = Some(snapshot);
            }
        }
        storage.write(&[Record::State(9, Some(1), 0)]).await.unwrap();
        storage.sync().await.unwrap();
        (log, taken.unwrap())
    }

    #[test]
    fn thesis_5_1_recovery_after_truncations_snapshots_and_dropped_segments() {
        let memory = Arc::new(Memory::default());
        let (mut log, taken) = run(filled(&memory));
        let names = memory.list();
        assert!(names.iter().filter(|name| name.starts_with("wal-")).count() < 4, "{names:?}");
        assert_eq!(names.iter().filter(|name| name.starts_with("snap-")).count(), 1, "{names:?}");
        let (_, found) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();
        log.compact(taken.index);
        assert_eq!((found.log, found.snapshot), (log, Some(taken)));
        assert_eq!(found.state, Some(HardState { term: 9, vote: Some(1), life: 0 }));
    }

    #[test]
    fn the_snapshot_of_another_log_leaves_the_file_of_an_equal_index_whole() {
        let memory = Arc::new(Memory::default());
        let (_, taken) = run(filled(&memory));
        let (storage, _) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();

        // The process ends before it saves anything else.
        storage.write_snapshot(&snapshot_name(taken.index, taken.chain + 1), &[1, 2, 3]).unwrap();

        let (_, found) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();
        assert_eq!(found.snapshot, Some(taken));
    }

    #[test]
    fn a_later_snapshot_of_a_discarded_log_is_ignored_if_its_file_remains() {
        let memory = Arc::new(Memory::default());
        let (_, old) = run(filled(&memory));
        let name = snapshot_name(old.index, old.chain);
        let content = memory.read(&name).unwrap();

        let new = Snapshot { index: old.index - 10, term: old.term + 1, chain: 7, ..old };
        let (mut storage, _) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();
        run(storage.save(&new, None)).unwrap();
        memory.append(&name, &content).unwrap();

        let (_, found) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();
        assert_eq!(found.snapshot, Some(new));
    }

    #[test]
    fn a_machine_that_never_participated_stays_new_across_restarts() {
        let memory = Arc::new(Memory::default());
        for _ in 0..3 {
            let (_, found) = run(Storage::open(Disk::new(memory.clone()), None)).unwrap();
            assert_eq!(found.state, None);
        }
    }

    #[test]
    fn a_cut_record_is_corruption_although_an_earlier_note_of_the_synced_length_was_torn() {
        let disk = Disk::new(Arc::new(Memory::default()));
        let segment = journal::segment_name(1);
        run(async {
            let mut log = Journal::<u64>::open(disk.clone(), None).await.unwrap().journal;
            log.roll(&[]).await.unwrap();
            disk.append("ok-00000001", &[7; 5]).unwrap();
            log.write(&[u64::MAX]).unwrap();
            log.sync().await.unwrap();
        });
        disk.truncate(&segment, disk.read(&segment).unwrap().len() as u64 - 1).unwrap();

        let opened = run(Journal::<u64>::open(disk, None));
        assert!(matches!(opened, Err(journal::Corruption::Hole { .. })));
    }

    #[test]
    fn discarded_data_is_remembered_across_restarts() {
        let disk = Disk::new(Arc::new(Memory::default()));
        run(async {
            let (mut storage, found) = Storage::open(disk.clone(), None).await.unwrap();
            assert!(!found.has_given_up, "it is new");
            storage.write(&[Record::State(4, Some(1), 0)]).await.unwrap();
            storage.sync().await.unwrap();
            journal::give_up(&disk).await.unwrap();
        });
        for _ in 0..3 {
            let (_, found) = run(Storage::open(disk.clone(), None)).unwrap();
            assert_eq!(found, Found { has_given_up: true, ..Found::default() });
        }
    }

    #[test]
    fn a_leaders_snapshot_is_recovered_at_any_fill_of_the_segment() {
        for entries in 150..450 {
            let disk = Disk::new(Arc::new(Memory::default()));
            let taken =
                Snapshot { index: 1_000, term: 3, chain: 5, configuration: Configuration::new(3), state: vec![7; 40] };
            let found = run(async {
                let (mut storage, _) = Storage::open(disk.clone(), None).await.unwrap();
                for _ in 0..entries {
                    storage.write(&[Record::Entry(entry(1))]).await.unwrap();
                }
                storage.save(&taken, None).await.unwrap();
                Storage::open(disk, None).await.unwrap().1
            });
            assert_eq!((found.log.last_index(), found.snapshot), (1_000, Some(taken)), "behind {entries} entries");
        }
    }

    #[test]
    fn a_snapshot_replaces_a_later_one_of_a_discarded_log() {
        let disk = Disk::new(Arc::new(Memory::default()));
        let taken =
            |index, term| Snapshot { index, term, chain: 5, configuration: Configuration::new(3), state: vec![7; 40] };
        let found = run(async {
            let (mut storage, _) = Storage::open(disk.clone(), None).await.unwrap();
            for _ in 0..900 {
                storage.write(&[Record::Entry(entry(1))]).await.unwrap();
            }
            storage.save(&taken(800, 1), Some(800)).await.unwrap();
            storage.save(&taken(500, 2), None).await.unwrap();
            Storage::open(disk, None).await.unwrap().1
        });
        assert_eq!((found.log.last_index(), found.snapshot), (500, Some(taken(500, 2))));
    }

    #[test]
    fn the_loss_of_the_current_segment_is_detected() {
        let memory = Arc::new(Memory::default());
        let disk = Disk::new(memory.clone());
        let begun = run(async {
            let (mut storage, _) = Storage::open(disk.clone(), None).await.unwrap();
            for file in ["wal-00000001", "ok-00000001"] {
                storage.write(&[Record::Entry(entry(1))]).await.unwrap();
                storage.sync().await.unwrap();
                memory.remove(file).unwrap();
            }
            Storage::open(disk, None).await.map(|(_, found)| found)
        });
        assert!(matches!(begun, Err(Corruption::Hole { at: 0, .. })), "{begun:?}");
    }

    #[test]
    fn corrupted_or_missing_data_is_not_mistaken_for_torn() {
        let clean = Arc::new(Memory::default());
        run(filled(&clean));
        let files = clean.0.lock().unwrap().clone();
        let again = |files: &BTreeMap<String, Vec<u8>>| {
            let memory = Arc::new(Memory(Mutex::new(files.clone())));
            run(Storage::open(Disk::new(memory), None)).map(|(_, found)| found)
        };
        let whole = again(&files).unwrap();
        assert_eq!(whole.torn, 0);
        let relied_on = files.iter().filter(|(name, _)| !name.starts_with("ok-"));
        for (name, bytes) in relied_on {
            for at in (0..bytes.len()).step_by(29).chain([bytes.len() - 1]) {
                let mut rotten = files.clone();
                rotten.get_mut(name).unwrap()[at] ^= 4;
                assert!(matches!(again(&rotten), Err(Corruption::Hole { .. })), "{name} at {at}");
            }
            let mut missing = files.clone();
            missing.remove(name);
            // The oldest segment may hold only entries that the snapshot includes.
            match again(&missing) {
                Ok(found) => assert_eq!(found, whole, "{name} is missing"),
                Err(error) => assert!(matches!(error, Corruption::Hole { .. }), "{name} is missing: {error}"),
            }
        }
        // Data written after the last sync may be torn.
        let mut torn = files.clone();
        let last = torn.keys().rfind(|name| name.starts_with("wal-")).unwrap().clone();
        torn.get_mut(&last).unwrap().extend([9; 11]);
        assert_eq!(again(&torn).unwrap(), Found { torn: 11, ..whole });
    }
}
