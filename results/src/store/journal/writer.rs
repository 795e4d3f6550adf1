//! Writes a journal, and keeps other campaigns out of its directory meanwhile.

use std::fs::{File, TryLockError};
use std::io::Write;
use std::path::{Path, PathBuf};

use super::takeover::release_journal;
use super::{CampaignRecord, JOURNAL, JournalError};
use crate::record::RunRecord;
use crate::store::directory::WriteError;
use crate::store::owned::{Folder, GrowingFile};

/// The file that the writer of a journal keeps locked.
const LOCK: &str = ".journal";

/// A journal that is open for writing. While it exists, no other campaign can write to the same directory.
#[derive(Debug)]
pub struct Writer {
    file: GrowingFile,
    _lock: Lock,
}

/// The right to write to a directory. While it exists, no other campaign can write there.
#[derive(Debug)]
pub struct Lock {
    pub(super) folder: PathBuf,
    _file: File,
}

impl Lock {
    /// Locks a directory.
    ///
    /// # Errors
    /// If it can't be written, or another campaign is writing there.
    pub fn take(folder: &Path) -> Result<Lock, JournalError> {
        let unwritten = |source| JournalError::Unwritten(WriteError { path: folder.to_owned(), source });
        let file = File::options().create(true).truncate(false).write(true).open(folder.join(LOCK));
        let file = file.map_err(unwritten)?;
        match file.try_lock() {
            Ok(()) => Ok(Lock { folder: folder.to_owned(), _file: file }),
            Err(TryLockError::WouldBlock) => Err(JournalError::Busy(folder.to_owned())),
            Err(TryLockError::Error(source)) => Err(unwritten(source)),
        }
    }

    /// True if a campaign is writing to a directory. The directory is only read.
    pub fn is_taken(folder: &Path) -> bool {
        File::open(folder.join(LOCK)).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }
}

impl Writer {
    /// Creates the journal of a directory, starting with the runs that are already finished.
    ///
    /// # Errors
    /// If it can't be written, or another campaign is writing there.
    pub fn begin(folder: &Path, campaign: &CampaignRecord, known: &[RunRecord]) -> Result<Writer, JournalError> {
        Writer::begin_locked(Lock::take(folder)?, campaign, known)
    }

    /// As [`Writer::begin`], in a directory that is locked already.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn begin_locked(lock: Lock, campaign: &CampaignRecord, known: &[RunRecord]) -> Result<Writer, JournalError> {
        Ok(Writer { file: create(&lock.folder, campaign, known)?, _lock: lock })
    }

    /// Appends a finished run.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn append(&mut self, run: &RunRecord) -> Result<(), WriteError> {
        let written = self.file.write_all((line(run) + "\n").as_bytes());
        written.map_err(|source| WriteError { path: self.file.path(), source })
    }
}

/// Writes a complete journal, with the runs in this order.
///
/// # Errors
/// If it can't be written.
pub fn write_whole(folder: &Path, campaign: &CampaignRecord, runs: &[RunRecord]) -> Result<PathBuf, WriteError> {
    create(folder, campaign, runs).map(|file| file.path())
}

fn create(folder: &Path, campaign: &CampaignRecord, runs: &[RunRecord]) -> Result<GrowingFile, WriteError> {
    let mut text = serde_json::to_string(campaign).expect("a campaign can be serialized") + "\n";
    runs.iter().for_each(|run| text.push_str(&(line(run) + "\n")));
    let mut locked = Folder::lock(folder)?;
    release_journal(&mut locked, folder)?;
    GrowingFile::create(&mut locked, JOURNAL, text.as_bytes())
}

/// Returns the journal line of a run, without the fields that depend on the machine.
fn line(run: &RunRecord) -> String {
    let run = RunRecord { seconds: 0.0, directory: None, replay: String::new(), ..run.clone() };
    serde_json::to_string(&run).expect("a run can be serialized")
}
