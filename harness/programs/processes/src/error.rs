//! The errors of this package, by who has to act: the author of a definition, the owner of the machine, or the author of a
//! program. Each displays as its whole message for the user.

use std::fmt::Display;
use std::io;

use serde::{Deserialize, Serialize};
use shakedown_simulator::plan::PlanError;
use thiserror::Error;

/// Anything that keeps a plan from being drawn, or a run from reaching its end.
#[derive(Debug, Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Definition(#[from] DefinitionError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Machine(#[from] MachineError),
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    /// A program did not start, get ready or succeed.
    #[error("{0}")]
    Program(String),
    /// Nobody is known to be at fault, but the run can't count as a pass.
    #[error("{0}")]
    Inconclusive(String),
    #[error(transparent)]
    Host(#[from] HostError),
    #[cfg(unix)]
    #[error(transparent)]
    Supervisor(#[from] shakedown_supervisor::Error),
    /// The task of a client has panicked.
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Io(#[from] io::Error),
    /// An I/O error that says too little without its step.
    #[error("{step}: {source}")]
    Step { step: String, source: io::Error },
}

/// A mistake in a system file, an option or a variable of the environment.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DefinitionError {
    /// `offered` names the nearest alternatives.
    #[error("there is no {what} {name:?}; {offered}")]
    UnknownName { what: &'static str, name: String, offered: String },
    #[error("{what} is {value}, expected {expected}")]
    OutOfRange { what: String, value: String, expected: String },
    /// Something is missing, malformed, or in conflict with something else.
    #[error("{0}")]
    Invalid(String),
    #[error("{path}: {source}")]
    Unreadable { path: String, source: io::Error },
    /// `place` is a file, a table or an option.
    #[error("{place}: {source}")]
    Within { place: String, source: Box<DefinitionError> },
}

impl DefinitionError {
    pub(crate) fn out_of_range(what: &str, value: impl Display, expected: String) -> DefinitionError {
        DefinitionError::OutOfRange { what: what.to_owned(), value: value.to_string(), expected }
    }

    pub(crate) fn unreadable(path: impl Display, source: io::Error) -> DefinitionError {
        DefinitionError::Unreadable { path: path.to_string(), source }
    }

    pub(crate) fn within(self, place: impl Display) -> DefinitionError {
        DefinitionError::Within { place: place.to_string(), source: Box::new(self) }
    }
}

/// This machine lacks something. The same definition may work on another one.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum MachineError {
    /// A program or a library is not installed.
    #[error("{0}")]
    MissingProgram(String),
    /// The kernel has refused a step of a keeper.
    #[error("{0}")]
    MissingRight(String),
    /// A plan needs a feature of the kernel whose trial has failed.
    #[error("{need}, but {reason}")]
    MissingFeature { need: String, reason: &'static str },
    #[error("programs can't be simulated here: {obstacle}. Real time works: --simulate=false")]
    NoSimulation { obstacle: &'static str },
    #[error("runs of real processes need Linux or macOS")]
    UnsupportedPlatform,
}

/// A client, a node or a model broke its protocol. Each caller [adds](ProtocolError::reworded) what it knows: the request,
/// the program, or its last lines.
#[derive(Debug, Error)]
pub(crate) enum ProtocolError {
    #[error("that is not JSON; logs belong on standard error")]
    NotJson,
    #[error("expected the type {expected:?}")]
    WrongType { expected: String },
    #[error("it lacks `{0}`")]
    MissingField(&'static str),
    #[error("`{0}` is null")]
    NullField(&'static str),
    #[error("in `{name}`: {source}")]
    WrongField { name: &'static str, source: serde_json::Error },
    /// The program wrote anything else that it must not.
    #[error("{0}")]
    WrongOutput(String),
    /// The program ended or hung instead of answering.
    #[error("{0}")]
    NoAnswer(String),
}

impl ProtocolError {
    /// Puts the message into a longer one. The result still tells a wrong answer from a missing one.
    pub(crate) fn reworded(self, reword: impl FnOnce(String) -> String) -> ProtocolError {
        match self {
            ProtocolError::NoAnswer(message) => ProtocolError::NoAnswer(reword(message)),
            wrong => ProtocolError::WrongOutput(reword(wrong.to_string())),
        }
    }
}

/// A host did not carry out an order. A keeper sends this to its run, so it can't hold the source.
#[derive(Debug, Error, Serialize, Deserialize)]
pub(crate) enum HostError {
    #[error("the keeper of the host has ended")]
    Gone,
    #[error("it listens on no port")]
    NoPort,
    #[error("{0}")]
    Failed(String),
}

impl HostError {
    pub(crate) fn failed(cause: impl Display) -> HostError {
        HostError::Failed(cause.to_string())
    }
}

impl From<io::Error> for HostError {
    fn from(error: io::Error) -> HostError {
        HostError::failed(error)
    }
}

#[cfg(unix)]
impl From<shakedown_supervisor::Error> for HostError {
    fn from(error: shakedown_supervisor::Error) -> HostError {
        HostError::failed(error)
    }
}
