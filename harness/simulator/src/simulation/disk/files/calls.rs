//! Serves `std::fs`, `tokio::fs` and the libraries built on them from the simulated disk of the current node.
//!
//! ```text
//!   a path under the temporary directory, outside the project ─────► simulated disk
//!   a file that exists for real ──┬── read ────────────────────────► the real file
//!                                 └── written, moved or removed ───► a copy on the simulated disk
//!   any other path ─────────────────────────────────────────────────► simulated disk
//! ```
//!
//! A service can therefore read its configuration and its certificates, but a run never changes a real file and never
//! sees the files of another run. Real directories exist on the simulated disk too, and list both kinds of files.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, ErrorKind, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use shakedown_machine as machine;
use shakedown_machine::{Change, Files};

use super::handle::{Handle, Metadata};
use super::{choices, mount, real};
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::disk::file_system::{Access, Entry, absolute};
use crate::simulation::host::process;
use crate::simulation::scheduling::preemption;

/// The disks of the simulated hosts.
#[derive(Debug)]
pub(crate) struct Disks;

pub(crate) static DISKS: Disks = Disks;

/// The disk of the current host, on top of the real one. Its functions take absolute paths.
struct Overlay(Arc<SimulatedDisk>);

impl Overlay {
    /// Returns `None` if the operating system should answer, because no host runs.
    fn for_host() -> Option<Overlay> {
        mount::disk_of_host().map(Overlay)
    }

    /// Describes the real file at a path, if that is what the host sees there.
    fn real(&self, path: &Path) -> Option<std::fs::Metadata> {
        if self.0.with_files(|files| files.covers(path)) { None } else { real::metadata(path) }
    }

    /// Copies the real file or directory at a path, or else those above it, to the simulated disk. The copy is durable.
    fn import(&self, path: &Path) -> io::Result<()> {
        if real::is_of_kernel(path) {
            return Err(refuse("a change of", path));
        }
        if self.0.with_files(|files| files.covers(path)) {
            return Ok(());
        }
        path.parent().map_or(Ok(()), |parent| self.import(parent))?;
        let content = match real::metadata(path) {
            None => return Ok(()),
            Some(found) if found.is_dir() => None,
            Some(found) if found.is_file() => Some(real::read(path)?),
            // A socket or a device, whose name is about to change.
            Some(_) => Some(Vec::new()),
        };
        self.0.with_files(|files| files.import(path, content))
    }

    /// Imports a path with everything below it.
    fn import_all(&self, path: &Path) -> io::Result<()> {
        self.import(path)?;
        real::list(path).iter().try_for_each(|inside| self.import_all(inside))
    }

    fn metadata(&self, path: &Path) -> io::Result<machine::Metadata> {
        self.0.with_files(|files| files.entry(path)).map(|entry| described(&Metadata::new(&entry)))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<(OsString, machine::Metadata)>> {
        self.import(path)?;
        let name = |path: &Path| path.file_name().unwrap_or_default().to_owned();
        let mut entries = BTreeMap::new();
        for inside in self.0.with_files(|files| files.list(path))? {
            entries.insert(name(&inside), self.metadata(&inside)?);
        }
        for (inside, found) in real::list(path).iter().filter_map(|inside| Some((inside, self.real(inside)?))) {
            let (created, modified) = (Duration::ZERO, Duration::ZERO);
            entries.insert(
                name(inside),
                machine::Metadata { is_directory: found.is_dir(), length: found.len(), created, modified },
            );
        }

        let mut entries = Vec::from_iter(entries);
        choices::shuffle(&mut entries);
        Ok(entries)
    }

    fn change(&self, change: Change<'_>) -> io::Result<()> {
        self.0.check_process()?;
        match change {
            Change::CreateDirectory(path) | Change::RemoveFile(path) => self.import(&absolute(path))?,
            Change::RemoveDirectory(path) => self.import_if_empty(&absolute(path))?,
            Change::Link(from, to) => [from, to].iter().try_for_each(|path| self.import(&absolute(path)))?,
            Change::Rename(from, to) => {
                self.import_all(&absolute(from))?;
                self.import_if_empty(&absolute(to))?;
            }
        }

        self.0.cross(match change {
            Change::CreateDirectory(_) | Change::Link(..) => "create",
            Change::RemoveDirectory(_) | Change::RemoveFile(_) => "remove",
            Change::Rename(..) => "rename",
        });
        self.0.with_files(|files| match change {
            Change::CreateDirectory(path) => files.create_directory(path, false),
            Change::RemoveDirectory(path) => files.remove_directory(path, false),
            Change::RemoveFile(path) => files.remove_file(path),
            Change::Rename(from, to) => files.rename(from, to),
            Change::Link(from, to) => files.link(from, to),
        })
    }

    /// Imports a path that may be removed. A directory gets one of its real entries, so that it does not seem empty.
    fn import_if_empty(&self, path: &Path) -> io::Result<()> {
        self.import(
            real::list(path).into_iter().filter(|inside| self.real(inside).is_some()).min().as_deref().unwrap_or(path),
        )
    }
}

fn refuse(action: &str, path: &Path) -> io::Error {
    process::unsupported(&format!("{action} {}: devices and the files of the kernel are real", path.display()));
    ErrorKind::Unsupported.into()
}

impl Files for Disks {
    fn open(&self, path: &Path, access: machine::Access) -> Option<io::Result<Box<dyn machine::File>>> {
        let (overlay, path) = (Overlay::for_host()?, &absolute(path));
        match overlay.real(path) {
            _ if real::is_output(path) || real::is_of_kernel(path) && !access.write => return None,
            // A real directory is opened as a simulated one, because names are changed through its descriptor.
            Some(found) if !found.is_dir() && !access.write => return None,
            Some(found) if !found.is_dir() && !found.is_file() && !access.create_new => {
                return Some(Err(refuse("a write to", path)));
            }
            _ => {}
        }
        let machine::Access { read, write, append, truncate, create, create_new } = access;
        let access = Access { read, write, append, truncate, create, create_new };
        let open = || overlay.import(path).and_then(|()| Handle::open_on(overlay.0, path, access));

        // Libraries read some files once in a program. Counting those calls would make its first run differ.
        let opened = if write { preemption::around("open", path, open) } else { open() };
        Some(opened.map(|handle| Box::new(handle) as _))
    }

