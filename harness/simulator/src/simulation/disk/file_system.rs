//! The paths, directories and open files of a simulated disk, behind [`fs`](crate::simulation::disk::fs).
//!
//! As in POSIX, a name leads to a file, and an open file outlives its name. A sync of the file makes its content
//! durable; a sync of the directory makes its names durable. New directories are durable at once, because few services
//! sync the parent of their data directory.

mod inode;
pub mod log;
mod pages;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

pub(crate) use inode::Appends;
pub use inode::Inode;
use log::LoggedChange;
pub use pages::Pages;

/// The file or directory at a path.
#[derive(Clone, Debug)]
pub enum Entry {
    Directory,
    File(Inode),
}

/// The options of an open call.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access {
    pub read: bool,
    pub write: bool,
    pub append: bool,
    pub truncate: bool,
    pub create: bool,
    pub create_new: bool,
}

/// The directories and names of a disk.
#[derive(Debug)]
pub struct FileSystem {
    directories: BTreeSet<PathBuf>,
    files: BTreeMap<PathBuf, Inode>,
    /// The names that survive a power loss.
    durable: BTreeMap<PathBuf, Inode>,
    /// The changes of names since their directories were synced. Each is atomic, such as both halves of a rename.
    unsynced: Vec<Vec<(PathBuf, Option<Inode>)>>,
    /// The number of such changes so far.
    renames: usize,
    /// That number at the last write-back.
    old_renames: usize,
    /// The paths of real files and directories that were copied to this disk.
    imported: BTreeSet<PathBuf>,
    /// The number of files so far.
    created: u64,
    /// `None` unless the run records its content.
    log: Option<Vec<LoggedChange>>,
}

impl Default for FileSystem {
    /// Creates a disk with the current directory and the directory for temporary files.
    fn default() -> FileSystem {
        let leaves = [absolute("."), absolute(std::env::temp_dir())];
        let directories = leaves.iter().flat_map(|leaf| leaf.ancestors()).map(Path::to_owned).collect();
        let (files, durable, unsynced, imported) = Default::default();
        FileSystem {
            directories,
            files,
            durable,
            unsynced,
            renames: 0,
            old_renames: 0,
            imported,
            created: 0,
            log: None,
        }
    }
}

impl FileSystem {
    /// Returns the file or directory at a path.
    ///
    /// # Errors
    /// If the path does not exist.
    pub fn entry(&self, path: &Path) -> io::Result<Entry> {
        let path = absolute(path);
        if let Some(inode) = self.files.get(&path) {
            return Ok(Entry::File(inode.clone()));
        }
        if self.directories.contains(&path) { Ok(Entry::Directory) } else { Err(self.missing(&path)) }
    }

    /// Opens a file, and creates it if the options say so.
    ///
    /// # Errors
    /// As `open` in POSIX.
    pub fn open(&mut self, path: &Path, access: Access, now: Duration) -> io::Result<Entry> {
        let Access { read, write, append, truncate, create, create_new } = access;
        let writes = write || append;
        // The same combinations are invalid for `std::fs::OpenOptions`.
        let is_valid = match writes {
            true => create_new || !(append && truncate),
            false => read && !(truncate || create || create_new),
        };
        if !is_valid {
            return Err(io::Error::new(ErrorKind::InvalidInput, "these options exclude each other"));
        }

        match self.entry(path) {
            Ok(_) if create_new => Err(failure(ErrorKind::AlreadyExists, path, "the file exists")),
            Ok(Entry::Directory) if writes => Err(failure(ErrorKind::IsADirectory, path, "it is a directory")),
            Ok(entry) => {
                if truncate && let Entry::File(inode) = &entry {
                    inode.content().set_length(0, now);
                    self.log_resize(&self.present_name(inode, path), &Pages::default());
                }
                Ok(entry)
            }
            Err(error) if error.kind() != ErrorKind::NotFound || !(create || create_new) => Err(error),
            Err(_) => {
                let path = absolute(path);
                self.check_parent(&path)?;
                self.created += 1;
                let inode = Inode::created(self.created, now);
                self.rename_all(vec![(path, Some(inode.clone()))]);
                Ok(Entry::File(inode))
            }
        }
    }

