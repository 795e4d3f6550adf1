//! Names a change of a node's file in words, such as `rename data/db.tmp`. Plans use these names for the calls at which faults
//! strike.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The action of a call on a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    Create,
    Write,
    Sync,
    Resize,
    Remove,
    Rename,
}

impl Verb {
    const ALL: [Verb; 6] = [Verb::Create, Verb::Write, Verb::Sync, Verb::Resize, Verb::Remove, Verb::Rename];

    fn from_call(call: &str) -> Verb {
        match call {
            "fsync" | "fdatasync" => Verb::Sync,
            "truncate" | "ftruncate" | "fallocate" => Verb::Resize,
            "unlink" | "unlinkat" | "rmdir" => Verb::Remove,
            "rename" | "renameat" | "renameat2" => Verb::Rename,
            "write" | "writev" | "pwrite64" | "pwritev" | "sendfile" | "io_submit" => Verb::Write,
            _ => Verb::Create,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Verb::Create => "create",
            Verb::Write => "write",
            Verb::Sync => "sync",
            Verb::Resize => "resize",
            Verb::Remove => "remove",
            Verb::Rename => "rename",
        }
    }
}

/// A kind of call for the files of one pattern.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Change {
    pub verb: Verb,
    /// The path below the node's directory, with `*` for each word that has a digit.
    files: String,
}

impl Change {
    pub(crate) fn for_call(call: &str, path: &str) -> Change {
        Change { verb: Verb::from_call(call), files: pattern_of(path) }
    }
}

/// Segments, snapshots and temporary files get a new number each time, but it is the same step that writes them.
fn pattern_of(path: &str) -> String {
    let is_separator = |character: char| !character.is_alphanumeric();

    let mut pattern = String::new();
    for part in path.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        pattern += if word.contains(|character: char| character.is_ascii_digit()) { "*" } else { word };
        pattern += &part[word.len()..];
    }
    pattern
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb.name(), self.files)
    }
}

impl From<Change> for String {
    fn from(change: Change) -> String {
        change.to_string()
    }
}

impl TryFrom<String> for Change {
    type Error = String;

    fn try_from(words: String) -> Result<Change, String> {
        let (name, path) = words.split_once(' ').unwrap_or_default();
        let Some(verb) = Verb::ALL.into_iter().find(|verb| verb.name() == name) else {
            let verbs = Verb::ALL.map(Verb::name).join(", ");
            return Err(format!("found {words:?}, expected one of {verbs}, and then a file"));
        };
        Ok(Change { verb, files: pattern_of(path) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_differ_in_their_numbers_share_a_name() {
        let change = Change::for_call("renameat", "wal/000a1-0f.wal.tmp");
        assert_eq!(change.to_string(), "rename wal/*-*.wal.tmp");

        for words in ["rename wal/*-*.wal.tmp", "rename wal/7-8.wal.tmp"] {
            assert_eq!(Change::try_from(words.to_owned()).as_ref(), Ok(&change));
        }
        assert_ne!(Change::for_call("renameat", "wal/1-2.wal"), change);
    }

    #[test]
    fn an_unknown_verb_is_refused_with_the_known_ones() {
        let error = Change::try_from("fsync db".to_owned()).unwrap_err();
        assert!(error.contains("create, write, sync"), "{error}");
    }
}
