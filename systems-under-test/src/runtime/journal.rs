//! A write-ahead log in segments, with a length and a checksum for every record. Use it for any state that must survive
//! a crash.
//!
//! ```text
//!   wal-00000001   head [record] [record] …
//!   wal-00000002   head [record] [rec            ◄── torn: the power failed during this write
//!   ok-00000002    synced length of the segment  ◄── distinguishes a torn write from later corruption
//! ```
//!
//! An incomplete record at the very end of the last segment that was never synced can be discarded, since nothing
//! depended on it. Any other damage is [`Corruption`] (Alagappan et al., FAST 2018): the node must not continue as if
//! its log were complete.
//!
//! To shorten the log, [roll](Journal::roll) to a new segment that starts with a summary of all earlier records, then
//! [delete](Journal::keep_from) the older segments. A summary counts only if it is complete.

use std::io;
use std::marker::PhantomData;

use serde::{Serialize, de::DeserializeOwned};
use thiserror::Error;

use crate::runtime::packet::checksum::checksum;
use crate::system::{Disk, limit};

pub(crate) mod frame;
mod header;
mod sync;

use sync::RunningSync;

/// The length in bytes above which a new segment should begin.
pub(crate) const SEGMENT: u64 = 4 * 1024;
/// A marker file: the node has discarded the rest of its disk. It stays until the next segment is durable, so that a
/// restarted process does not mistake the disk for a new one.
const GIVEN_UP: &str = "given-up";

/// The reason why a node cannot recover from its disk.
#[derive(Debug, Error)]
pub enum Corruption {
    /// Synced data is damaged or missing.
    #[error("{file}: synced data is damaged or missing at byte {at}")]
    Hole {
        /// The damaged file.
        file: String,
        /// The position of the damage, in bytes.
        at: u64,
    },
    /// The disk failed.
    #[error("the disk failed: {0}")]
    Disk(#[from] io::Error),
}

/// Planted defects of the journal, which each system can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Flaw {
    /// Recovery stops at a torn record, but later records are appended after it.
    AppendsAfterTorn,
    /// Corrupted records are discarded as if they were torn.
    CutsRotAsTorn,
    /// The directory is not synced after a new segment is created.
    SyncsNoDirectory,
    /// A failed sync is retried, and a later success is trusted.
    RetriesSync,
    /// Recovery uses the first records of a summary whose other records were lost.
    TrustsHalfSummary,
}

/// The result of opening a journal.
pub(crate) struct Opened<R> {
    /// The journal, ready for further records.
    pub journal: Journal<R>,
    /// The segments with their records, oldest first. Empty for a new disk; call [`Journal::roll`] before writing then.
    pub segments: Vec<(u32, Vec<R>)>,
    /// The size of the torn record at the end, in bytes.
    pub torn: u64,
}

/// A write-ahead log. A disk holds at most one.
pub(crate) struct Journal<R> {
    disk: Disk,
    flaw: Option<Flaw>,
    /// The remaining segments; the last is the current one.
    segments: Vec<u32>,
    names: FileNames,
    /// The length of the current segment in bytes.
    length: u64,
    written: u64,
    durable: u64,
    has_given_up: bool,
    /// A buffer for encoding, reused by each write.
    encoded: Vec<u8>,
    running: Option<RunningSync>,
    records: PhantomData<fn(R)>,
}

/// The files of the current segment.
#[derive(Default)]
struct FileNames {
    segment: String,
    notes: String,
}

impl FileNames {
    fn new(segment: u32) -> FileNames {
        FileNames { segment: segment_name(segment), notes: note_name(segment) }
    }
}

