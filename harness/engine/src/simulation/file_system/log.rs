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

/// The part of a file that a power loss has changed, if any.
pub(super) fn lost_part(path: &Path, before: &[u8], after: &[u8]) -> Option<LoggedChange> {
    let differs = |at: &usize| before.get(*at) != after.get(*at);
    let first = (0..before.len()).find(differs)?;
    let last = (0..before.len()).rfind(differs)?;

    // The zeros of a lost number equal those of a hole.
    let part = first - first % 8..before.len().min((last + 1).next_multiple_of(8));
    Some(LoggedChange::new(Action::Write, shown(path), &before[part], true))
}
