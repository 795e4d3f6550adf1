//! An open file or directory: what the blocking and the asynchronous API share.

use std::io::{self, ErrorKind, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use super::{choices, mount};
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::disk::file_system::{Access, Entry, Inode, absolute};
use crate::simulation::host::time;

#[derive(Clone)]
pub(crate) struct Handle {
    disk: Arc<SimulatedDisk>,
    path: PathBuf,
    entry: Entry,
    access: Access,
    /// Clones share the position, as in POSIX.
    position: Arc<Mutex<u64>>,
}

impl Handle {
    pub(crate) fn open(path: &Path, access: Access) -> io::Result<Handle> {
        Handle::open_on(mount::disk()?, path, access)
    }

    pub(crate) fn open_on(disk: Arc<SimulatedDisk>, path: &Path, access: Access) -> io::Result<Handle> {
        disk.check_process()?;
        let entry = disk.with_files(|files| files.open(path, access, now()))?;
        if access.create || access.create_new || access.truncate {
            disk.cross("create");
        }
        Ok(Handle { disk, path: absolute(path), entry, access, position: Arc::default() })
    }

    pub(crate) fn opened_at(&self) -> &Path {
        &self.path
    }

    pub(crate) fn entry(&self) -> &Entry {
        &self.entry
    }

    fn inode(&self) -> io::Result<&Inode> {
        match &self.entry {
            Entry::File(inode) => Ok(inode),
            Entry::Directory => Err(io::Error::new(ErrorKind::IsADirectory, "it is a directory")),
        }
    }

    fn with_position<R>(&self, act: impl FnOnce(&mut u64) -> io::Result<R>) -> io::Result<R> {
        act(&mut self.position.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        let inode = self.inode()?;
        if !self.access.read {
            return Err(io::Error::new(ErrorKind::PermissionDenied, "the file is not open for reading"));
        }
        let length = inode.content().bytes.read(usize::try_from(at).unwrap_or(usize::MAX), into);
        self.disk.misread(&mut into[..length]);
        Ok(length)
    }

    pub(crate) fn read(&self, into: &mut [u8]) -> io::Result<usize> {
        self.with_position(|position| {
            let length = self.read_at(into, *position)?;
            *position += length as u64;
            Ok(length)
        })
    }

    pub(crate) fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<usize> {
        let inode = self.writable()?;
        let mut content = inode.content();
        let at = if self.access.append { content.bytes.len() } else { offset(at)? };
        let end = at.checked_add(bytes.len()).ok_or(ErrorKind::FileTooLarge)?;
        let bytes = match self.disk.check_room(end.saturating_sub(content.bytes.len())) {
            Ok(()) => bytes,
            Err(full) => &bytes[..choices::room_for(bytes.len(), &self.path).ok_or(full)?],
        };
        if !bytes.is_empty() {
            content.write(at, bytes, now());
            self.disk.with_files(|files| files.log_write(&files.present_name(inode, &self.path), bytes));
        }
        Ok(bytes.len())
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        self.with_position(|position| {
            let written = self.write_at(bytes, *position)? as u64;
            let is_appended = self.access.append && written > 0;
            *position = if is_appended { self.inode()?.content().bytes.len() as u64 } else { *position + written };
            Ok(written as usize)
        })
    }

    pub(crate) fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        let length = match &self.entry {
            Entry::File(inode) => inode.content().bytes.len() as u64,
            Entry::Directory => 0,
        };
        self.with_position(|position| {
            let new = match to {
                SeekFrom::Start(at) => Some(at),
                SeekFrom::End(by) => length.checked_add_signed(by),
                SeekFrom::Current(by) => position.checked_add_signed(by),
            };
            *position = new.ok_or(ErrorKind::InvalidInput)?;
            Ok(*position)
        })
    }

    pub(crate) fn set_length(&self, length: u64) -> io::Result<()> {
        let inode = self.writable()?;
        let mut content = inode.content();
        let length = offset(length)?;
        self.disk.cross("truncate");
        self.disk.check_room(length.saturating_sub(content.bytes.len()))?;
        content.set_length(length, now());
        self.disk.with_files(|files| files.log_resize(&files.present_name(inode, &self.path), &content.bytes));
        Ok(())
    }

    pub(crate) async fn sync(&self) -> io::Result<()> {
        self.disk.check_process()?;
        match &self.entry {
            Entry::File(inode) => self.disk.sync_file(inode, &self.path).await,
            Entry::Directory => self.disk.sync_names(&self.path).await,
        }
    }

    pub(crate) fn sync_blocking(&self) -> io::Result<()> {
        self.disk.check_process()?;
        match &self.entry {
            Entry::File(inode) => self.disk.sync_file_blocking(inode, &self.path),
            Entry::Directory => self.disk.sync_names_blocking(&self.path),
        }
    }

    pub(crate) fn metadata(&self) -> Metadata {
        Metadata::new(&self.entry)
    }

    /// # Errors
    /// If it is a directory, or is not open for writing.
    fn writable(&self) -> io::Result<&Inode> {
        self.disk.check_process()?;
        let inode = self.inode()?;
        if self.access.write || self.access.append {
            return Ok(inode);
        }
        Err(io::Error::new(ErrorKind::PermissionDenied, "the file is not open for writing"))
    }
}

impl std::fmt::Debug for Handle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("File").field("path", &self.path).finish_non_exhaustive()
    }
}

/// The date, as the time since the Unix epoch.
fn now() -> Duration {
    match SystemTime::now().duration_since(SystemTime::UNIX_EPOCH) {
        Ok(simulated) if shakedown_machine::IS_SUPPORTED => simulated,
        _ => time::elapsed(),
    }
}

fn offset(at: u64) -> io::Result<usize> {
    usize::try_from(at).map_err(|_| ErrorKind::FileTooLarge.into())
}

/// Information about a file or directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metadata {
    is_file: bool,
    length: u64,
    created: Duration,
    modified: Duration,
}

impl Metadata {
    pub(crate) fn new(entry: &Entry) -> Metadata {
        match entry {
            Entry::Directory => {
                Metadata { is_file: false, length: 0, created: Duration::ZERO, modified: Duration::ZERO }
            }
            Entry::File(inode) => {
                let content = inode.content();
                let (created, modified) = (content.created, content.modified);
                Metadata { is_file: true, length: content.bytes.len() as u64, created, modified }
            }
        }
    }

    /// The times of its creation and last change, since the Unix epoch.
    pub(crate) fn times(&self) -> (Duration, Duration) {
        (self.created, self.modified)
    }

    /// The length of the file in bytes.
    #[expect(clippy::len_without_is_empty, reason = "std has none either")]
    pub fn len(&self) -> u64 {
        self.length
    }

    /// True for a file.
    pub fn is_file(&self) -> bool {
        self.is_file
    }

    /// True for a directory.
    pub fn is_dir(&self) -> bool {
        !self.is_file
    }

    /// False: the simulated disk has no symbolic links.
    pub fn is_symlink(&self) -> bool {
        false
    }

    /// The time of the last change, by the clock of the node.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn modified(&self) -> io::Result<SystemTime> {
        Ok(SystemTime::UNIX_EPOCH + self.modified)
    }

    /// The time of the last change, because the simulated disk does not record reads.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn accessed(&self) -> io::Result<SystemTime> {
        self.modified()
    }

    /// The time at which the file was created, by the clock of the node.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn created(&self) -> io::Result<SystemTime> {
        Ok(SystemTime::UNIX_EPOCH + self.created)
    }
}
