//! The durable state of a node, as the driver sees it. Most systems keep it in a plain [`Journal`].

use std::io;

use serde::{Serialize, de::DeserializeOwned};

use crate::runtime::journal::{self, Corruption, Flaw, Journal, Opened};
use crate::runtime::packet;
use crate::system::{Disk, Node};

pub(crate) trait Storage {
    type Record: Clone + Send + Serialize + DeserializeOwned;
    /// A snapshot or a checkpoint.
    type Save: Clone + Send;
    /// The state that a starting process reads from its disk.
    type Found: Clone + Default + Send;

    fn journal(&mut self) -> &mut Journal<Self::Record>;

    /// Writes records, which the next sync of the journal makes durable.
    async fn append(&mut self, records: &[Self::Record]) -> io::Result<()>;

    async fn persist(&mut self, save: Self::Save) -> io::Result<()>;

    /// The effect of [`Storage::append`] on what the next process finds.
    fn appended(found: &mut Self::Found, record: Self::Record);

    /// The same for [`Storage::persist`].
    fn persisted(found: &mut Self::Found, save: Self::Save);

    /// True if a process that finds this has the `expected` state.
    fn yields(found: &Self::Found, expected: &Self::Found) -> bool;

    fn is_blank(found: &Self::Found) -> bool;
}

pub(crate) struct Recovered<S: Storage> {
    pub storage: S,
    pub found: S::Found,
}

impl<R: Clone + Send + Serialize + DeserializeOwned> Storage for Journal<R> {
    type Record = R;
    /// Records that replace all earlier ones.
    type Save = Vec<R>;
    type Found = Vec<R>;

    fn journal(&mut self) -> &mut Journal<R> {
        self
    }

    async fn append(&mut self, records: &[R]) -> io::Result<()> {
        self.write(records)
    }

    async fn persist(&mut self, checkpoint: Vec<R>) -> io::Result<()> {
        let segment = self.roll(&checkpoint).await?;
        self.keep_from(segment);
        Ok(())
    }

    fn appended(found: &mut Vec<R>, record: R) {
        found.push(record);
    }

    fn persisted(found: &mut Vec<R>, checkpoint: Vec<R>) {
        *found = checkpoint;
    }

    /// The deletion of a segment is not synced, so records from before a checkpoint may come back.
    fn yields(found: &Vec<R>, expected: &Vec<R>) -> bool {
        let Some(older) = found.len().checked_sub(expected.len()) else { return false };
        found[older..].iter().map(packet::encode).eq(expected.iter().map(packet::encode))
    }

    fn is_blank(found: &Vec<R>) -> bool {
        found.is_empty()
    }
}

impl<R: Clone + Send + Serialize + DeserializeOwned> From<Opened<R>> for Recovered<Journal<R>> {
    fn from(Opened { journal, segments, .. }: Opened<R>) -> Self {
        Recovered { storage: journal, found: segments.into_iter().flat_map(|(_, records)| records).collect() }
    }
}

/// Opens a journal, and begins the first segment of a new one.
pub(crate) async fn open<R: Serialize + DeserializeOwned>(
    disk: &Disk,
    flaw: Option<Flaw>,
) -> Result<Opened<R>, Corruption> {
    let mut opened = Journal::open(disk.clone(), flaw).await?;
    if opened.segments.is_empty() {
        opened.journal.roll(&[]).await?;
    }
    Ok(opened)
}

/// Opens a storage. If synced data is damaged, it discards the whole disk and opens the empty one, which counts as new.
pub(crate) async fn open_or_discard<T, F>(node: &mut Node, open: impl Fn(Disk) -> F) -> Result<T, Corruption>
where
    F: Future<Output = Result<T, Corruption>>,
{
    match open(node.disk.clone()).await {
        Err(corruption @ Corruption::Hole { .. }) => {
            tracing::warn!(event = "corruption-found", why = %corruption);
            journal::give_up(&node.disk).await?;
            // The disk may lose the marker of that before it is opened again.
            node.has_new_disk = true;
            open(node.disk.clone()).await
        }
        opened => opened,
    }
}
