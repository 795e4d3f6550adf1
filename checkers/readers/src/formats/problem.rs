//! A syntax error, before its line and column are known.

use std::fmt;

/// A description of what was found and expected, and its byte offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub at: usize,
    pub sentence: String,
}

impl Problem {
    pub fn new(at: usize, sentence: impl fmt::Display) -> Problem {
        Problem { at, sentence: sentence.to_string() }
    }

    /// Shifts the problem by the offset of the text that contains it.
    pub fn shifted(self, offset: usize) -> Problem {
        Problem { at: self.at + offset, ..self }
    }
}
