//! The files of a simulated node, with the functions and types of [`std::fs`]. They also work in `spawn_blocking` and
//! in threads that the node starts.

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use crate::simulation::disk::file_system::{Access, FileSystem, absolute};
use crate::simulation::disk::files::handle::Handle;
use crate::simulation::disk::files::mount;

#[doc(inline)]
pub use crate::simulation::disk::files::handle::Metadata;

/// An open file, or a directory that is open for a sync. See [`std::fs::File`].
#[derive(Debug)]
pub struct File(pub(crate) Handle);

impl File {
    /// Opens a file for reading.
    ///
    /// # Errors
    /// If the file does not exist.
    pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().read(true).open(path)
    }

    /// Opens a file for writing. Creates it, or truncates it if it exists.
    ///
    /// # Errors
    /// If the parent directory does not exist.
    pub fn create(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path)
    }

    /// Creates a file for reading and writing.
    ///
    /// # Errors
    /// If the file exists, or the parent directory does not.
    pub fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).create_new(true).open(path)
    }

    /// Returns the options for opening a file.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Makes the content of a file durable, or the entries of a directory.
    ///
    /// # Errors
    /// If the disk fails. After a failure it is unknown how much is durable.
    pub fn sync_all(&self) -> io::Result<()> {
        self.0.sync_blocking()
    }

    /// Does the same as [`File::sync_all`].
    ///
    /// # Errors
    /// If the disk fails. After a failure it is unknown how much is durable.
    pub fn sync_data(&self) -> io::Result<()> {
        self.0.sync_blocking()
    }

    /// Truncates or extends the file.
    ///
    /// # Errors
    /// If the file is not open for writing, or the disk is full.
    pub fn set_len(&self, size: u64) -> io::Result<()> {
        self.0.set_length(size)
    }

    /// Returns information about the file.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn metadata(&self) -> io::Result<Metadata> {
        Ok(self.0.metadata())
    }

    /// Returns a second handle, which shares the position.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn try_clone(&self) -> io::Result<File> {
        Ok(File(self.0.clone()))
    }
}

impl Read for &File {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(into)
    }
}

impl Write for &File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for &File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

impl Read for File {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(into)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

#[cfg(unix)]
impl std::os::unix::fs::FileExt for File {
    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(into, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        self.0.write_at(bytes, offset)
    }
}

/// The options for opening a file. See [`std::fs::OpenOptions`].
#[derive(Clone, Debug, Default)]
pub struct OpenOptions(Access);

macro_rules! options {
    ($($(#[$doc:meta])* $name:ident),*) => {
        $($(#[$doc])*
        pub fn $name(&mut self, $name: bool) -> &mut OpenOptions {
            self.0.$name = $name;
            self
        })*
    };
}

impl OpenOptions {
    /// Returns options with every flag set to false.
    pub fn new() -> OpenOptions {
        OpenOptions::default()
    }

    options! {
        /// Allows reading.
        read,
        /// Allows writing.
        write,
        /// Makes every write go to the end of the file.
        append,
        /// Truncates the file.
        truncate,
        /// Creates the file if it does not exist.
        create,
        /// Creates the file, and fails if it exists.
        create_new
    }

    /// Opens a file.
    ///
    /// # Errors
    /// If the file does not exist and the options do not create it, or if the options conflict.
    pub fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        Handle::open(path.as_ref(), self.0).map(File)
    }
}

/// An entry of a directory. See [`std::fs::DirEntry`].
#[derive(Clone, Debug)]
pub struct DirEntry {
    path: PathBuf,
    metadata: Metadata,
}

impl DirEntry {
    /// The path of the entry.
    pub fn path(&self) -> PathBuf {
        self.path.clone()
    }

    /// The last part of the path.
    pub fn file_name(&self) -> std::ffi::OsString {
        self.path.file_name().unwrap_or_default().to_owned()
    }

    /// Information about the entry when the directory was read.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn metadata(&self) -> io::Result<Metadata> {
        Ok(self.metadata.clone())
    }

    /// Returns the type of the entry. [`Metadata`] has the same methods as [`std::fs::FileType`].
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn file_type(&self) -> io::Result<Metadata> {
        self.metadata()
    }
}

/// The entries of a directory, sorted by name. See [`std::fs::ReadDir`].
#[derive(Debug)]
pub struct ReadDir(std::vec::IntoIter<DirEntry>);

impl Iterator for ReadDir {
    type Item = io::Result<DirEntry>;

    fn next(&mut self) -> Option<io::Result<DirEntry>> {
        self.0.next().map(Ok)
    }
}

fn change<R>(act: impl FnOnce(&mut FileSystem) -> io::Result<R>) -> io::Result<R> {
    let disk = mount::disk()?;
    disk.check_process()?;
    disk.with_files(act)
}

/// Reads a whole file.
///
/// # Errors
/// If it does not exist.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.read_to_end(&mut content)?;
    Ok(content)
}

/// Reads a whole file as text.
///
/// # Errors
/// If it does not exist, or is not UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let mut content = String::new();
    File::open(path)?.read_to_string(&mut content)?;
    Ok(content)
}

