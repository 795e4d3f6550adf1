//! Writes, replaces and deletes files without losing anybody else's. All output of Shakedown goes through this module.
//!
//! Each folder has a list of the files that Shakedown wrote there, with their hashes. A file is replaced or deleted only
//! if it still has a listed hash. The hash is listed before the file appears, so a killed process leaves no file that
//! the next one takes for somebody else's.

mod growing;
mod list;
mod temporary;
mod tree;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

use crate::store::directory::WriteError;
pub use growing::GrowingFile;
pub use list::LIST;
use list::List;
pub(crate) use temporary::{new_file, new_folder};
pub(crate) use tree::{adopt, is_copy, is_untouched};

/// The origin of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// There is no such file.
    Absent,
    /// Shakedown wrote it, and it is unchanged.
    Own,
    /// Shakedown wrote a file of this name, but with other content.
    Changed,
    /// Somebody else wrote it, or a release that kept no list.
    Unknown,
}

impl Origin {
    /// True if nothing is lost by writing to this name.
    pub fn is_replaceable(self) -> bool {
        matches!(self, Origin::Absent | Origin::Own)
    }
}

/// A folder with its list. Other threads and processes wait until it is dropped, so keep it only briefly.
///
/// Names are paths relative to the folder. Each method fails if the operating system does.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    list: List,
}

#[allow(clippy::missing_errors_doc, reason = "the type describes the errors")]
impl Folder {
    /// Locks and reads the list of an existing folder.
    pub fn lock(path: &Path) -> Result<Folder, WriteError> {
        let list = List::lock(path).map_err(WriteError::at(&path.join(LIST)))?;
        Ok(Folder { path: path.to_owned(), list })
    }

    /// Returns the origin of a file. A file that can't be read is never Shakedown's own.
    pub fn origin(&self, name: &str) -> Origin {
        self.examine(name).0
    }

    /// True if Shakedown has written a file of this name and not deleted it.
    pub fn is_listed(&self, name: &str) -> bool {
        self.list.names().any(|listed| listed == name)
    }

    /// Fails if writing to this name would destroy something.
    pub fn check(&self, name: &str) -> Result<(), WriteError> {
        self.replaceable(name).map(drop)
    }

    /// Writes a file atomically. Fails if that would destroy something.
    pub fn write(&mut self, name: &str, content: &[u8]) -> Result<PathBuf, WriteError> {
        self.put(name, xxh3_64(content), |folder, target| {
            let mut part = new_file(folder)?;
            part.write_all(content)?;
            part.persist(target).map(drop).map_err(|error| error.error)
        })
    }

    /// Like [`Folder::write`], but if `page.html` is somebody else's, writes `page.2.html`.
    pub fn write_beside(&mut self, name: &str, content: &[u8]) -> Result<PathBuf, WriteError> {
        let hash = xxh3_64(content);
        let fits = |name: &str| {
            let (origin, found) = self.examine(name);
            origin.is_replaceable() || found == Some(hash)
        };
        let name = self.first_name(name, fits);
        self.write(&name, content)
    }

    /// Creates a symbolic link. Fails if that would destroy something.
    #[cfg(unix)]
    pub fn link(&mut self, name: &str, to: &Path) -> Result<PathBuf, WriteError> {
        self.put(name, tree::hash_of_link(to), |_, target| {
            _ = fs::remove_file(target);
            std::os::unix::fs::symlink(to, target)
        })
    }

    /// Deletes a file, if it exists. Fails if it is not Shakedown's own.
    pub fn remove(&mut self, name: &str) -> Result<(), WriteError> {
        let path = self.path.join(name);
        if self.replaceable(name)?.is_some() {
            fs::remove_file(&path).map_err(WriteError::at(&path))?;
        }
        self.list.set(name, []).map_err(WriteError::at(&path))
    }

    /// Renames `runs.jsonl` to `runs.WORD.jsonl`, with a number if that name is taken. The file is never deleted.
    pub fn set_aside(&mut self, name: &str, word: &str) -> Result<PathBuf, WriteError> {
        let aside = self.first_name(&with_word(name, word), |name| !exists(&self.path.join(name)));
        let (path, aside) = (self.path.join(name), self.path.join(aside));
        fs::rename(&path, &aside).map_err(WriteError::at(&path))?;
        Ok(aside)
    }

    /// Deletes the unchanged files whose names end with `suffix`, and the temporary files of killed processes.
    pub(crate) fn clear(&mut self, suffix: &str) -> Result<(), WriteError> {
        let names: Vec<String> = self.list.names().filter(|name| name.ends_with(suffix)).map(str::to_owned).collect();
        for name in names {
            if self.origin(&name).is_replaceable() {
                self.remove(&name)?;
            }
        }
        temporary::clear(&self.path).map_err(WriteError::at(&self.path))
    }

