//! Syncs of the current segment. One runs at a time, and covers the writes before its start.

use std::io;
use std::sync::Mutex;

use serde::{Serialize, de::DeserializeOwned};

use super::{Flaw, Journal};
use crate::system::{Disk, Sent};

/// The number of attempts with which [`Flaw::RetriesSync`] repeats a failed sync.
const RETRIES: u32 = 20;

pub(super) struct RunningSync {
    /// The mutex is never locked. It only lets a journal be shared between threads.
    ends: Mutex<Sent<'static, io::Result<()>>>,
    /// The last write that it covers, and the length of the segment after that write.
    written: u64,
    length: u64,
}

impl<R: Serialize + DeserializeOwned> Journal<R> {
    /// Makes all written records durable. Returns false if they already were.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown how much is durable, and the process must exit.
    pub(crate) async fn sync(&mut self) -> io::Result<bool> {
        let was_dirty = self.durable < self.written;
        while self.durable < self.written {
            self.next_sync().await?;
        }
        Ok(was_dirty)
    }

    /// The number of the last write.
    pub(crate) fn written(&self) -> u64 {
        self.written
    }

    /// The number of the last durable write.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// Waits for the running sync, or else for a new one. The sync continues if this future is dropped.
    pub(crate) async fn next_sync(&mut self) -> io::Result<()> {
        let running = self.running.get_or_insert_with(|| RunningSync {
            ends: Mutex::new(Box::pin(sync_file(self.disk.clone(), self.names.segment.clone(), self.flaw))),
            written: self.written,
            length: self.length,
        });
        let RunningSync { written, length, .. } = *running;

        let synced = running.ends.get_mut().expect("it is never locked").await;
        self.running = None;
        if synced.is_err() && self.length > length {
            // A failed sync may leave a hole. With later records behind it, recovery would take it for corruption.
            self.disk.truncate(&self.names.segment, length)?;
        }
        synced?;

        self.durable = written;
        self.record_synced_length(length)
    }
}

async fn sync_file(disk: Disk, name: String, flaw: Option<Flaw>) -> io::Result<()> {
    let mut synced = disk.sync(&name).await;
    if synced.is_err() && flaw == Some(Flaw::RetriesSync) {
        tracing::info!(event = "defect-bit");
        for _ in 0..RETRIES {
            synced = disk.sync(&name).await;
            if synced.is_ok() {
                break;
            }
        }
    }
    synced
}