/// Replaces the content of a file, and creates it if necessary.
///
/// # Errors
/// If the parent directory does not exist, or the disk is full.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path)?.write_all(contents.as_ref())
}

/// Copies the content of a file to another. Returns its length.
///
/// # Errors
/// If the source does not exist, or the disk is full.
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    let content = read(from)?;
    write(to, &content)?;
    Ok(content.len() as u64)
}

/// Creates a directory.
///
/// # Errors
/// If it exists, or its parent does not.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.create_directory(path.as_ref(), false))
}

/// Creates a directory and its parents.
///
/// # Errors
/// If a component of the path is a file.
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.create_directory(path.as_ref(), true))
}

/// Removes an empty directory.
///
/// # Errors
/// If it does not exist or is not empty.
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.remove_directory(path.as_ref(), false))
}

/// Removes a directory with its content.
///
/// # Errors
/// If it does not exist.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.remove_directory(path.as_ref(), true))
}

/// Removes a file.
///
/// # Errors
/// If it does not exist.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.remove_file(path.as_ref()))
}

/// Renames a file or directory. An existing file is replaced in one step.
///
/// # Errors
/// If `from` does not exist, or `to` is a directory.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.rename(from.as_ref(), to.as_ref()))
}

/// Creates a hard link to a file.
///
/// # Errors
/// If `original` does not exist, or `link` already exists.
pub fn hard_link(original: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    change(|files| files.link(original.as_ref(), link.as_ref()))
}

/// Returns information about a file or directory.
///
/// # Errors
/// If it does not exist.
pub fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    change(|files| files.entry(path.as_ref()).map(|entry| Metadata::new(&entry)))
}

/// Does the same as [`metadata`], because the simulated disk has no symbolic links.
///
/// # Errors
/// If it does not exist.
pub fn symlink_metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    metadata(path)
}

/// Returns the absolute path of a file or directory. A node starts in the directory of the test.
///
/// # Errors
/// If it does not exist.
pub fn canonicalize(path: impl AsRef<Path>) -> io::Result<PathBuf> {
    metadata(&path).map(|_| absolute(path))
}

/// True if a file or directory exists.
///
/// # Errors
/// If this thread runs no simulated node.
pub fn exists(path: impl AsRef<Path>) -> io::Result<bool> {
    change(|files| Ok(files.entry(path.as_ref()).is_ok()))
}

/// Lists a directory.
///
/// # Errors
/// If it does not exist.
pub fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let entries = change(|files| {
        let entry = |inside: PathBuf| {
            let metadata = Metadata::new(&files.entry(&inside)?);
            Ok(DirEntry { path: path.as_ref().join(inside.file_name().unwrap_or_default()), metadata })
        };
        files.list(path.as_ref())?.into_iter().map(entry).collect::<io::Result<Vec<_>>>()
    })?;
    Ok(ReadDir(entries.into_iter()))
}
