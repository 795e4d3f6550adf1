//! An error in a text, before its line and column are known.

use std::fmt;

/// A description of what was found and expected, and its byte offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub at: usize,
    pub sentence: String,
    /// Renamings that may help, each with its old and new names. Only those that do are shown.
    pub advice: Vec<Vec<(String, String)>>,
}

impl Problem {
    pub(crate) fn new(at: usize, sentence: impl fmt::Display) -> Problem {
        Problem { at, sentence: sentence.to_string(), advice: Vec::new() }
    }

    /// Shifts the problem by the offset of the text that contains it.
    pub(crate) fn shifted(self, offset: usize) -> Problem {
        Problem { at: self.at + offset, ..self }
    }

    /// Adds a renaming that may help.
    pub(crate) fn or_rename(mut self, names: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Problem {
        self.advice.push(names.into_iter().map(|(old, new)| (old.to_string(), new.to_string())).collect());
        self
    }
}

impl From<String> for Problem {
    fn from(sentence: String) -> Problem {
        Problem { at: 0, sentence, advice: Vec::new() }
    }
}

/// Names of fields for a message: `` `client`, `begin` ``.
pub(crate) fn quoted<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}
