//! The disk of a simulated machine.

use std::io;
use std::sync::Arc;

use super::Sent;

/// A disk. Written data survives a crash of the process; data that was not synced is lost in a power failure.
///
/// As in POSIX, a file's content and its name become durable separately: [`Disk::sync`] persists the content,
/// [`Disk::sync_directory`] the name.
#[derive(Clone)]
pub struct Disk(Arc<dyn Files>);

impl Disk {
    /// Wraps a backend.
    pub fn new(files: Arc<dyn Files>) -> Disk {
        Disk(files)
    }

    /// Returns the names of all files, sorted.
    pub fn list(&self) -> Vec<String> {
        self.0.list()
    }

    /// Reads a whole file.
    ///
    /// # Errors
    /// If the file does not exist.
    pub fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.read(name)
    }

    /// Appends to a file, and creates it if necessary.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0.append(name, bytes)
    }

    /// Overwrites part of a file, starting at byte `at`. This needs no free space, so it succeeds on a full disk.
    ///
    /// # Errors
    /// If the file does not exist or is shorter than `at`.
    pub fn write_at(&self, name: &str, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_at(name, at, bytes)
    }

    /// Truncates a file to `length` bytes.
    ///
    /// # Errors
    /// If the file does not exist or is shorter.
    pub fn truncate(&self, name: &str, length: u64) -> io::Result<()> {
        self.0.truncate(name, length)
    }

    /// Deletes a file.
    ///
    /// # Errors
    /// If the file does not exist.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(name)
    }

    /// Makes the content of a file durable.
    ///
    /// # Errors
    /// If the file does not exist or the disk fails. After a failure it is unknown how much is durable.
    pub async fn sync(&self, name: &str) -> io::Result<()> {
        self.0.sync(name).await
    }

    /// Makes the names of all files durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn sync_directory(&self) -> io::Result<()> {
        self.0.sync_directory().await
    }
}

/// The backend of a [`Disk`].
pub trait Files: Send + Sync {
    /// See [`Disk::list`].
    fn list(&self) -> Vec<String>;
    /// See [`Disk::read`].
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// See [`Disk::append`].
    fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// See [`Disk::write_at`].
    fn write_at(&self, name: &str, at: u64, bytes: &[u8]) -> io::Result<()>;
    /// See [`Disk::truncate`].
    fn truncate(&self, name: &str, length: u64) -> io::Result<()>;
    /// See [`Disk::remove`].
    fn remove(&self, name: &str) -> io::Result<()>;
    /// See [`Disk::sync`].
    fn sync<'a>(&'a self, name: &'a str) -> Sent<'a, io::Result<()>>;
    /// See [`Disk::sync_directory`].
    fn sync_directory(&self) -> Sent<'_, io::Result<()>>;
}