    /// Creates a durable file, or a directory if there is no content, as if it had been there before the run.
    ///
    /// # Errors
    /// If its directory does not exist.
    pub(crate) fn import(&mut self, path: &Path, content: Option<Vec<u8>>) -> io::Result<()> {
        let path = absolute(path);
        self.check_parent(&path)?;
        self.imported.insert(path.clone());
        let Some(bytes) = content else { return self.create_directory(&path, true) };
        self.created += 1;
        self.add_durable(path, Inode::durable(self.created, bytes));
        Ok(())
    }

    /// Adds a name that survives a power loss.
    pub fn add_durable(&mut self, path: PathBuf, inode: Inode) {
        self.durable.insert(path.clone(), inode.clone());
        self.files.insert(path, inode);
    }

    /// Removes all files for good.
    pub fn clear(&mut self) {
        *self = FileSystem { log: self.log.take(), ..FileSystem::default() };
    }

    pub fn names(&self) -> &BTreeMap<PathBuf, Inode> {
        &self.files
    }

    /// True if this disk decides what is at an absolute path: it has something there, or had a copy of the real thing.
    pub fn covers(&self, path: &Path) -> bool {
        self.files.contains_key(path) || self.directories.contains(path) || self.imported.contains(path)
    }

    /// Creates a directory, with its parents if `all` is set.
    ///
    /// # Errors
    /// If it exists and `all` is not set, or if a parent does not exist or is a file.
    pub(crate) fn create_directory(&mut self, path: &Path, all: bool) -> io::Result<()> {
        let path = absolute(path);
        match self.entry(&path) {
            Ok(Entry::Directory) if all => return Ok(()),
            Ok(_) => return Err(failure(ErrorKind::AlreadyExists, &path, "it exists")),
            Err(_) if all => {
                if let Some(parent) = path.parent() {
                    self.create_directory(parent, true)?;
                }
            }
            Err(_) => {}
        }
        self.check_parent(&path)?;
        self.directories.insert(path);
        Ok(())
    }

    /// # Errors
    /// If there is no such file.
    pub fn remove_file(&mut self, path: &Path) -> io::Result<()> {
        match self.entry(path)? {
            Entry::Directory => Err(failure(ErrorKind::IsADirectory, path, "it is a directory")),
            Entry::File(_) => {
                self.rename_all(vec![(absolute(path), None)]);
                Ok(())
            }
        }
    }

    /// Removes a directory, with its content if `all` is set.
    ///
    /// # Errors
    /// If there is no such directory, or if it is not empty and `all` is not set.
    pub(crate) fn remove_directory(&mut self, path: &Path, all: bool) -> io::Result<()> {
        if let Entry::File(_) = self.entry(path)? {
            return Err(failure(ErrorKind::NotADirectory, path, "it is a file"));
        }
        if !all && !self.list(path)?.is_empty() {
            return Err(not_empty(path));
        }
        let path = absolute(path);
        let inside: Vec<_> = self.files.keys().filter(|file| file.starts_with(&path)).cloned().collect();
        self.rename_all(inside.into_iter().map(|file| (file, None)).collect());
        self.directories.retain(|directory| !directory.starts_with(&path) || directory.parent().is_none());
        Ok(())
    }

