//! Unpacks the layers of an image, and applies them to one tree of files. See "Image Layer Filesystem Changeset" in the specification of OCI.
//!
//! A layer may link anywhere, and then write through that link. So the parent of each entry is resolved within the tree,
//! and the entry itself is never followed.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use shakedown_readers::decompressed;
use shakedown_supervisor::containers::inside;
use tar::EntryType;

use super::{at, written_out};

/// The limits of all layers of one image together, without their compression.
pub(crate) const MAX_BYTES: u64 = 20 << 30;
const MAX_ENTRIES: u64 = 2_000_000;

const WHITEOUT: &str = ".wh.";
const OPAQUE: &str = ".wh..wh..opq";
const BUFFER: usize = 256 << 10;
/// The files in the folder of a layer, beside the content of each regular file under the number of its entry.
const ENTRIES: &str = "entries.json";
const SIZE: &str = "size.json";

pub(crate) fn too_large() -> io::Error {
    io::Error::other(format!("an image may have at most {} GiB and {MAX_ENTRIES} files", MAX_BYTES >> 30))
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Size {
    bytes: u64,
    entries: u64,
}

impl Size {
    /// The sum, unless that is too large for an image.
    pub(crate) fn with(self, other: Size) -> io::Result<Size> {
        let sum = Size { bytes: self.bytes.saturating_add(other.bytes), entries: self.entries + other.entries };
        if sum.bytes > MAX_BYTES || sum.entries > MAX_ENTRIES { Err(too_large()) } else { Ok(sum) }
    }
}

/// A layer in the cache.
pub(crate) struct Layer {
    folder: PathBuf,
    entries: Vec<(OsString, Kind)>,
    pub size: Size,
}

#[derive(Serialize, Deserialize)]
enum Kind {
    Directory {
        mode: u32,
    },
    File,
    Symlink(OsString),
    Link(OsString),
    /// A container gets the devices of the simulation.
    Other,
}

impl Layer {
    /// `digest` is that of the layer without its compression, and `before` the size of the layers below it.
    pub(crate) fn unpack(layer: impl Read + Send, digest: &str, folder: &Path, before: Size) -> io::Result<()> {
        let hashing = Hashing { source: decompressed(layer)?.take(MAX_BYTES), hash: hmac_sha256::Hash::new() };
        let mut archive = tar::Archive::new(BufReader::with_capacity(BUFFER, hashing));

        let mut entries = Vec::new();
        let mut size = Size::default();
        for entry in archive.entries()? {
            let mut entry = entry?;
            size = size.with(Size { bytes: entry.size(), entries: 1 })?;
            before.with(size)?;

            let name = entry.path()?.into_owned();
            let kind = store(&mut entry, &folder.join(entries.len().to_string())).map_err(at(&name))?;
            entries.push((name.into_os_string(), kind));
        }

        let mut hashing = archive.into_inner().into_inner();
        io::copy(&mut hashing, &mut io::sink())?;
        if written_out(hashing.hash.finalize()) != digest {
            return Err(io::Error::other("the layer is damaged: it does not have the digest that its image lists"));
        }

        fs::write(folder.join(ENTRIES), serde_json::to_vec(&entries)?)?;
        fs::write(folder.join(SIZE), serde_json::to_vec(&size)?)
    }

    pub(crate) fn open(folder: PathBuf) -> io::Result<Layer> {
        let entries = serde_json::from_slice(&fs::read(folder.join(ENTRIES))?)?;
        Ok(Layer { entries, size: serde_json::from_slice(&fs::read(folder.join(SIZE))?)?, folder })
    }

    /// The bytes of the layer in this folder.
    pub(crate) fn size(folder: &Path) -> Option<u64> {
        Some(serde_json::from_slice::<Size>(&fs::read(folder.join(SIZE)).ok()?).ok()?.bytes)
    }
}

/// Writes the content of a regular file. The one user of a container stands for root, so it gets all rights that root would
/// have.
fn store(entry: &mut tar::Entry<'_, impl Read>, content: &Path) -> io::Result<Kind> {
    let mode = entry.header().mode()? & 0o1777;
    let target = entry.link_name()?.unwrap_or_default().into_owned().into_os_string();

    Ok(match entry.header().entry_type() {
        EntryType::Directory => Kind::Directory { mode: mode | 0o700 },
        EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
            let mut file = File::create_new(content)?;
            io::copy(entry, &mut file)?;

            // Python compares this time with the one in its compiled files.
            let modified = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(entry.header().mtime()?));
            file.set_modified(modified.unwrap_or(SystemTime::UNIX_EPOCH))?;
            set_mode(content, mode | if mode & 0o111 == 0 { 0o600 } else { 0o700 })?;
            Kind::File
        }
        EntryType::Symlink => Kind::Symlink(target),
        EntryType::Link => Kind::Link(target),
        _ => Kind::Other,
    })
}

