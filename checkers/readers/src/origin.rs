//! The source of a history, and the limits on reading it.

use std::fmt;
use std::io;
use std::sync::OnceLock;
use std::time::Instant;

use shakedown_history::{Limit, Place, ReadError};

use super::renaming::{NO_RENAMING, Renaming};

/// Limits for reading a history. By default, all processors are used, without limits on memory and time.
#[derive(Clone, Debug)]
pub struct ReadOptions {
    /// The number of threads. 1 uses only the calling thread, which is sufficient for texts under 256 KiB.
    pub threads: usize,
    /// The maximum memory for the history in bytes, estimated from its columns and values. Reading also needs a few MiB
    /// per thread, and space for the longest event.
    pub max_bytes: Option<u64>,
    /// The deadline, checked after each piece of the text.
    pub deadline: Option<Instant>,
    /// Ignores an incomplete last line, as in a file that is still being written or whose writer was killed.
    pub whole_lines: bool,
}

impl Default for ReadOptions {
    fn default() -> ReadOptions {
        ReadOptions { threads: cores(), max_bytes: None, deadline: None, whole_lines: false }
    }
}

/// The origin and the limits of a text that must be read as a whole before conversion to events.
#[derive(Clone, Copy)]
pub(super) struct Whole<'a> {
    pub origin: Origin<'a>,
    pub options: &'a ReadOptions,
}

impl Whole<'_> {
    /// An error at a byte offset of the text.
    pub fn malformed(&self, text: &[u8], at: usize, problem: impl fmt::Display) -> ReadError {
        let before = &text[..at.min(text.len())];
        let column = before.iter().rev().take_while(|byte| **byte != b'\n').count() + 1;
        let line = memchr::memchr_iter(b'\n', before).count() + 1;
        self.origin.malformed(Place { line, column }, problem)
    }

    /// Checks that the memory limit allows this many bytes.
    pub fn fits(&self, bytes: usize) -> Result<(), ReadError> {
        let allowed = self.options.max_bytes.filter(|&allowed| bytes as u64 > allowed);
        let over = allowed.map(|allowed| Limit::Memory { allowed });
        match over {
            None => Ok(()),
            Some(what) => Err(self.origin.over_budget(what, 0, bytes as u64, Place { line: 1, column: 1 })),
        }
    }
}

/// Events in JSON Lines, converted from a text that was read as a whole.
pub(super) struct Converted {
    pub lines: Vec<u8>,
    /// One of the first times as the source writes it.
    pub time: Option<Box<str>>,
}

/// The source of a text, for error messages, and the new names for its columns, fields and functions.
#[derive(Clone, Copy)]
pub(super) struct Origin<'a> {
    pub(super) file: &'a str,
    pub(super) renaming: &'a Renaming,
}

impl<'a> Origin<'a> {
    pub(super) fn new(file: &'a str) -> Self {
        Origin { file, renaming: &NO_RENAMING }
    }

    pub(super) fn malformed(self, place: Place, problem: impl fmt::Display) -> ReadError {
        ReadError::Malformed { file: self.file.to_owned(), place, problem: problem.to_string() }
    }

    pub(super) fn broken_off(self, place: Place, bytes: u64, source: io::Error) -> ReadError {
        match bytes {
            0 => self.io(source),
            _ => ReadError::BrokenOff { file: self.file.to_owned(), place, bytes, source },
        }
    }

    pub(super) fn over_budget(self, what: Limit, events: u64, bytes: u64, place: Place) -> ReadError {
        ReadError::OverBudget { file: self.file.to_owned(), what, events, bytes, place }
    }

    pub(super) fn io(self, source: io::Error) -> ReadError {
        ReadError::Io { file: self.file.to_owned(), source }
    }
}

fn cores() -> usize {
    // The system reads several files to count its cores, which takes longer than reading a small history.
    static CORES: OnceLock<usize> = OnceLock::new();
    *CORES.get_or_init(|| std::thread::available_parallelism().map_or(1, usize::from))
}