    /// Renames a file or directory. An existing file is replaced.
    ///
    /// # Errors
    /// If `from` does not exist, or `to` is of the other kind or not empty.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (from, to) = (absolute(from), absolute(to));
        self.check_parent(&from)?;
        self.check_parent(&to)?;
        match (self.entry(&from)?, self.entry(&to)) {
            _ if from == to => {}
            (Entry::File(one), Ok(Entry::File(other))) if one.is(&other) => {}
            _ if to.starts_with(&from) => return Err(failure(ErrorKind::InvalidInput, &to, "it is inside the source")),
            (_, Ok(_)) if from.starts_with(&to) => return Err(not_empty(&to)),
            (Entry::File(_), Ok(Entry::Directory)) => {
                return Err(failure(ErrorKind::IsADirectory, &to, "it is a directory"));
            }
            (Entry::File(inode), _) => self.rename_all(vec![(from, None), (to, Some(inode))]),
            (Entry::Directory, Ok(_)) if !self.list(&to)?.is_empty() => return Err(not_empty(&to)),
            (Entry::Directory, _) => {
                let moved = |path: &PathBuf| path.strip_prefix(&from).ok().map(|rest| to.join(rest));
                // Joining an empty path would add a slash.
                let moved = |path: &PathBuf| if *path == from { Some(to.clone()) } else { moved(path) };
                let files = self.files.iter().filter_map(|(path, inode)| Some((path, moved(path)?, inode)));
                let names = files.flat_map(|(path, new, inode)| [(path.clone(), None), (new, Some(inode.clone()))]);
                let names = names.collect();
                self.directories = self.directories.iter().map(|path| moved(path).unwrap_or(path.clone())).collect();
                self.rename_all(names);
            }
        }
        Ok(())
    }

    /// Gives a file a second name.
    ///
    /// # Errors
    /// If there is no such file, or the name is taken.
    pub fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (entry, to) = (self.entry(from)?, absolute(to));
        if self.entry(&to).is_ok() {
            return Err(failure(ErrorKind::AlreadyExists, &to, "it exists"));
        }
        self.check_parent(&to)?;
        let Entry::File(inode) = entry else {
            return Err(failure(ErrorKind::PermissionDenied, from, "it is a directory"));
        };
        self.rename_all(vec![(to, Some(inode))]);
        Ok(())
    }

    /// Returns the paths directly inside a directory, sorted.
    ///
    /// # Errors
    /// If there is no such directory.
    pub fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        if let Entry::File(_) = self.entry(path)? {
            return Err(failure(ErrorKind::NotADirectory, path, "it is a file"));
        }
        let path = absolute(path);
        let all = self.files.keys().chain(&self.directories);
        let mut inside: Vec<PathBuf> = all.filter(|entry| entry.parent() == Some(&path)).cloned().collect();
        inside.sort_unstable();
        Ok(inside)
    }

    /// Makes the names in a directory durable.
    pub fn sync_directory(&mut self, path: &Path) {
        let path = absolute(path);
        self.persist_names(self.renames, |name| name.parent() == Some(&path));
    }

    /// The changes of names that a sync covers if it starts now.
    pub fn renames(&self) -> usize {
        self.renames
    }

    /// Makes the changes of some names durable, of the first `renames`.
    pub fn persist_names(&mut self, renames: usize, is_concerned: impl Fn(&Path) -> bool) {
        self.persist_changes(renames, |name, _| is_concerned(name));
    }

    /// Makes the changes durable that gave a file its names, of the first `renames`.
    pub(crate) fn persist_names_of(&mut self, renames: usize, file: &Inode) {
        self.persist_changes(renames, |_, inode| inode.is_some_and(|inode| inode.is(file)));
    }

    fn persist_changes(&mut self, renames: usize, is_concerned: impl Fn(&Path, Option<&Inode>) -> bool) {
        // Earlier changes elsewhere are kept too, as in a journal. Otherwise a file that was moved twice could appear
        // in two places.
        let concerns = |change: &Vec<(PathBuf, Option<Inode>)>| {
            change.iter().any(|(name, inode)| is_concerned(name, inode.as_ref()))
        };
        let covered = self.unsynced.len().saturating_sub(self.renames.saturating_sub(renames));
        let until = self.unsynced[..covered].iter().rposition(concerns).map_or(0, |last| last + 1);
        for change in self.unsynced.drain(..until) {
            set_names(&mut self.durable, change);
        }
    }

    /// Makes all changes durable that were made before the last call.
    pub fn write_back(&mut self) {
        self.persist_names(self.old_renames, |_| true);
        self.old_renames = self.renames;

        // A file may have several names, or only one that a power loss would bring back.
        let mut files: Vec<&Inode> = self.files.values().chain(self.durable.values()).collect();
        files.sort_by_cached_key(|inode| inode.content().number);
        files.dedup_by(|one, other| one.is(other));
        files.iter().for_each(|inode| inode.content().write_back());
    }

    /// Simulates a power loss. Returns the number of lost bytes.
    pub fn lose_power(&mut self, appends: Appends, chance: &mut Xoshiro256PlusPlus) -> u64 {
        let kept = if self.unsynced.is_empty() { 0 } else { chance.random_range(0..=self.unsynced.len()) };
        for change in self.unsynced.drain(..kept) {
            set_names(&mut self.durable, change);
        }
        for change in std::mem::take(&mut self.unsynced) {
            self.log_names(&change, true);
        }

        let gone = self.files.iter().filter(|(path, _)| !self.durable.contains_key(*path));
        let mut lost = gone.map(|(_, inode)| inode.content().bytes.len() as u64).sum();
        self.files.clone_from(&self.durable);
        for (path, inode) in in_order(&self.files) {
            let before = self.log.is_some().then(|| inode.content().bytes.clone());
            lost += inode.content().lose_power(appends, chance);
            if let (Some(log), Some(before)) = (&mut self.log, before) {
                log.extend(log::losses(path, &before, &inode.content()));
            }
            self.directories.extend(path.ancestors().skip(1).map(Path::to_owned));
        }
        lost
    }

    /// All files, in the same order on every machine.
    pub fn files(&self) -> impl Iterator<Item = &Inode> {
        in_order(&self.files).map(|(_, inode)| inode)
    }

    /// Permanently removes the last file from the disk. Returns false if there is no file.
    pub(crate) fn lose_last(&mut self) -> bool {
        let Some(path) = in_order(&self.files).last().map(|(path, _)| path.clone()) else { return false };
        self.files.remove(&path);
        // Otherwise a power loss could restore the file under the name that it had before a rename.
        self.persist_names(self.renames, |name| name == path);
        self.durable.remove(&path);
        true
    }

    /// Sets and removes names in one atomic change, without any check.
    pub fn rename_all(&mut self, names: Vec<(PathBuf, Option<Inode>)>) {
        if !names.is_empty() {
            self.log_names(&names, false);
            set_names(&mut self.files, names.clone());
            self.unsynced.push(names);
            self.renames += 1;
        }
    }

    /// # Errors
    /// If the parent of an absolute path is not a directory.
    fn check_parent(&self, path: &Path) -> io::Result<()> {
        if path.parent().is_none_or(|parent| self.directories.contains(parent)) {
            Ok(())
        } else {
            Err(self.missing(path))
        }
    }

    fn missing(&self, path: &Path) -> io::Error {
        match path.ancestors().skip(1).filter(|parent| !self.directories.contains(*parent)).last() {
            Some(first) if self.files.contains_key(first) => failure(ErrorKind::NotADirectory, first, "it is a file"),
            Some(first) => {
                let what = format!(
                    "the simulated disk has no directory {}; the node creates it with create_dir_all",
                    shown(first)
                );
                failure(ErrorKind::NotFound, path, &what)
            }
            None => failure(ErrorKind::NotFound, path, "no such file or directory"),
        }
    }
}

