//! Serves `std::fs`, `tokio::fs` and the libraries built on them from the simulated disk of the current node.
//!
//! ```text
//!   a path under the temporary directory, outside the project ─────► simulated disk
//!   a file that exists for real ──┬── opened for reading ──────────► the real file
//!                                 └── opened for writing ──────────► a copy on the simulated disk
//!   any other path ─────────────────────────────────────────────────► simulated disk
//! ```
//!
//! A service can therefore read its configuration and its certificates, but a run never changes a real file and never
//! sees the files of another run. Real directories exist on the simulated disk too.

use std::ffi::OsString;
use std::io::{self, SeekFrom};
use std::path::{Path, PathBuf};

use shakedown_machine as machine;
use shakedown_machine::{Change, Files};

use super::handle::{Handle, Metadata};
use super::mount;
use crate::simulation::file_system::{Access, absolute};

/// Directories of the operating system, which the standard library and others read, and which no run changes.
const OF_SYSTEM: [&str; 7] = ["/dev", "/etc", "/lib", "/lib64", "/proc", "/sys", "/usr"];

/// The disks of the simulated nodes.
#[derive(Debug)]
pub struct Disks;

pub static DISKS: Disks = Disks;

/// The type of a real file, unless the run must not see it.
fn real(path: &Path) -> Option<std::fs::FileType> {
    machine::unsimulated(|| {
        let (path, here) = (std::path::absolute(path).ok()?, std::env::current_dir().ok()?);
        // The standard library reads the program's own file to describe a panic.
        let is_program = || std::env::current_exe().is_ok_and(|program| program == path);
        if is_temporary(&path, &std::env::temp_dir(), &here) && !is_program() {
            return None;
        }
        std::fs::metadata(path).ok().map(|known| known.file_type())
    })
}

/// True for a path in the temporary directory, where a service may have left files outside the simulation. If the
/// project itself is in that directory, the project's files do not count as temporary.
fn is_temporary(path: &Path, temporary: &Path, here: &Path) -> bool {
    let top = |path: &Path| path.strip_prefix(temporary).ok().map(|inside| inside.iter().next().map(OsString::from));
    top(path).is_some_and(|of_path| of_path.is_none() || Some(of_path) != top(here))
}

/// True if the disk of the current node has a file or directory here. Returns `None` if the operating system should
/// answer: clients have no disk.
fn is_simulated(path: &Path) -> Option<bool> {
    if OF_SYSTEM.iter().any(|system| path.starts_with(system)) {
        return None;
    }
    Some(mount::disk().ok()?.with_files(|files| files.entry(path).is_ok()))
}

/// Creates the parent directory on the simulated disk if it exists on the real disk.
fn mirror_parent(path: &Path) -> io::Result<()> {
    let Some(parent) = path.parent() else { return Ok(()) };
    if is_simulated(parent) == Some(false) && real(parent).is_some_and(|real| real.is_dir()) {
        mount::disk()?.with_files(|files| files.create_directory(parent, true))?;
    }
    Ok(())
}

/// Copies a real file to the simulated disk, where it is durable.
fn import(path: &Path) -> io::Result<()> {
    let content = machine::unsimulated(|| std::fs::read(path))?;
    let disk = mount::disk()?;
    disk.with_files(|files| files.import(path, content))
}

impl Files for Disks {
    fn open(&self, path: &Path, access: machine::Access) -> Option<io::Result<Box<dyn machine::File>>> {
        if !is_simulated(path)? {
            match real(path) {
                Some(_) if !access.write => return None,
                Some(real) if real.is_file() && !access.truncate && !access.create_new => {
                    if let Err(error) = mirror_parent(path).and_then(|()| import(path)) {
                        return Some(Err(error));
                    }
                }
                _ => {
                    if let Err(error) = mirror_parent(path) {
                        return Some(Err(error));
                    }
                }
            }
        }
        let machine::Access { read, write, append, truncate, create, create_new } = access;
        let opened = Handle::open(path, Access { read, write, append, truncate, create, create_new });
        Some(opened.map(|handle| Box::new(handle) as Box<dyn machine::File>))
    }

    fn metadata(&self, path: &Path) -> Option<io::Result<machine::Metadata>> {
        if !is_simulated(path)? && real(path).is_some() {
            return None;
        }
        let entry = mount::disk().and_then(|disk| disk.with_files(|files| files.entry(path)));
        Some(entry.map(|entry| described(&Metadata::of(&entry))))
    }

    fn list(&self, path: &Path) -> Option<io::Result<Vec<(OsString, machine::Metadata)>>> {
        if !is_simulated(path)? && real(path).is_some() {
            return None;
        }
        let list = || {
            mount::disk()?.with_files(|files| {
                let entry = |inside: PathBuf| {
                    let metadata = described(&Metadata::of(&files.entry(&inside)?));
                    Ok((inside.file_name().unwrap_or_default().to_owned(), metadata))
                };
                files.list(path)?.into_iter().map(entry).collect()
            })
        };
        Some(list())
    }

    fn change(&self, change: Change<'_>) -> Option<io::Result<()>> {
        let (from, to) = match change {
            Change::CreateDirectory(path) | Change::RemoveDirectory(path) | Change::RemoveFile(path) => (path, path),
            Change::Rename(from, to) | Change::Link(from, to) => (from, to),
        };
        is_simulated(from)?;
        let act = || {
            let disk = mount::disk()?;
            disk.check_process()?;
            if !matches!(change, Change::RemoveFile(_) | Change::RemoveDirectory(_)) {
                mirror_parent(to)?;
            }
            disk.with_files(|files| match change {
                Change::CreateDirectory(path) => files.create_directory(path, false),
                Change::RemoveDirectory(path) => files.remove_directory(path, false),
                Change::RemoveFile(path) => files.remove_file(path),
                Change::Rename(from, to) => files.rename(from, to),
                Change::Link(from, to) => files.link(from, to),
            })
        };
        Some(act())
    }
}

fn described(known: &Metadata) -> machine::Metadata {
    let (created, modified) = known.times();
    machine::Metadata { is_directory: known.is_dir(), length: known.len(), created, modified }
}

impl machine::File for Handle {
    fn path(&self) -> PathBuf {
        absolute(self.opened_at())
    }

    fn read(&self, into: &mut [u8], at: Option<u64>) -> io::Result<usize> {
        match at {
            Some(at) => self.read_at(into, at),
            None => Handle::read(self, into),
        }
    }

    fn write(&self, bytes: &[u8], at: Option<u64>) -> io::Result<usize> {
        match at {
            Some(at) => self.write_at(bytes, at),
            None => Handle::write(self, bytes),
        }
    }

    fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        Handle::seek(self, to)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        Handle::set_length(self, length)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_blocking()
    }

    fn metadata(&self) -> machine::Metadata {
        described(&Handle::metadata(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_a_project_in_the_temporary_directory_are_not_temporary() {
        let is_temporary = |path: &str, here: &str| is_temporary(Path::new(path), Path::new("/tmp"), Path::new(here));
        for (path, here) in
            [("/tmp/log", "/home/shop"), ("/tmp/log", "/tmp/shop"), ("/tmp", "/tmp"), ("/tmp/log", "/tmp")]
        {
            assert!(is_temporary(path, here), "{path} from {here}");
        }
        for (path, here) in [("/home/shop/config", "/home/shop"), ("/tmp/shop/config", "/tmp/shop/server")] {
            assert!(!is_temporary(path, here), "{path} from {here}");
        }
    }
}
