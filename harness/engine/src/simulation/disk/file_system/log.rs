//! Records the changes of files in words, for the explanation of a failure.

use std::path::{Path, PathBuf};

use super::{FileSystem, Inode, shown};

/// The number of bytes that are kept of one change.
const KEPT_BYTES: usize = 1_024;

#[derive(Clone, Debug)]
pub struct LoggedChange {
    pub action: Action,
    /// The file, or both names of a renamed one.
    pub subject: String,
    pub length: usize,
    /// The beginning of the data.
    pub bytes: Vec<u8>,
    /// True if a power loss has undone the action.
    pub is_loss: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Create,
    Write,
    Resize,
    Rename,
    Remove,
}

impl LoggedChange {
    fn new(action: Action, subject: String, bytes: &[u8], is_loss: bool) -> LoggedChange {
        LoggedChange {
            action,
            subject,
            length: bytes.len(),
            bytes: bytes[..bytes.len().min(KEPT_BYTES)].to_vec(),
            is_loss,
        }
    }
}

impl FileSystem {
    /// Returns the changes since the last call. The first call starts their recording.
    pub(crate) fn take_log(&mut self) -> Vec<LoggedChange> {
        self.log.replace(Vec::new()).unwrap_or_default()
    }

    pub(crate) fn logged(&self) -> usize {
        self.log.as_ref().map_or(0, Vec::len)
    }

    /// The name for the log. An open file may have been renamed.
    pub(crate) fn present_name(&self, inode: &Inode, opened_at: &Path) -> PathBuf {
        let mut names = self.log.iter().flat_map(|_| &self.files);
        names.find(|(_, other)| other.is(inode)).map_or(opened_at, |(name, _)| name).to_owned()
    }

    pub(crate) fn log_content(&mut self, action: Action, inode: &Inode, opened_at: &Path, bytes: &[u8]) {
        if self.log.is_some() {
            let change = LoggedChange::new(action, shown(&self.present_name(inode, opened_at)), bytes, false);
            self.log.get_or_insert_default().push(change);
        }
    }

    pub(super) fn log_names(&mut self, mut names: &[(PathBuf, Option<Inode>)], is_loss: bool) {
        let Some(log) = &mut self.log else { return };

        loop {
            let (change, rest) = match names {
                [(from, None), (to, Some(inode)), rest @ ..] => {
                    let subject = format!("{} to {}", shown(from), shown(to));
                    (LoggedChange::new(Action::Rename, subject, &inode.content().bytes, is_loss), rest)
                }
                [(path, inode), rest @ ..] => {
                    let action = if inode.is_some() { Action::Create } else { Action::Remove };
                    (LoggedChange::new(action, shown(path), &[], is_loss), rest)
                }
                [] => return,
            };
            log.push(change);
            names = rest;
        }
    }
}

/// The parts of a file that a power loss has changed. Binary data is compared eight bytes at a time, because the zeros of
/// a lost number equal those of a hole.
pub(super) fn lost_parts(path: &Path, before: &[u8], after: &[u8]) -> Vec<LoggedChange> {
    let width = if before.contains(&0) { 8 } else { 1 };
    let mut survivors = after.chunks(width);
    let words: Vec<(&[u8], bool)> = before
        .chunks(width)
        .map(|word| (word, survivors.next().is_some_and(|other| other.starts_with(word))))
        .collect();

    let lost = words.split(|(_, has_survived)| *has_survived).filter(|part| !part.is_empty());
    let bytes = lost.map(|part| part.iter().flat_map(|(word, _)| *word).copied().collect::<Vec<u8>>());
    bytes.map(|bytes| LoggedChange::new(Action::Write, shown(path), &bytes, true)).collect()
}