    /// Moves a finished folder to its place. Fails if the folder there has anything but Shakedown's own files.
    pub(crate) fn replace_folder(&mut self, new: tempfile::TempDir, target: &Path) -> Result<(), WriteError> {
        if exists(target) && !is_untouched(target) {
            return Err(WriteError::at(target)(refusal(Origin::Changed)));
        }
        temporary::swap(new, target, &self.path).map_err(WriteError::at(target))
    }

    fn put(
        &mut self,
        name: &str,
        hash: u64,
        create: impl FnOnce(&Path, &Path) -> io::Result<()>,
    ) -> Result<PathBuf, WriteError> {
        let target = self.path.join(name);
        let done = match self.examine(name) {
            (origin, old) if origin.is_replaceable() => (self.list.set(name, old.into_iter().chain([hash])))
                .and_then(|()| create(&self.path, &target))
                .and_then(|()| if old.is_some() { self.list.set(name, [hash]) } else { Ok(()) }),
            // The file has this content already, and remains its owner's.
            (_, old) if old == Some(hash) => Ok(()),
            (origin, _) => Err(refusal(origin)),
        };
        done.map_err(WriteError::at(&target)).map(|()| target)
    }

    /// Returns the origin and the hash of a file.
    fn examine(&self, name: &str) -> (Origin, Option<u64>) {
        let path = self.path.join(name);
        let hash = tree::hash_of(&path);
        let origin = match hash {
            Some(hash) if self.list.has(name, hash) => Origin::Own,
            _ if !exists(&path) => Origin::Absent,
            _ if self.is_listed(name) => Origin::Changed,
            _ => Origin::Unknown,
        };
        (origin, hash)
    }

    /// Returns the hash of the file, if it exists.
    fn replaceable(&self, name: &str) -> Result<Option<u64>, WriteError> {
        match self.examine(name) {
            (origin, hash) if origin.is_replaceable() => Ok(hash),
            (origin, _) => Err(WriteError::at(&self.path.join(name))(refusal(origin))),
        }
    }

    /// Returns the first of `page.html`, `page.2.html`, … that fits.
    fn first_name(&self, name: &str, fits: impl Fn(&str) -> bool) -> String {
        let numbered = (2..).map(|number: u64| with_word(name, &number.to_string()));
        std::iter::once(name.to_owned()).chain(numbered).find(|name| fits(name)).expect("the numbers do not end")
    }
}

/// Writes a file that the user has named. It may also be a device, a pipe, or an empty file such as `mktemp` creates.
///
/// # Errors
/// If it can't be written, or that would destroy something.
pub fn write_named(path: &Path, content: &[u8]) -> Result<(), WriteError> {
    let folder = path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
    let name = path.file_name().and_then(|name| name.to_str());
    let append = || File::options().append(true).open(path)?.write_all(content);

    let metadata = fs::metadata(path).ok();
    // `/dev/stdout` and `/dev/fd/1` may lead to a regular file.
    let is_descriptor = ["/dev", "/dev/fd", "/proc/self/fd"].map(Path::new).contains(&folder);
    if metadata.as_ref().is_some_and(|metadata| !metadata.is_file()) || is_descriptor {
        return append().map_err(WriteError::at(path));
    }

    let is_empty = metadata.is_some_and(|metadata| metadata.len() == 0);
    match (name, Folder::lock(folder)) {
        (Some(name), Ok(mut folder)) if is_empty => {
            folder.list.set(name, [xxh3_64(content)]).and_then(|()| append()).map_err(WriteError::at(path))
        }
        (Some(name), Ok(mut folder)) => folder.write(name, content).map(drop),
        // In a shared folder, the list may belong to another user. A new file needs none.
        _ if is_empty => append().map_err(WriteError::at(path)),
        _ => File::create_new(path).and_then(|mut file| file.write_all(content)).map_err(WriteError::at(path)),
    }
}

/// True also for a broken link.
pub(crate) fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Inserts a word before the extension.
fn with_word(name: &str, word: &str) -> String {
    match name.rsplit_once('.') {
        Some((stem, extension)) => format!("{stem}.{word}.{extension}"),
        None => format!("{name}.{word}"),
    }
}

fn refusal(origin: Origin) -> io::Error {
    let why = match origin {
        Origin::Changed => "it was changed after shakedown wrote it",
        _ => "shakedown has no record of writing it",
    };
    io::Error::new(ErrorKind::AlreadyExists, format!("not replaced, because {why}; move it away, or write elsewhere"))
}
