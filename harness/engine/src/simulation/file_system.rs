//! The paths, directories and open files of a simulated disk, behind [`fs`](crate::fs).
//!
//! As in POSIX, a name leads to a file, and an open file outlives its name. A sync of the file makes its content
//! durable; a sync of the directory makes its names durable. New directories are durable at once, because few services
//! sync the parent of their data directory.

mod inode;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

pub use inode::Inode;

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
}

impl Default for FileSystem {
    /// Creates a disk with the root directory and the directory for temporary files.
    fn default() -> FileSystem {
        let directories = std::env::temp_dir().ancestors().map(absolute).chain([PathBuf::from("/")]).collect();
        FileSystem { directories, files: BTreeMap::new(), durable: BTreeMap::new(), unsynced: Vec::new() }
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
        let is_possible = match writes {
            true => create_new || !(append && truncate),
            false => read && !(truncate || create || create_new),
        };
        if !is_possible {
            return Err(io::Error::new(ErrorKind::InvalidInput, "these options exclude each other"));
        }
        match self.entry(path) {
            Ok(_) if create_new => Err(failure(ErrorKind::AlreadyExists, path, "the file exists")),
            Ok(Entry::Directory) if writes => Err(failure(ErrorKind::IsADirectory, path, "it is a directory")),
            Ok(entry) => {
                if let (Entry::File(inode), true) = (&entry, truncate) {
                    inode.content().set_length(0, now);
                }
                Ok(entry)
            }
            Err(error) if error.kind() != ErrorKind::NotFound || !(create || create_new) => Err(error),
            Err(_) => {
                let path = absolute(path);
                self.check_parent(&path)?;
                let inode = Inode::created(now);
                self.rename_all(vec![(path, Some(inode.clone()))]);
                Ok(Entry::File(inode))
            }
        }
    }

    /// Creates a file whose name and content are durable, as if it had been there before the run.
    ///
    /// # Errors
    /// If its directory does not exist.
    pub fn import(&mut self, path: &Path, bytes: Vec<u8>) -> io::Result<()> {
        let path = absolute(path);
        self.check_parent(&path)?;
        let inode = Inode::durable(bytes);
        self.durable.insert(path.clone(), inode.clone());
        self.files.insert(path, inode);
        Ok(())
    }