pub(crate) struct Tree {
    root: PathBuf,
    /// The entries of the present layer, with their ancestors. Its whiteouts hide only those of earlier layers.
    fresh: BTreeSet<PathBuf>,
}

impl Tree {
    pub(crate) fn create(root: PathBuf) -> io::Result<Tree> {
        fs::create_dir(&root)?;
        Ok(Tree { root, fresh: BTreeSet::new() })
    }

    pub(crate) fn apply(&mut self, layer: &Layer) -> io::Result<()> {
        self.fresh.clear();
        for (number, (name, kind)) in layer.entries.iter().enumerate() {
            let name = Path::new(name);
            self.add(name, kind, &layer.folder.join(number.to_string())).map_err(at(name))?;
        }
        Ok(())
    }

    fn add(&mut self, name: &Path, kind: &Kind, content: &Path) -> io::Result<()> {
        let Some(place) = self.place_of(name)? else { return Ok(()) };
        let parent = place.parent().expect("an entry is below the root");
        let own_name = place.file_name().unwrap_or_default().to_string_lossy();

        if own_name == OPAQUE {
            return self.hide_below(parent);
        }
        if let Some(hidden) = own_name.strip_prefix(WHITEOUT) {
            return if matches!(hidden, "" | "." | "..") { Ok(()) } else { self.hide(&parent.join(hidden)) };
        }

        fs::create_dir_all(parent)?;
        self.write(&place, kind, content)?;
        for path in place.ancestors() {
            if !self.fresh.insert(path.to_owned()) {
                break;
            }
        }
        Ok(())
    }

    /// `None` for the root, and for a name that ends in `..`.
    fn place_of(&self, name: &Path) -> io::Result<Option<PathBuf>> {
        match name.parent().zip(name.file_name()) {
            Some((parent, own)) => Ok(Some(inside(&self.root, parent)?.join(own))),
            None => Ok(None),
        }
    }

    fn write(&self, place: &Path, kind: &Kind, content: &Path) -> io::Result<()> {
        if !(matches!(kind, Kind::Directory { .. }) && is_directory(place)) {
            remove(place)?;
        }

        match kind {
            Kind::Directory { mode } => {
                fs::create_dir_all(place)?;
                set_mode(place, *mode)
            }
            Kind::File => fs::hard_link(content, place),
            Kind::Symlink(target) => symlink(Path::new(target), place),
            Kind::Link(target) => {
                fs::hard_link(self.place_of(Path::new(target))?.ok_or(io::ErrorKind::InvalidData)?, place)
            }
            Kind::Other => Ok(()),
        }
    }

    /// Removes what earlier layers have at a place.
    fn hide(&self, place: &Path) -> io::Result<()> {
        if self.fresh.contains(place) { self.hide_below(place) } else { remove(place) }
    }

    fn hide_below(&self, place: &Path) -> io::Result<()> {
        if !is_directory(place) {
            return Ok(());
        }
        fs::read_dir(place)?.try_for_each(|entry| self.hide(&entry?.path()))
    }
}

fn is_directory(place: &Path) -> bool {
    place.symlink_metadata().is_ok_and(|status| status.is_dir())
}

pub(crate) fn remove(place: &Path) -> io::Result<()> {
    match place.symlink_metadata() {
        Ok(status) if status.is_dir() => fs::remove_dir_all(place),
        Ok(_) => fs::remove_file(place),
        Err(_) => Ok(()),
    }
}

cfg_select! {
    unix => {
        use std::os::unix::fs::{PermissionsExt, symlink};

        fn set_mode(place: &Path, mode: u32) -> io::Result<()> {
            fs::set_permissions(place, fs::Permissions::from_mode(mode))
        }
    }
    _ => {
        fn symlink(_: &Path, _: &Path) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }

        fn set_mode(_: &Path, _: u32) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }
    }
}

struct Hashing<R> {
    source: R,
    hash: hmac_sha256::Hash,
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.hash.update(&buffer[..length]);
        Ok(length)
    }
}