/// The files below the directory of the test, and then the others. By path alone, their order would depend on where that
/// directory is.
fn in_order(files: &BTreeMap<PathBuf, Inode>) -> impl Iterator<Item = (&PathBuf, &Inode)> {
    let here = shakedown_machine::unsimulated(|| absolute("."));
    let (inside, outside): (Vec<_>, Vec<_>) = files.iter().partition(|(path, _)| path.starts_with(&here));
    inside.into_iter().chain(outside)
}

fn set_names(files: &mut BTreeMap<PathBuf, Inode>, change: Vec<(PathBuf, Option<Inode>)>) {
    for (path, inode) in change {
        match inode {
            Some(inode) => files.insert(path, inode),
            None => files.remove(&path),
        };
    }
}

/// The absolute path without `.` and `..`. On Linux, each node has a current directory of its own.
pub fn absolute(path: impl AsRef<Path>) -> PathBuf {
    let path = path.as_ref();
    let here = if path.has_root() { PathBuf::new() } else { std::env::current_dir().unwrap_or_default() };
    let mut absolute = PathBuf::from("/");
    for component in here.components().chain(path.components()) {
        match component {
            Component::Normal(name) => absolute.push(name),
            Component::ParentDir => _ = absolute.pop(),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    absolute
}

/// A path for messages. It leaves out the directory of the test, which differs between machines.
pub fn shown(path: &Path) -> String {
    let here = shakedown_machine::unsimulated(|| absolute("."));
    match path.strip_prefix(&here) {
        Ok(inside) if inside.as_os_str().is_empty() => ".".to_owned(),
        inside => inside.unwrap_or(path).display().to_string(),
    }
}

fn failure(kind: ErrorKind, path: &Path, what: &str) -> io::Error {
    io::Error::new(kind, format!("{}: {what}", shown(path)))
}

fn not_empty(path: &Path) -> io::Error {
    failure(ErrorKind::DirectoryNotEmpty, path, "the directory is not empty")
}

#[cfg(test)]
mod tests;