    fn metadata(&self, path: &Path) -> Option<io::Result<machine::Metadata>> {
        let (overlay, path) = (Overlay::for_host()?, &absolute(path));
        overlay.real(path).is_none().then(|| overlay.metadata(path))
    }

    fn number(&self, path: &Path) -> Option<u64> {
        let path = absolute(path);
        Some(number_of(&Overlay::for_host()?.0.with_files(|files| files.entry(&path)).ok()?, &path))
    }

    fn is_socket(&self, path: &Path) -> bool {
        let entry = mount::disk_of_host().map(|disk| disk.with_files(|files| files.entry(path)));
        matches!(entry, Some(Ok(Entry::File(inode))) if inode.content().is_socket)
    }

    fn list(&self, path: &Path) -> Option<io::Result<Vec<(OsString, machine::Metadata)>>> {
        Some(Overlay::for_host()?.list(&absolute(path)))
    }

    fn change(&self, change: Change<'_>) -> Option<io::Result<()>> {
        let overlay = Overlay::for_host()?;
        let (call, path) = match change {
            Change::CreateDirectory(path) => ("mkdir", path),
            Change::RemoveDirectory(path) => ("rmdir", path),
            Change::RemoveFile(path) => ("unlink", path),
            Change::Rename(from, _) => ("rename", from),
            Change::Link(from, _) => ("link", from),
        };
        Some(preemption::around(call, path, || overlay.change(change)))
    }
}

/// Directories have no identity but their path.
fn number_of(entry: &Entry, path: &Path) -> u64 {
    match entry {
        Entry::File(inode) => inode.content().number,
        Entry::Directory => xxhash_rust::xxh3::xxh3_64(path.as_os_str().as_encoded_bytes()),
    }
}

fn described(known: &Metadata) -> machine::Metadata {
    let (created, modified) = known.times();
    machine::Metadata { is_directory: known.is_dir(), length: known.len(), created, modified }
}

impl machine::File for Handle {
    fn path(&self) -> PathBuf {
        self.opened_at().to_owned()
    }

    fn make_socket(&self) {
        if let Entry::File(inode) = self.entry() {
            inode.content().is_socket = true;
        }
    }

    fn number(&self) -> Option<u64> {
        Some(number_of(self.entry(), self.opened_at()))
    }

    fn read(&self, into: &mut [u8], at: Option<u64>) -> io::Result<usize> {
        preemption::around("read", self.opened_at(), || match at {
            Some(at) => self.read_at(into, at),
            None => Handle::read(self, into),
        })
    }

    fn write(&self, bytes: &[u8], at: Option<u64>) -> io::Result<usize> {
        preemption::around("write", self.opened_at(), || match at {
            Some(at) => self.write_at(bytes, at),
            None => Handle::write(self, bytes),
        })
    }

    fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        Handle::seek(self, to)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        preemption::around("truncate", self.opened_at(), || Handle::set_length(self, length))
    }

    fn sync(&self) -> io::Result<()> {
        preemption::around("sync", self.opened_at(), || self.sync_blocking())
    }

    fn metadata(&self) -> machine::Metadata {
        described(&Handle::metadata(self))
    }
}
