//! Errors of the history readers, with the place in the source.

use std::fmt;

use thiserror::Error;

/// A position in a file. Line and column start at 1; the column counts bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The line.
    pub line: usize,
    /// The byte within the line.
    pub column: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}

/// The reason why a history could not be read. Displayed as `file:line:column: what was found, and what was expected`.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The file could not be opened, or decompression failed at its start.
    #[error("{file}: {source}")]
    Io {
        /// The file, or `-`.
        file: String,
        /// The error of the operating system or the decompressor.
        source: std::io::Error,
    },
    /// Reading or decompression failed in the middle of the text, for example because the file was truncated while
    /// copying.
    #[error(
        "{file}:{place}: the text cannot be read beyond {bytes} bytes: {source} \
         (is the file truncated or damaged?)"
    )]
    BrokenOff {
        /// The file, or `-`.
        file: String,
        /// The end of the readable text.
        place: Place,
        /// The number of bytes of decompressed text before the failure.
        bytes: u64,
        /// The error of the operating system or the decompressor.
        source: std::io::Error,
    },
    /// The text is not a valid history.
    #[error("{file}:{place}: {problem}")]
    Malformed {
        /// The file, or `-`.
        file: String,
        /// The position of the problem.
        place: Place,
        /// A description of what was found, and what was expected.
        problem: String,
    },
    /// The history exceeds a limit set by the caller: see `ReadOptions`.
    #[error(
        "{file}:{place}: {what} was reached after {events} events in {bytes} bytes of text: \
         {}", what.what_helps()
    )]
    OverBudget {
        /// The file, or `-`.
        file: String,
        /// The exceeded limit.
        what: Limit,
        /// The number of events read so far.
        events: u64,
        /// The number of bytes of decompressed text read so far.
        bytes: u64,
        /// The position at which reading stopped.
        place: Place,
    },
}

/// A limit on reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// A limit on the memory of the history.
    Memory {
        /// The maximum, in bytes.
        allowed: u64,
    },
    /// A deadline for reading.
    Time,
}

impl Limit {
    fn what_helps(self) -> &'static str {
        match self {
            Limit::Memory { .. } => "allow more memory, or check only the events before this line",
            Limit::Time => "allow more time, or check only the events before this line",
        }
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Memory { allowed } if *allowed < 10 << 20 => write!(f, "the memory limit of {allowed} bytes"),
            Limit::Memory { allowed } => write!(f, "the memory limit of {} MiB", allowed >> 20),
            Limit::Time => f.write_str("the time limit"),
        }
    }
}