    /// Creates a directory, with its parents if `all` is set.
    ///
    /// # Errors
    /// If it exists and `all` is not set, or if a parent does not exist or is a file.
    pub fn create_directory(&mut self, path: &Path, all: bool) -> io::Result<()> {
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
    pub fn remove_directory(&mut self, path: &Path, all: bool) -> io::Result<()> {
        if let Entry::File(_) = self.entry(path)? {
            return Err(failure(ErrorKind::NotADirectory, path, "it is a file"));
        }
        if !all && !self.list(path)?.is_empty() {
            return Err(failure(ErrorKind::DirectoryNotEmpty, path, "the directory is not empty"));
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
    /// If `from` does not exist, or `to` is a directory.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let entry = self.entry(from)?;
        let (from, to) = (absolute(from), absolute(to));
        self.check_parent(&to)?;
        match (entry, self.entry(&to)) {
            _ if from == to => {}
            (Entry::File(_), Ok(Entry::Directory)) => {
                return Err(failure(ErrorKind::IsADirectory, &to, "it is a directory"));
            }
            (Entry::File(inode), _) => self.rename_all(vec![(from, None), (to, Some(inode))]),
            (Entry::Directory, Ok(_)) => return Err(failure(ErrorKind::AlreadyExists, &to, "it exists")),
            (Entry::Directory, Err(_)) => {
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
        let Entry::File(inode) = self.entry(from)? else {
            return Err(failure(ErrorKind::PermissionDenied, from, "it is a directory"));
        };
        if self.entry(to).is_ok() {
            return Err(failure(ErrorKind::AlreadyExists, to, "it exists"));
        }
        let to = absolute(to);
        self.check_parent(&to)?;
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
        self.persist_names(|name| name.parent() == Some(&path));
    }

    /// Makes the changes of some names durable.
    fn persist_names(&mut self, is_concerned: impl Fn(&Path) -> bool) {
        // Earlier changes elsewhere are kept too, as in a journal. Otherwise a file that was moved twice could appear
        // in two places.
        let concerns = |change: &Vec<(PathBuf, _)>| change.iter().any(|(name, _)| is_concerned(name));
        let until = self.unsynced.iter().rposition(concerns).map_or(0, |last| last + 1);
        for change in self.unsynced.drain(..until) {
            set_names(&mut self.durable, change);
        }
    }

    /// Simulates a power loss. Returns the number of lost bytes.
    pub fn lose_power(&mut self, chance: &mut Xoshiro256PlusPlus) -> u64 {
        let kept = if self.unsynced.is_empty() { 0 } else { chance.random_range(0..=self.unsynced.len()) };
        for change in self.unsynced.drain(..).take(kept) {
            set_names(&mut self.durable, change);
        }
        let gone = self.files.iter().filter(|(path, _)| !self.durable.contains_key(*path));
        let mut lost = gone.map(|(_, inode)| inode.content().bytes.len() as u64).sum();
        self.files.clone_from(&self.durable);
        for (path, inode) in &self.files {
            lost += inode.content().lose_power(chance);
            self.directories.extend(path.ancestors().skip(1).map(Path::to_owned));
        }
        lost
    }

    /// All files, by path.
    pub fn files(&self) -> impl Iterator<Item = &Inode> {
        self.files.values()
    }

    /// Permanently removes the last file from the disk. Returns false if there is no file.
    pub fn lose_last(&mut self) -> bool {
        let Some((path, _)) = self.files.pop_last() else { return false };
        // Otherwise a power loss could restore the file under the name that it had before a rename.
        self.persist_names(|name| name == path);
        self.durable.remove(&path);
        true
    }

    fn rename_all(&mut self, names: Vec<(PathBuf, Option<Inode>)>) {
        if !names.is_empty() {
            set_names(&mut self.files, names.clone());
            self.unsynced.push(names);
        }
    }

    /// # Errors
    /// If the parent of an absolute path is not a directory.
    fn check_parent(&self, path: &Path) -> io::Result<()> {
        match path.parent() {
            Some(parent) if self.files.contains_key(parent) => {
                Err(failure(ErrorKind::NotADirectory, parent, "it is a file"))
            }
            Some(parent) if !self.directories.contains(parent) => Err(self.missing(path)),
            _ => Ok(()),
        }
    }

    fn missing(&self, path: &Path) -> io::Error {
        match path.ancestors().skip(1).filter(|parent| !self.directories.contains(*parent)).last() {
            Some(first) => {
                let what = format!(
                    "the simulated disk has no directory {}; the node creates it with create_dir_all",
                    first.display()
                );
                failure(ErrorKind::NotFound, path, &what)
            }
            None => failure(ErrorKind::NotFound, path, "no such file or directory"),
        }
    }
}

fn set_names(files: &mut BTreeMap<PathBuf, Inode>, change: Vec<(PathBuf, Option<Inode>)>) {
    for (path, inode) in change {
        match inode {
            Some(inode) => files.insert(path, inode),
            None => files.remove(&path),
        };
    }
}

/// The absolute path without `.` and `..`. The working directory of a node is the root.
pub fn absolute(path: impl AsRef<Path>) -> PathBuf {
    let mut absolute = PathBuf::from("/");
    for component in path.as_ref().components() {
        match component {
            Component::Normal(name) => absolute.push(name),
            Component::ParentDir => _ = absolute.pop(),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    absolute
}

fn failure(kind: ErrorKind, path: &Path, what: &str) -> io::Error {
    io::Error::new(kind, format!("{}: {what}", path.display()))
}

#[cfg(test)]
mod tests;
