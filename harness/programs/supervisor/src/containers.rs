//! Gives a host the files of an image, and shows other files at any of its paths.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

/// The name server of each host with an image, as in Docker.
pub const NAME_SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 11), 53);

/// Linux has the same limit for one path.
const MAX_LINKS: usize = 40;

/// The files of a host, where they differ from the real machine's.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Container {
    /// Without one, the host has the real files.
    pub root: Option<Root>,
    /// Each one follows those above its target.
    pub mounts: Vec<Mount>,
}

impl Container {
    /// True if the host has all real files, and no others.
    pub fn is_plain(&self) -> bool {
        self.root.is_none() && self.mounts.is_empty()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Root {
    /// The real directory of an unpacked image.
    pub files: PathBuf,
    pub hostname: Option<String>,
    /// It is created if the image lacks it.
    pub working_directory: PathBuf,
    pub account: Account,
    /// True if its programs can write only to its mounts.
    pub is_read_only: bool,
}

/// The entry of `/etc/passwd` for the one user of a host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Account {
    pub name: String,
    pub home: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Mount {
    pub target: PathBuf,
    pub source: Source,
    pub is_read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Source {
    /// A directory on the disk of a host, relative to [`DIRECTORY`](crate::DIRECTORY). It begins as a copy of the target
    /// in the image.
    Disk(PathBuf),
    /// The same, but on no disk, so that no power loss reaches it.
    Shared(PathBuf),
    /// A real directory within [`Setup::overlays`](crate::Setup::overlays), or any real file. No change reaches it.
    Real(PathBuf),
    /// The files of the image at the target, which an earlier mount hides.
    Image,
    /// A directory that is empty after each kill.
    Memory,
    /// A file with this content.
    Text { text: String, mode: u32 },
}

/// The place of an absolute path in a tree that stands for the root.
pub fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

/// The absolute path without links and dots that a path means to a process with this root. It need not exist.
///
/// # Errors
/// If it has a loop of links.
pub fn resolve(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::from("/");
    let mut rest = path.to_owned();
    let mut links = 0;

    while let Some(first) = rest.components().next() {
        let mut after = rest.components().skip(1).collect();
        match first {
            Component::RootDir | Component::Prefix(_) => resolved = PathBuf::from("/"),
            Component::CurDir => {}
            Component::ParentDir => _ = resolved.pop(),
            Component::Normal(name) => match fs::read_link(below(root, &resolved).join(name)) {
                Ok(_) if links == MAX_LINKS => {
                    return Err(io::Error::other(format!("{} has a loop of symbolic links", path.display())));
                }
                Ok(target) => {
                    links += 1;
                    after = target.join(after);
                }
                Err(_) => resolved.push(name),
            },
        }
        rest = after;
    }
    Ok(resolved)
}

/// The real place of a path in such a tree. No link leads out of it.
///
/// # Errors
/// As for [`resolve`].
pub fn inside(root: &Path, path: impl AsRef<Path>) -> io::Result<PathBuf> {
    Ok(below(root, &resolve(root, path.as_ref())?))
}
