//! Group commit: in a comparison, a node goes on while the disk syncs, and the next sync covers all that it wrote
//! meanwhile. In other runs, a commit returns when it is durable.

use std::io;
use std::sync::Mutex;

use serde::{Serialize, de::DeserializeOwned};

use super::Journal;
use crate::parts::terms;
use crate::system::Sent;

/// The numbers of the last commit in the background, and of the last durable one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Commits {
    pub requested: u64,
    pub durable: u64,
}

impl Commits {
    pub fn are_durable(self) -> bool {
        self.durable == self.requested
    }
}

#[derive(Default)]
pub(super) struct Background {
    commits: Commits,
    /// True if records were written since the last commit.
    pub has_uncommitted: bool,
    /// True if commits became durable since [`Journal::take_progress`].
    has_progress: bool,
    running: Option<RunningSync>,
}

struct RunningSync {
    /// The mutex is never locked. It only lets a journal be shared between threads.
    ends: Mutex<Sent<'static, io::Result<()>>>,
    commit: u64,
    /// The length of the segment when the sync began.
    length: u64,
}

impl Background {
    /// Notes a sync in the foreground, which covers all commits.
    pub fn mark_all_durable(&mut self) {
        self.has_progress |= !self.commits.are_durable();
        self.commits.durable = self.commits.requested;
        self.has_uncommitted = false;
    }
}

impl<R: Serialize + DeserializeOwned> Journal<R> {
    /// Makes the written records durable: now, or during [`Journal::sync_until`]. Returns false if there are none.
    pub(crate) async fn commit(&mut self) -> io::Result<bool> {
        if !self.dirty || !terms::apply() {
            return self.sync().await;
        }

        let has_uncommitted = std::mem::take(&mut self.background.has_uncommitted);
        self.background.commits.requested += u64::from(has_uncommitted);
        Ok(has_uncommitted)
    }

    pub(crate) fn commits(&self) -> Commits {
        self.background.commits
    }

    /// Returns true once after commits have become durable in the background.
    pub(crate) fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.background.has_progress)
    }

    /// Waits for an event, or for the next commits to become durable.
    pub(crate) async fn sync_until(&mut self, event: impl Future<Output = ()>) -> io::Result<()> {
        if self.commits().are_durable() {
            event.await;
            return Ok(());
        }

        if self.background.running.is_none() {
            let disk = self.disk.clone();
            let name = self.names.segment.clone();
            let ends = Mutex::<Sent<'_, _>>::new(Box::pin(async move { disk.sync(&name).await }));
            self.background.running = Some(RunningSync { ends, commit: self.commits().requested, length: self.length });
        }

        tokio::select! {
            biased;
            synced = self.finish_running_sync() => synced,
            () = event => Ok(()),
        }
    }

    /// The sync goes on if this future is dropped.
    pub(super) async fn finish_running_sync(&mut self) -> io::Result<()> {
        let Some(running) = &mut self.background.running else { return Ok(()) };
        let RunningSync { commit, length, .. } = *running;
        let synced = running.ends.get_mut().expect("it is never locked").await;
        self.background.running = None;
        synced?;

        self.background.commits.durable = commit;
        self.background.has_progress = true;
        if self.length == length {
            self.dirty = false;
            self.background.mark_all_durable();
        }
        self.record_synced_length(length)
    }
}
