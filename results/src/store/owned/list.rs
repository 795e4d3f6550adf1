//! The list of the files that Shakedown wrote into a folder: a header, then a hash and a name in each line.
//!
//! A name has two hashes while its file is being replaced. A damaged line only makes a file look like somebody else's.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::path::Path;

use super::{Origin, refusal};

/// The file name of the list.
pub const LIST: &str = ".shakedown-files";
const HEADER: &str = "shakedown/files/1\n";

/// Names with their hashes.
pub(super) type Entries = BTreeSet<(String, u64)>;

/// A list that is locked against other threads and processes.
#[derive(Debug)]
pub(super) struct List {
    file: File,
    entries: Entries,
}

impl List {
    pub(crate) fn lock(folder: &Path) -> io::Result<List> {
        let path = folder.join(LIST);
        if path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
            return Err(refusal(Origin::Unknown));
        }
        let mut file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        file.lock()?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(List { file, entries: parse(&bytes).ok_or_else(|| refusal(Origin::Unknown))? })
    }

    pub(crate) fn has(&self, name: &str, hash: u64) -> bool {
        self.entries.contains(&(name.to_owned(), hash))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|(name, _)| name.as_str())
    }

    /// Replaces the hashes of a name, and saves the list.
    pub(crate) fn set(&mut self, name: &str, hashes: impl IntoIterator<Item = u64>) -> io::Result<()> {
        self.entries.retain(|(listed, _)| listed != name);
        self.entries.extend(hashes.into_iter().map(|hash| (name.to_owned(), hash)));
        // The file holds the lock, so it is overwritten in place. Truncating it first would let a kill empty it.
        let text = text(&self.entries);
        self.file.rewind()?;
        self.file.write_all(text.as_bytes())?;
        self.file.set_len(text.len() as u64)
    }
}

/// Reads the list of a folder without locking or creating it.
pub(super) fn read(folder: &Path) -> Option<Entries> {
    parse(&fs::read(folder.join(LIST)).ok()?)
}

pub(super) fn text(entries: &Entries) -> String {
    let line = |(name, hash): &(String, u64)| format!("{hash:016x} {}\n", serde_json::Value::from(name.as_str()));
    HEADER.to_owned() + &entries.iter().map(line).collect::<String>()
}

/// Returns `None` if the file is not a list.
fn parse(bytes: &[u8]) -> Option<Entries> {
    let text = String::from_utf8_lossy(bytes);
    let lines = if text.is_empty() { "" } else { text.strip_prefix(HEADER)? };
    let entry = |line: &str| {
        let (hash, name) = line.split_once(' ')?;
        Some((serde_json::from_slice(name.as_bytes()).ok()?, u64::from_str_radix(hash, 16).ok()?))
    };
    Some(lines.lines().filter_map(entry).collect())
}
