//! The reasons why a file gets no verdict.

use std::fmt;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::check::DoesNotFit;
use crate::history::ReadError;

/// Begins a further line of an error. Text from a file can imitate it, but gets no more than an item of the list.
pub const ITEM: &str = "\n  - ";

/// The reason why a file has no verdict. The message is that of `shakedown check`, and names options by their flags.
#[derive(Clone, Debug, Error)]
pub struct CheckError {
    kind: ErrorKind,
    /// The file that is named before the message.
    file: Option<PathBuf>,
    message: String,
}

/// The category of a [`CheckError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// No model has the requested name.
    UnknownModel,
    /// An option or the guarantee does not apply to the model.
    Options,
    /// The file cannot be opened, or is malformed.
    Read,
    /// The verdict depends on a line, a field or a word that was not understood.
    NotUnderstood,
    /// The operations do not fit the requested model, or none can be guessed.
    Model,
}

impl CheckError {
    pub(super) fn new(kind: ErrorKind, message: impl ToString) -> CheckError {
        CheckError { kind, file: None, message: message.to_string() }
    }

    /// The category of the error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The message without the file that [`CheckError::in_file`] has added.
    pub(super) fn problem(&self) -> &str {
        &self.message
    }

    pub(super) fn in_file(self, file: &Path) -> CheckError {
        CheckError { kind: self.kind, file: Some(file.to_owned()), message: self.to_string() }
    }

    pub(super) fn with_advice(self, advice: &str) -> CheckError {
        CheckError { message: format!("{}; {advice}", self.message), ..self }
    }
}

impl fmt::Display for CheckError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(file) = &self.file {
            write!(f, "{}: ", file.display())?;
        }
        f.write_str(&self.message)
    }
}

impl From<ReadError> for CheckError {
    fn from(error: ReadError) -> CheckError {
        CheckError::new(ErrorKind::Read, error)
    }
}

#[doc(hidden)]
impl From<DoesNotFit> for CheckError {
    fn from(error: DoesNotFit) -> CheckError {
        match error {
            DoesNotFit::NotDecided(subject, consistency) => {
                let problem = format!("cannot check {} for {}", consistency.name(), subject.name());
                CheckError::new(ErrorKind::Options, format!("{problem}: expected --consistency {}", subject.decided()))
            }
            DoesNotFit::Initial(workload) => {
                let problem = format!("--initial: the lists of {} are always empty at first", workload.name());
                CheckError::new(ErrorKind::Options, problem)
            }
            error => CheckError::new(ErrorKind::Model, error),
        }
    }
}
