//! Puts the uses of files into the words of a story.

use shakedown_engine::failure::capture::excerpt_of_file;
use shakedown_results::record::traffic::{FileChange, READ_FILE};
use shakedown_results::{plural, visible};
use shakedown_supervisor::{FileNote, FileUse};

use crate::secrets::Secrets;

/// The number of uses that a run keeps.
pub(crate) const MAX_FILES: usize = 50_000;

/// Describes the uses, each with its node and its time.
pub(crate) fn describe_all(mut uses: Vec<(String, u64, FileNote)>, secrets: &Secrets) -> Vec<FileChange> {
    secrets.mask_bytes(uses.iter_mut().filter_map(|(.., note)| match &mut note.what {
        FileUse::Read { start, .. } | FileUse::Wrote { start, .. } => Some(&mut start[..]),
        _ => None,
    }));
    uses.into_iter().map(|(node, at, note)| describe(&node, at, note, secrets)).collect()
}

fn describe(node: &str, at: u64, FileNote { position, file, what }: FileNote, secrets: &Secrets) -> FileChange {
    let data = |length, place, start: &[u8]| {
        format!("{} {place} {file}{}", plural(length, "byte"), excerpt_of_file(&file, start))
    };
    let (action, object, bytes) = match what {
        FileUse::Read { length, start } => (READ_FILE, data(length, "of", &start), start),
        FileUse::Wrote { length, start } => ("wrote", data(length, "to", &start), start),
        FileUse::Renamed { to } => ("renamed", format!("{file} to {to}"), Vec::new()),
        FileUse::Resized { length } => {
            ("resized", format!("{file} to {}", plural(length as usize, "byte")), Vec::new())
        }
        FileUse::Removed => ("removed", file, Vec::new()),
        FileUse::Emptied => ("opened", format!("{file}, and emptied it"), Vec::new()),
        FileUse::Missed => ("opened", format!("{file}, which did not exist"), Vec::new()),
    };

    let words = visible(&secrets.mask(&format!("{action} {object}")));
    FileChange { node: node.to_owned(), at, action, words, bytes, is_loss: false, order: position }
}