impl<R: Serialize + DeserializeOwned> Journal<R> {
    /// Reads the journal and makes it durable, since a killed process may have left unsynced data.
    ///
    /// # Errors
    /// If the disk fails, or synced data is damaged or missing.
    pub(crate) async fn open(disk: Disk, flaw: Option<Flaw>) -> Result<Opened<R>, Corruption> {
        let has_given_up = disk.list().iter().any(|name| name == GIVEN_UP);
        if has_given_up {
            give_up(&disk).await?;
        }
        let present = numbers(&disk, "wal-");
        let mut journal = Journal {
            disk: disk.clone(),
            flaw,
            segments: present.clone(),
            names: FileNames::default(),
            length: 0,
            written: 0,
            durable: 0,
            has_given_up,
            encoded: Vec::new(),
            running: None,
            records: PhantomData,
        };
        let (mut segments, mut last_bytes) = (Vec::new(), Vec::new());
        let mut torn = 0;
        for (nth, segment) in present.iter().copied().enumerate() {
            // With other planted flaws, recovery continues after a missing segment.
            if nth > 0 && present[nth - 1] + 1 != segment && matches!(flaw, None | Some(Flaw::TrustsHalfSummary)) {
                return Err(Corruption::Hole { file: segment_name(segment - 1), at: 0 });
            }
            let is_last = nth + 1 == present.len();
            let bytes = disk.read(&segment_name(segment))?;
            let Some((records, intact)) = journal.read_segment(segment, &bytes, is_last)? else {
                torn = bytes.len() as u64;
                continue;
            };
            segments.push((segment, records));
            journal.length = bytes.len() as u64;
            let synced_length = journal.synced_length(segment);
            // Otherwise, the segment holds only complete records, and none that was synced is missing.
            if intact != journal.length.max(synced_length) {
                torn = journal.length - intact;
                journal.cut_torn_record(segment, &bytes, intact, is_last && intact >= synced_length).await?;
            }
            last_bytes = bytes;
        }
        // A recorded synced length without its segment: the disk has lost the segment.
        let last = journal.current();
        journal.names = FileNames::new(last);
        if let Some(missing) = numbers(&disk, "ok-").into_iter().filter(|segment| *segment > last).min() {
            return Err(Corruption::Hole { file: segment_name(missing), at: 0 });
        }
        if !journal.segments.is_empty() {
            journal.rewrite_unsynced(&last_bytes)?;
            journal.written += 1;
            journal.sync().await?;
            journal.sync_names().await?;
        }
        if torn > 0 {
            tracing::info!(event = "torn-record-found", bytes = torn);
        }
        Ok(Opened { journal, segments, torn })
    }

    /// Returns the complete records of a segment, and the length of the file up to their end. Deletes a segment whose
    /// creation was interrupted, and returns `None`: nothing has relied on it, and a part of a summary would replace
    /// more than it restores.
    fn read_segment(&mut self, segment: u32, bytes: &[u8], is_last: bool) -> Result<Option<(Vec<R>, u64)>, Corruption> {
        // Even a damaged note proves that the segment was synced once.
        let may_be_new = is_last && self.synced_length(segment) == 0 && !self.disk.list().contains(&note_name(segment));
        match header::split(bytes) {
            Some((first, body)) => {
                let (records, size) = frame::decode(body);
                let has_predecessor = segment == 1 || self.segments.contains(&(segment - 1));
                let is_interrupted =
                    may_be_new && has_predecessor && records.len() < first && frame::is_torn(&body[size as usize..]);
                if is_interrupted && self.flaw == Some(Flaw::TrustsHalfSummary) {
                    tracing::info!(event = "defect-bit");
                }
                if !is_interrupted || self.flaw == Some(Flaw::TrustsHalfSummary) {
                    return Ok(Some((records, header::LENGTH as u64 + size)));
                }
            }
            None if may_be_new && frame::written(bytes).len() < header::LENGTH => {}
            None if self.flaw == Some(Flaw::CutsRotAsTorn) => {}
            None => return Err(Corruption::Hole { file: segment_name(segment), at: 0 }),
        }

        tracing::info!(event = "half-segment-found");
        self.segments.retain(|begun| *begun != segment);
        self.delete_segment(segment);
        Ok(None)
    }

    /// Removes the incomplete record after the first `intact` bytes of a segment. Only the unsynced end of the last segment
    /// can be torn. Other nodes may rely on everything before it.
    async fn cut_torn_record(
        &mut self,
        segment: u32,
        bytes: &[u8],
        intact: u64,
        is_unsynced_end: bool,
    ) -> Result<(), Corruption> {
        if self.flaw == Some(Flaw::AppendsAfterTorn) {
            // Planted defect: records appended after the torn one can never be read.
            tracing::info!(event = "defect-bit");
            return Ok(());
        }
        let file = segment_name(segment);
        let was_relied_on = !is_unsynced_end || !frame::is_torn(&bytes[intact as usize..]);
        if was_relied_on && self.flaw == Some(Flaw::CutsRotAsTorn) {
            tracing::info!(event = "defect-bit");
        } else if was_relied_on {
            return Err(Corruption::Hole { file, at: intact });
        }
        self.disk.truncate(&file, intact)?;
        self.disk.sync(&file).await?;
        self.length = intact;
        Ok(())
    }

    /// Rewrites the data that is not known to be synced. After a failed sync, the operating system may still return
    /// this data although it is not on disk, and would report the next sync as successful (fsyncgate). Rewriting in
    /// place loses nothing, whatever fails meanwhile.
    fn rewrite_unsynced(&self, last: &[u8]) -> io::Result<()> {
        let (synced_length, end) = (self.synced_length(self.current()), self.length as usize);
        match last.get(synced_length as usize..end) {
            Some(unsynced @ [_, ..]) if self.flaw != Some(Flaw::RetriesSync) => {
                self.disk.write_at(&self.names.segment, synced_length, unsynced)
            }
            _ => Ok(()),
        }
    }

