//! The files below [`DIRECTORY`](crate::DIRECTORY), as the supervisor describes them. They are the page cache, and the
//! simulation decides what is durable.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The number of an inode. A run uses none twice.
pub type FileId = u64;

/// A name of a file of any type, such as a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    /// An absolute path without symbolic links in its parent.
    #[serde(with = "any_path")]
    pub path: PathBuf,
    /// The file to which it leads.
    pub file: FileId,
    /// The type and the permissions, as in `st_mode`.
    pub mode: u32,
    /// The target of a symbolic link.
    pub target: Option<OsString>,
}

/// Bytes at an offset.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Extent {
    pub at: usize,
    #[serde(with = "bytes")]
    pub bytes: Vec<u8>,
}

/// The content of a regular file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Data {
    /// The length of the whole file.
    pub length: usize,
    /// All other bytes are zeros.
    pub extents: Vec<Extent>,
    /// True if a program has mapped the file for writing, so that it changes without a call.
    pub is_mapped: bool,
}

/// An entry of a tree of files. Directories come before their entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Listed {
    pub name: Name,
    pub data: Option<Data>,
}

/// The differences between the files that a host sees and the real ones, as the upper layer of an overlay has them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Layer {
    /// The paths are those that the host sees.
    pub(crate) entries: Vec<Listed>,
    /// The directories that hide the entries of the real ones.
    pub(crate) opaque: BTreeSet<FileId>,
}

/// A descriptor of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Opener {
    pub(crate) process: i32,
    pub(crate) descriptor: i32,
}

/// A call that is about to change or sync a file.
#[derive(Clone, Debug)]
pub struct Intent {
    /// The name of the call.
    pub call: &'static str,
    /// The descriptor and the name of the file, if the call takes a descriptor.
    pub file: Option<(i32, String)>,
}

/// Makes a call wait.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Delay {
    /// The turn of its host ends.
    Turn,
    /// Only its thread waits, for this time.
    Thread(std::time::Duration),
}

/// The effect of a call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FileChange {
    /// Names were replaced by others, all at once.
    Names { before: Vec<Name>, after: Vec<Name> },
    /// Bytes were written.
    Write { file: FileId, opener: Opener, extent: Extent },
    /// A file was cut or extended.
    Resize { file: FileId, length: usize },
    /// A range may have changed in another way, such as through a mapping. `data` has the extents of that range.
    Reread { file: FileId, range: Range<usize>, data: Data },
}

/// A call that asks for durability.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SyncCall {
    /// It may be outside [`DIRECTORY`](crate::DIRECTORY).
    #[serde(with = "any_path")]
    pub path: PathBuf,
    pub file: FileId,
    pub opener: Opener,
    pub scope: Scope,
    /// True if nothing has changed since the last sync began.
    pub is_clean: bool,
}

/// The part of a disk that a sync covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// The pages of the file that overlap this range.
    Data(Range<usize>),
    /// The names in the directory.
    Names,
    /// All files and names.
    Disk,
}

impl Scope {
    /// The range that covers any file.
    pub const WHOLE: Range<usize> = 0..isize::MAX as usize;
}

/// The course of a sync.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct SyncReply {
    /// The number of turns for which the thread waits.
    pub turns: u64,
    /// True if the call then fails with `EIO`.
    pub fails: bool,
}

/// Creates the first of `name`, `name-2` and so on that does not exist.
pub fn create_numbered(parent: &Path, name: &str) -> io::Result<PathBuf> {
    fs::create_dir_all(parent)?;

    let name = name.replace('/', "-");
    let mut folder = parent.join(&name);
    for number in 2.. {
        match fs::create_dir(&folder) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => folder = parent.join(format!("{name}-{number}")),
            created => return created.map(|()| folder),
        }
    }
    unreachable!("some number is free")
}

/// Copies a vector at once. serde would visit each byte.
pub(crate) mod bytes {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(bytes)
    }

    pub(crate) fn deserialize<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        <&[u8]>::deserialize(deserializer).map(Vec::from)
    }
}

/// Also accepts a path that is not UTF-8.
mod any_path {
    use std::ffi::OsString;
    use std::path::{Path, PathBuf};

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
        path.as_os_str().serialize(serializer)
    }

    pub(crate) fn deserialize<'a, D: Deserializer<'a>>(deserializer: D) -> Result<PathBuf, D::Error> {
        OsString::deserialize(deserializer).map(PathBuf::from)
    }
}
