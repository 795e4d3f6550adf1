//! The ways in which a command ends.

use std::fmt;

use shakedown_checkers::file::internal::VerdictKind;
use shakedown_results::VerdictWord;

/// The exit status of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// All claims held.
    Held = 0,
    /// An anomaly breaks a claim.
    Broken = 1,
    /// The usage is wrong, or a file cannot be read or written.
    Bad = 2,
    /// A budget ran out before a verdict was reached.
    Undecided = 3,
    /// A replayed run differs from the recorded one.
    Differs = 4,
}

impl Status {
    pub(crate) fn new(verdict: VerdictWord) -> Status {
        match verdict {
            VerdictWord::Valid => Status::Held,
            VerdictWord::Invalid => Status::Broken,
            VerdictWord::Unknown => Status::Undecided,
        }
    }

    pub(crate) fn for_file(verdict: VerdictKind) -> Status {
        match verdict {
            VerdictKind::Valid => Status::Held,
            VerdictKind::Invalid => Status::Broken,
            VerdictKind::Unknown => Status::Undecided,
        }
    }
}

/// An error message for the user.
#[derive(Debug)]
pub(crate) struct CliError(pub(crate) String);

impl<E: fmt::Display> From<E> for CliError {
    fn from(error: E) -> CliError {
        CliError(error.to_string())
    }
}
