//! Hashes of files and of whole folders. Links are never followed.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{MAIN_SEPARATOR, Path};

use walkdir::WalkDir;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64_with_seed};

use super::list::{self, Entries, LIST};

/// Returns the hash of a readable file or of a link.
pub(super) fn hash_of(path: &Path) -> Option<u64> {
    let found = path.symlink_metadata().ok()?;
    if found.is_symlink() {
        return Some(hash_of_link(&fs::read_link(path).ok()?));
    }
    // Opening a pipe would block.
    let file = found.is_file().then(|| File::open(path).ok())??;
    let (mut file, mut hasher) = (BufReader::with_capacity(64 << 10, file), Xxh3Default::new());
    loop {
        let piece = file.fill_buf().ok()?;
        if piece.is_empty() {
            return Some(hasher.digest());
        }
        hasher.update(piece);
        let length = piece.len();
        file.consume(length);
    }
}

/// The seed keeps a link apart from a file that holds its target.
pub(super) fn hash_of_link(to: &Path) -> u64 {
    xxh3_64_with_seed(to.as_os_str().as_encoded_bytes(), 1)
}

/// Lists all files of a folder that this process has just created.
pub(crate) fn adopt(folder: &Path) -> io::Result<()> {
    let entries = contents(folder).ok_or_else(|| io::Error::other("its files cannot be read back"))?;
    fs::write(folder.join(LIST), list::text(&entries))
}

/// True if a folder has nothing but unchanged files of Shakedown.
pub(crate) fn is_untouched(folder: &Path) -> bool {
    list::read(folder).is_some_and(|listed| contents(folder).is_some_and(|found| found.is_subset(&listed)))
}

/// True if two folders have the same files.
pub(crate) fn is_copy(one: &Path, other: &Path) -> bool {
    let of = |folder: &Path| contents(&folder.canonicalize().ok()?);
    of(one).is_some_and(|files| Some(files) == of(other))
}

/// Returns everything below a folder except its list, or `None` if something can't be read.
fn contents(folder: &Path) -> Option<Entries> {
    if !folder.symlink_metadata().ok()?.is_dir() {
        return None;
    }

    let mut entries = Entries::new();
    for entry in WalkDir::new(folder).min_depth(1) {
        let entry = entry.ok()?;
        let name = entry.relative_path().to_string_lossy().replace(MAIN_SEPARATOR, "/");
        if !entry.file_type().is_dir() {
            entries.insert((name, hash_of(entry.path())?));
        } else if fs::read_dir(entry.path()).ok()?.next().is_none() {
            // An empty folder counts like a file.
            entries.insert((name, 0));
        }
    }
    entries.retain(|(name, _)| name != LIST);
    Some(entries)
}