    /// Appends records. They are durable after the next [`Journal::sync`].
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub(crate) fn write(&mut self, records: &[R]) -> io::Result<()> {
        self.encoded.clear();
        records.iter().for_each(|record| frame::put(record, &mut self.encoded));
        if self.encoded.is_empty() {
            return Ok(());
        }
        self.disk.append(&self.names.segment, &self.encoded)?;
        self.length += self.encoded.len() as u64;
        self.written += 1;
        Ok(())
    }

    /// Returns true if the disk is empty because [`give_up`] discarded its data, not because it is new.
    pub(crate) fn has_given_up(&self) -> bool {
        self.has_given_up
    }

    /// Returns true if the current segment has reached its maximum length.
    pub(crate) fn is_long(&self) -> bool {
        self.length > limit("segment", SEGMENT as usize) as u64
    }

    /// Starts a new segment with these records and makes it durable, including its name: otherwise a power failure
    /// would lose the whole segment, synced or not. Returns its number.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub(crate) async fn roll(&mut self, first: &[R]) -> io::Result<u32> {
        self.sync().await?;
        self.segments.push(self.current() + 1);
        self.names = FileNames::new(self.current());
        self.disk.append(&self.names.segment, &header::of(first.len()))?;
        self.length = header::LENGTH as u64;
        self.written += 1;
        self.write(first)?;
        self.sync().await?;
        if self.flaw == Some(Flaw::SyncsNoDirectory) {
            tracing::info!(event = "defect-bit");
        }
        self.sync_names().await?;
        if std::mem::take(&mut self.has_given_up) {
            self.disk.remove(GIVEN_UP)?;
            self.disk.sync_directory().await?;
        }
        Ok(self.current())
    }

    /// Deletes all segments before this one.
    pub(crate) fn keep_from(&mut self, segment: u32) {
        let count = self.segments.iter().take_while(|older| **older < segment).count();
        for older in self.segments.drain(..count).collect::<Vec<_>>() {
            self.delete_segment(older);
        }
    }

    fn delete_segment(&self, segment: u32) {
        for name in [segment_name(segment), note_name(segment)] {
            _ = self.disk.remove(&name);
        }
    }

    async fn sync_names(&self) -> io::Result<()> {
        if self.flaw == Some(Flaw::SyncsNoDirectory) { Ok(()) } else { self.disk.sync_directory().await }
    }

    /// Records the synced length of the current segment in its `ok-` file. That file is not synced, so a power failure
    /// can lose its last notes. The synced length then appears shorter, and only the form of the damage distinguishes a
    /// torn write from corruption.
    fn record_synced_length(&self, length: u64) -> io::Result<()> {
        let length = length.to_le_bytes();
        let mut note = [0; 12];
        note[..8].copy_from_slice(&length);
        note[8..].copy_from_slice(&checksum(&length).to_le_bytes());
        self.disk.append(&self.names.notes, &note)
    }

    fn synced_length(&self, segment: u32) -> u64 {
        let Ok(notes) = self.disk.read(&note_name(segment)) else { return 0 };
        let whole = |note: &&[u8]| checksum(&note[..8]).to_le_bytes() == note[8..];
        let length = |note: &[u8]| u64::from_le_bytes(note[..8].try_into().unwrap_or_default());
        // After a torn note, the next one can begin at any byte.
        notes.windows(12).filter(whole).map(length).max().unwrap_or(0)
    }

    fn current(&self) -> u32 {
        self.segments.last().copied().unwrap_or(0)
    }
}

/// Returns the segments that have a file with this prefix.
fn numbers(disk: &Disk, prefix: &str) -> Vec<u32> {
    disk.list().iter().filter_map(|name| name.strip_prefix(prefix)?.parse().ok()).collect()
}

/// Discards all data on a disk, so that a damaged log is never mistaken for a complete one. The next journal opened on
/// it reports this in [`Journal::has_given_up`].
///
/// # Errors
/// If the disk fails.
pub(crate) async fn give_up(disk: &Disk) -> io::Result<()> {
    disk.append(GIVEN_UP, &[1])?;
    disk.sync(GIVEN_UP).await?;
    disk.sync_directory().await?;
    for name in disk.list().into_iter().filter(|name| name != GIVEN_UP) {
        disk.remove(&name)?;
    }
    disk.sync_directory().await
}

/// The file name of a segment.
pub(crate) fn segment_name(segment: u32) -> String {
    format!("wal-{segment:08}")
}

fn note_name(segment: u32) -> String {
    format!("ok-{segment:08}")
}
