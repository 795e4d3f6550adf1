//! The files that a simulation offers to code that calls the operating system.

use std::ffi::OsString;
use std::fmt;
use std::io::{self, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The files of the machine whose code runs. Every function returns `None` if the operating system should answer.
pub trait Files: fmt::Debug + Sync {
    /// Opens a file or directory.
    fn open(&self, path: &Path, access: Access) -> Option<io::Result<Box<dyn File>>>;
    /// Describes a file or directory.
    fn metadata(&self, path: &Path) -> Option<io::Result<Metadata>>;
    /// Lists a directory, sorted by name.
    fn list(&self, path: &Path) -> Option<io::Result<Vec<(OsString, Metadata)>>>;
    /// Changes names.
    fn change(&self, change: Change<'_>) -> Option<io::Result<()>>;
    /// True if the file at a path was [made a socket](File::make_socket).
    fn is_socket(&self, path: &Path) -> bool {
        _ = path;
        false
    }
    /// The [number](File::number) of the file at a path.
    fn number(&self, path: &Path) -> Option<u64> {
        _ = path;
        None
    }
}

/// An open file or directory.
pub trait File: Send + Sync {
    /// The absolute path at which it was opened.
    fn path(&self) -> PathBuf;
    /// Reads at an offset, or at the current position.
    ///
    /// # Errors
    /// If it is not open for reading.
    fn read(&self, into: &mut [u8], at: Option<u64>) -> io::Result<usize>;
    /// Writes at an offset, or at the current position.
    ///
    /// # Errors
    /// If it is not open for writing, or the disk is full.
    fn write(&self, bytes: &[u8], at: Option<u64>) -> io::Result<usize>;
    /// Moves the current position.
    ///
    /// # Errors
    /// If the new position is negative.
    fn seek(&self, to: SeekFrom) -> io::Result<u64>;
    /// Truncates or extends it.
    ///
    /// # Errors
    /// If it is not open for writing, or the disk is full.
    fn set_length(&self, length: u64) -> io::Result<()>;
    /// Makes its content durable, or the names of a directory.
    ///
    /// # Errors
    /// If the disk fails.
    fn sync(&self) -> io::Result<()>;
    /// Describes it.
    fn metadata(&self) -> Metadata;
    /// Marks it as the name of a Unix socket.
    fn make_socket(&self) {}
    /// The number that identifies the file on its machine under all its names. Without one, its path does.
    fn number(&self) -> Option<u64> {
        None
    }
}

/// The options of an open call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Access {
    pub read: bool,
    pub write: bool,
    pub append: bool,
    pub truncate: bool,
    pub create: bool,
    pub create_new: bool,
}

/// Information about a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metadata {
    /// True for a directory, false for a file.
    pub is_directory: bool,
    /// In bytes.
    pub length: u64,
    /// Since the Unix epoch.
    pub created: Duration,
    /// Since the Unix epoch.
    pub modified: Duration,
}

/// A change of names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change<'a> {
    /// Creates a directory, whose parent must exist.
    CreateDirectory(&'a Path),
    /// Removes an empty directory.
    RemoveDirectory(&'a Path),
    /// Removes a file.
    RemoveFile(&'a Path),
    /// Renames a file or directory, and replaces an existing file.
    Rename(&'a Path, &'a Path),
    /// Gives a file a second name.
    Link(&'a Path, &'a Path),
}
