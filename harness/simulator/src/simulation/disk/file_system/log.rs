//! Records the changes of files in words, for the explanation of a failure.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use super::inode::Content;
use super::{FileSystem, Inode, Pages, shown};
use crate::simulation::trace::chronicle::next_order;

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
    pub order: u64,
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
            order: next_order(),
        }
    }

    fn for_file(action: Action, subject: String, content: &Pages, is_loss: bool) -> LoggedChange {
        LoggedChange { length: content.len(), ..LoggedChange::new(action, subject, content.page(0), is_loss) }
    }
}

impl FileSystem {
    /// Returns the changes since the last call. The first call starts their recording.
    pub(crate) fn take_log(&mut self) -> Vec<LoggedChange> {
        self.log.replace(Vec::new()).unwrap_or_default()
    }

    /// The name for the log. An open file may have been renamed.
    pub(crate) fn present_name<'a>(&self, inode: &Inode, opened_at: &'a Path) -> Cow<'a, Path> {
        let mut names = self.log.iter().flat_map(|_| &self.files);
        names.find(|(_, other)| other.is(inode)).map_or(opened_at.into(), |(name, _)| name.clone().into())
    }

    pub fn log_write(&mut self, path: &Path, bytes: &[u8]) {
        if let Some(log) = &mut self.log {
            log.push(LoggedChange::new(Action::Write, shown(path), bytes, false));
        }
    }

    pub fn log_resize(&mut self, path: &Path, content: &Pages) {
        if let Some(log) = &mut self.log {
            log.push(LoggedChange::for_file(Action::Resize, shown(path), content, false));
        }
    }

    pub(super) fn log_names(&mut self, mut names: &[(PathBuf, Option<Inode>)], is_loss: bool) {
        let Some(log) = &mut self.log else { return };

        loop {
            let (change, rest) = match names {
                [(from, None), (to, Some(inode)), rest @ ..] => {
                    let subject = format!("{} to {}", shown(from), shown(to));
                    (LoggedChange::for_file(Action::Rename, subject, &inode.content().bytes, is_loss), rest)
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

/// The files of whole programs may be huge and binary, so each gets one entry with the beginning of all its lost parts.
pub(super) fn losses(path: &Path, before: &Pages, content: &Content) -> Vec<LoggedChange> {
    let after = &content.bytes;
    let lost = |bytes: &Vec<u8>| LoggedChange::new(Action::Write, shown(path), bytes, true);
    if !content.has_sectors {
        return lost_parts(&before.to_vec(), &after.to_vec()).iter().map(lost).collect();
    }

    let pages = before.differences(after, 0..before.len()).into_iter();
    let parts = pages.flat_map(|at| lost_parts(before.page(at), after.page(at)));
    let bytes: Vec<u8> = parts.flatten().take(KEPT_BYTES).collect();
    if bytes.is_empty() { Vec::new() } else { vec![lost(&bytes)] }
}

/// The parts of a file that a power loss has changed. Binary data is compared eight bytes at a time, because the zeros of
/// a lost number equal those of a hole.
fn lost_parts(before: &[u8], after: &[u8]) -> Vec<Vec<u8>> {
    let width = if before.contains(&0) { 8 } else { 1 };
    let mut survivors = after.chunks(width);
    let words: Vec<(&[u8], bool)> = before
        .chunks(width)
        .map(|word| (word, survivors.next().is_some_and(|other| other.starts_with(word))))
        .collect();

    let lost = words.split(|(_, has_survived)| *has_survived).filter(|part| !part.is_empty());
    lost.map(|part| part.iter().flat_map(|(word, _)| *word).copied().collect()).collect()
}
