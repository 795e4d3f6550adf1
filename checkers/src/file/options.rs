//! The options and limits of `check_file`.

use std::error::Error;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{CheckError, Request};
use crate::history::{ReadOptions, Reader};
use crate::model::External;
use crate::{Budget, Consistency, History, Value, invariants, transactions};

/// Memory that the program needs apart from histories, in bytes.
const PROGRAM: u64 = 8 << 20;

/// The options of [`check_file`](super::check_file), which are those of `shakedown check`. Start with the default, and
/// set the fields that you need.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The name of a model, as in `shakedown list models`: `cas-register`, `store`, `list-append`, `bank`. By default,
    /// the model is guessed from the operations.
    pub model: Option<String>,
    /// The guarantee to check. By default, it is the [usual](crate::Subject::usual) one for the model.
    pub consistency: Option<Consistency>,
    /// See [`Question::initial`](crate::Question::initial). A number is also the default for that of `invariants`.
    pub initial: Option<Value>,
    /// The answer that stands for nothing, such as -1 for an empty queue. By default, that is nil, and a violation that
    /// rests on one value which nobody wrote is an error that asks for this option.
    pub missing: Option<Value>,
    /// Assumptions about the version order of transactions.
    pub transactions: transactions::Options,
    /// Judge transactions by their commits.
    pub by_commits: bool,
    /// Parameters of invariants.
    pub invariants: invariants::Options,
    /// For sets: the number of acknowledged elements that may be lost.
    pub max_lost: Option<u64>,
    /// The number of successful operations below which a valid verdict becomes unknown, by default 1.
    pub at_least: Option<usize>,
    /// How to understand the file: a [`Mapping`](crate::history::Mapping) or new names, the pattern of a log, the order of
    /// events. The model and the initial value of a mapping apply unless these options give others.
    pub reader: Reader,
    /// Refuse a file with any unused field, unless the reader renames it to `ignored`.
    pub strict: bool,
    /// Ignore an incomplete last line.
    pub partial: bool,
    /// The limits on memory, time and threads.
    pub limits: Limits,
    /// True if `--rename` was given, which says that the file is a history even if it resembles a log of requests.
    #[doc(hidden)]
    pub renames: bool,
    /// The user's own model, which takes the place of `model`.
    #[doc(hidden)]
    pub model_program: Option<Arc<dyn ModelProgram>>,
}

impl CheckOptions {
    /// Checks the options themselves, independently of any file.
    ///
    /// # Errors
    /// If the model is unknown, or an option does not apply to it.
    pub fn validate(&self) -> Result<(), CheckError> {
        Request::new(self).map(drop)
    }
}

/// The limits for reading and judging one file. Beyond them, the verdict is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// The memory limit in bytes, by default 2 GiB.
    pub memory: u64,
    /// The wall-clock limit, by default a minute.
    pub time: Duration,
    /// The number of threads. By default, one thread reads, and the checkers use all cores.
    pub threads: Option<usize>,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { memory: 2 << 30, time: Duration::from_secs(60), threads: None }
    }
}

impl Limits {
    /// The limits for reading a file, counted from `begun`.
    #[doc(hidden)]
    pub fn reading(&self, begun: Instant) -> ReadOptions {
        ReadOptions {
            threads: self.threads.unwrap_or(1),
            max_bytes: Some(self.memory),
            deadline: begun.checked_add(self.time),
            whole_lines: false,
        }
    }

    /// The limits for judging a history, counted from `begun`.
    pub(super) fn budget(&self, history: &History, begun: Instant) -> Budget {
        let held = history.bytes() as u64 + PROGRAM.min(self.memory / 4);
        Budget {
            configurations: u64::MAX,
            bytes: Some(self.memory.saturating_sub(held)),
            deadline: begun.checked_add(self.time),
            threads: self.threads,
        }
    }
}

/// A model that another program computes. This crate starts no processes, so the command does.
pub trait ModelProgram: Debug + Send + Sync {
    /// Starts the program for one history.
    fn start(&self, history: History) -> Result<StartedModel, Box<dyn Error>>;
}

/// A running [`ModelProgram`].
pub struct StartedModel {
    /// The model to ask.
    pub model: Arc<External>,
    /// The history as the model sees it.
    pub history: History,
}
