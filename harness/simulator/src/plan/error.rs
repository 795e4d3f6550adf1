//! The errors of plans. Each names its position.

use std::fmt;

use thiserror::Error;

/// An error in a plan.
#[derive(Error)]
pub enum PlanError {
    /// The file cannot be read.
    #[error("{file}: {source}")]
    Io {
        /// The path of the file.
        file: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is not JSON, or not a plan.
    #[error("{file}:{line}:{column}: {problem}")]
    Malformed {
        /// The path of the file.
        file: String,
        /// The line, from 1.
        line: usize,
        /// The column, from 1.
        column: usize,
        /// The problem, with the expected content.
        problem: String,
    },
    /// A value is invalid.
    #[error("{place}: {problem}")]
    Nonsense {
        /// The position in the plan, such as `faults[2].fault`.
        place: String,
        /// The problem.
        problem: String,
    },
}

/// Prints the same message as `Display`, because `unwrap` shows this output.
impl fmt::Debug for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

pub fn invalid_at(place: impl Into<String>, problem: String) -> PlanError {
    PlanError::Nonsense { place: place.into(), problem }
}
