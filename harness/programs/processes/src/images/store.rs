//! The cache of images. The files of an image are hard links to those of its layers, so images share them.
//!
//! ```text
//!   layers/DIGEST/    see `layers`
//!   DIGEST/           config.json and root/ of an image
//!   ids/ID            the digest of the image that has this id in an engine
//! ```

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::layers::{self, Layer};
use super::{Configuration, at};

/// The size of all layers, beyond which the images go that were not used for the longest time.
const MAX_BYTES: u64 = 20 << 30;
pub(crate) const CONFIGURATION: &str = "config.json";

pub(crate) struct Store {
    pub folder: PathBuf,
    pub max_bytes: u64,
}

/// An image that the cache has, in the order of their uses.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cached {
    used: SystemTime,
    folder: PathBuf,
    layers: Vec<PathBuf>,
}

impl Store {
    pub(crate) fn open(folder: PathBuf) -> io::Result<Store> {
        let mut builder = fs::DirBuilder::new();
        // Images may have secrets.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&folder).map_err(at(&folder))?;

        Ok(Store { folder, max_bytes: MAX_BYTES })
    }

    /// Keeps other campaigns from changing the cache while the result exists.
    pub(crate) fn lock(&self) -> io::Result<File> {
        let lock = File::create(self.folder.join("lock"))?;
        lock.lock()?;
        Ok(lock)
    }

    pub(crate) fn image(&self, digest: &str) -> io::Result<PathBuf> {
        Ok(self.folder.join(digits_of(digest)?))
    }

    pub(crate) fn layer(&self, digest: &str) -> io::Result<PathBuf> {
        Ok(self.folder.join("layers").join(digits_of(digest)?))
    }

    /// An engine may give the same image a new id at each build.
    pub(crate) fn id(&self, id: &str) -> io::Result<PathBuf> {
        Ok(self.folder.join("ids").join(digits_of(id)?))
    }

    /// Calls `fill` with an empty folder, unless `folder` exists. It appears only once it is complete.
    pub(crate) fn fill(&self, folder: &Path, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        if folder.exists() {
            return Ok(());
        }

        let partial = folder.with_file_name("partial");
        _ = fs::remove_dir_all(&partial);
        fs::create_dir_all(&partial)?;

        let filled = fill(&partial).and_then(|()| fs::rename(&partial, folder));
        filled.inspect_err(|_| _ = fs::remove_dir_all(&partial))
    }

    /// Marks an image as used. It stays while the result exists.
    pub(crate) fn hold(&self, folder: &Path) -> io::Result<File> {
        let file = File::open(folder.join(CONFIGURATION))?;
        file.lock_shared()?;
        file.set_modified(SystemTime::now())?;
        Ok(file)
    }

    /// Removes images until the cache is within its bound, and then all that no image needs.
    pub(crate) fn trim(&self) -> io::Result<()> {
        let mut images = BTreeSet::from_iter(entries(&self.folder).filter_map(|folder| self.cached(folder)));

        let mut kept = Vec::new();
        while let Some(oldest) = images.pop_first() {
            let layers =
                BTreeSet::from_iter(images.iter().chain(&kept).chain([&oldest]).flat_map(|image| &image.layers));
            let bytes: u64 = layers.into_iter().filter_map(|layer| Layer::size(layer)).sum();
            // Earlier releases kept no layers, so the size of their images is unknown.
            let is_surplus = bytes > self.max_bytes || oldest.layers.iter().any(|layer| !layer.exists());

            if is_surplus && File::open(oldest.folder.join(CONFIGURATION))?.try_lock().is_ok() {
                self.discard(&oldest.folder)?;
            } else {
                kept.push(oldest);
            }
        }

        let needed = BTreeSet::from_iter(kept.iter().flat_map(|image| &image.layers));
        entries(&self.folder.join("layers"))
            .filter(|layer| !needed.contains(layer))
            .try_for_each(|layer| self.discard(&layer))?;

        let is_gone = |id: &PathBuf| {
            !fs::read_to_string(id).and_then(|digest| self.image(&digest)).is_ok_and(|image| image.exists())
        };
        entries(&self.folder.join("ids")).filter(is_gone).try_for_each(fs::remove_file)
    }

    fn cached(&self, folder: PathBuf) -> Option<Cached> {
        let file = folder.join(CONFIGURATION);
        let configuration: Configuration = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
        let layers = configuration.rootfs.diff_ids.iter().filter_map(|digest| self.layer(digest).ok()).collect();
        Some(Cached { used: file.metadata().ok()?.modified().ok()?, folder, layers })
    }

    /// An interrupt must not leave half of a folder under its name.
    fn discard(&self, folder: &Path) -> io::Result<()> {
        let partial = self.folder.join("partial");
        layers::remove(&partial)?;
        fs::rename(folder, &partial)?;
        layers::remove(&partial)
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    Vec::from_iter(all.filter(|path| !path.ends_with("partial"))).into_iter()
}

/// The digits become the name of a folder.
fn digits_of(digest: &str) -> io::Result<&str> {
    let digits = digest.trim_start_matches("sha256:");
    if digits.len() != 64 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(io::Error::other(format!("expected a SHA-256, but got {digest:?}")));
    }
    Ok(digits)
}
