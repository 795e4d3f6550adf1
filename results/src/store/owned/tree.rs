//! Hashes of files and of whole folders. Links are never followed.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::Path;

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
    let mut entries = Entries::new();
    folder.symlink_metadata().ok()?.is_dir().then(|| collect(folder, "", &mut entries))??;
    entries.retain(|(name, _)| name != LIST);
    Some(entries)
}

fn collect(folder: &Path, prefix: &str, entries: &mut Entries) -> Option<()> {
    for entry in fs::read_dir(folder).ok()? {
        let entry = entry.ok()?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type().ok()?.is_dir() {
            let before = entries.len();
            collect(&entry.path(), &format!("{name}/"), entries)?;
            // An empty folder counts like a file.
            entries.extend((entries.len() == before).then_some((name, 0)));
        } else {
            entries.insert((name, hash_of(&entry.path())?));
        }
    }
    Some(())
}
