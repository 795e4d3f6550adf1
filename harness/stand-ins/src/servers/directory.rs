//! The data directory of a server.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, chown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{AtFlags, statat};
use shakedown_machine::unix::with_file_rights_of;

pub(crate) struct Directory {
    pub path: PathBuf,
    handle: File,
    /// The server's user and group, if they differ from those of this program.
    pub owner: Option<u32>,
}

impl Directory {
    pub(crate) fn create(path: PathBuf, owner: Option<u32>) -> io::Result<Directory> {
        DirBuilder::new().mode(0o700).create(&path)?;
        let directory = Directory { handle: File::open(&path)?, path, owner };
        chown(&directory.path, owner, owner)?;
        Ok(directory)
    }

    /// A path of a socket in the directory. The usual path could exceed the limit of 107 bytes.
    pub(crate) fn socket(&self, name: &str) -> PathBuf {
        format!("/proc/self/fd/{}/{name}", self.handle.as_raw_fd()).into()
    }

    /// Every access to the content needs this, because the server's user may have put links there.
    pub(crate) fn as_owner<T>(&self, access: impl FnOnce() -> T) -> T {
        with_file_rights_of(self.owner, access)
    }

    /// Makes the content equal to that of `template`. A run changes few of a database's thousand files, and only
    /// those are copied again.
    pub(crate) fn reset_to(&self, template: &Listing) -> io::Result<()> {
        self.as_owner(|| reset(&self.path, template))
    }
}

fn reset(copy: &Path, original: &Listing) -> io::Result<()> {
    let handle = File::open(copy)?;
    if !is_unchanged(&handle, ".".as_ref()) {
        remove_additions(copy, original)?;
    }

    for name in &original.files {
        if !is_unchanged(&handle, name) {
            copy_file(&copy.join(name), &original.path.join(name))?;
        }
    }

    for (name, original) in &original.directories {
        let copy = copy.join(name);
        if !copy.exists() {
            fs::create_dir(&copy)?;
        }
        reset(&copy, original)?;
    }

    handle.set_modified(SystemTime::UNIX_EPOCH)
}

fn copy_file(copy: &Path, original: &Path) -> io::Result<()> {
    // The copy may be missing. After any other error, `create_new` fails.
    _ = fs::remove_file(copy);

    let mut file = File::create_new(copy)?;
    io::copy(&mut File::open(original)?, &mut file)?;
    file.set_modified(SystemTime::UNIX_EPOCH)
}

/// The regular files and the subdirectories of a directory that no longer changes.
pub(crate) struct Listing {
    path: PathBuf,
    files: BTreeSet<OsString>,
    directories: BTreeMap<OsString, Listing>,
}

impl Listing {
    pub(crate) fn read(path: &Path) -> io::Result<Listing> {
        let mut listing = Listing { path: path.to_owned(), files: BTreeSet::new(), directories: BTreeMap::new() };
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            if kind.is_dir() {
                listing.directories.insert(entry.file_name(), Listing::read(&entry.path())?);
            } else if kind.is_file() {
                listing.files.insert(entry.file_name());
            }
        }
        Ok(listing)
    }
}

/// A reset dates everything to the Unix epoch. A write changes the date of a file, and a new entry that of a directory.
fn is_unchanged(directory: &File, name: &OsStr) -> bool {
    statat(directory, name, AtFlags::SYMLINK_NOFOLLOW).is_ok_and(|status| status.st_mtime == 0)
}

fn remove_additions(copy: &Path, original: &Listing) -> io::Result<()> {
    for entry in fs::read_dir(copy)? {
        let entry = entry?;
        let name = entry.file_name();
        match entry.file_type()?.is_dir() {
            true if !original.directories.contains_key(&name) => fs::remove_dir_all(entry.path())?,
            false if !original.files.contains(&name) => fs::remove_file(entry.path())?,
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, file: &str, text: &str) {
        let path = root.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    #[test]
    fn a_reset_undoes_every_kind_of_change() {
        const FILES: [&str; 5] = ["a/written", "b/renamed", "c/deep/kept", "d/removed", "replaced"];
        let scratch = tempfile::tempdir().unwrap();
        let template = scratch.path().join("template");
        FILES.iter().for_each(|file| write(&template, file, file));

        let listing = Listing::read(&template).unwrap();
        let copy = Directory::create(scratch.path().join("copy"), None).unwrap();
        let root = &copy.path;
        copy.reset_to(&listing).unwrap();

        fs::rename(root.join("b/renamed"), root.join("b/new")).unwrap();
        fs::remove_dir_all(root.join("d")).unwrap();
        fs::remove_file(root.join("replaced")).unwrap();
        for file in ["a/written", "c/deep/new", "d", "new/file", "replaced/file"] {
            write(root, file, "changed");
        }
        copy.reset_to(&listing).unwrap();

        assert_eq!(FILES.map(|file| fs::read_to_string(root.join(file)).unwrap()), FILES);
        for added in ["b/new", "c/deep/new", "new"] {
            assert!(!root.join(added).exists(), "{added}");
        }
    }
}
