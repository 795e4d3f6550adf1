//! How far a parser has come in a piece of text.

use memchr::memrchr;
use shakedown_history::Place;

use crate::problem::Problem;

/// The maximum length in bytes of a line, or of an event in formats that are not line-based.
pub(crate) const LONGEST: usize = if cfg!(test) { 1 << 20 } else { 32 << 20 };

/// The most memory that parsing takes for each byte of one record, as for a list of digits.
pub(crate) const EXPANSION: usize = 40;

/// The progress in a piece.
pub(crate) struct Progress<S> {
    /// The number of bytes parsed, at least up to the end of the last complete event.
    pub consumed: usize,
    /// The state after those bytes.
    pub state: S,
    /// The reason for stopping before the end of the text.
    pub stopped: Option<Stop>,
}

/// An error in a piece, which may be due to missing text.
#[derive(Debug)]
pub(crate) struct Stop {
    pub problem: Problem,
    /// The number of bytes examined. If that is the whole text, more text may resolve the error.
    pub seen: usize,
}

/// The number of bytes that a notation may examine beyond the reported ones.
const LOOKAHEAD: usize = 16;

impl Stop {
    /// True if text that follows cannot resolve the error.
    pub(crate) fn is_final(&self, length: usize) -> bool {
        self.seen + LOOKAHEAD < length
    }
}

/// The place of a byte in a text that follows this many line ends, and this many bytes on the last line.
pub(crate) fn place_after((lines, column): (usize, usize), text: &[u8], at: usize) -> Place {
    let before = &text[..at.min(text.len())];
    match memrchr(b'\n', before) {
        None => Place { line: lines + 1, column: column + at + 1 },
        Some(newline) => Place { line: lines + 1 + bytecount::count(before, b'\n'), column: at - newline },
    }
}
