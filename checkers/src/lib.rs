//! Histories of concurrent operations, and the checkers that decide which consistency guarantees they satisfy.
//!
//! ```text
//!   a file ───────read──────► History ──► check ──► Answer: valid
//!   a run  ──HistoryBuilder──►  (columns    ▲                 invalid, with the operations that prove it
//!                                of integers)                 unknown, with the progress made
//!                                       Question
//! ```
//!
//! The crate is synchronous, and needs neither a runtime nor a network, so any Rust program can use it on its own. For a
//! recorded file, call [`check_file`]: it gives the verdict of `shakedown check`, and refuses what it does not
//! understand. For a history in memory, call [`check`](fn@check). For an object of your own, implement [`Model`].
//!
//! ```
//! use shakedown_checkers::{Budget, Consistency, Level, ModelName, Question, Subject, check, read};
//!
//! let text = r#"
//! {"process":0,"type":"invoke","f":"write","value":1}
//! {"process":0,"type":"ok","f":"write","value":1}
//! {"process":1,"type":"invoke","f":"read","value":null}
//! {"process":1,"type":"ok","f":"read","value":null}
//! "#;
//! let history = read("example", text.as_bytes())?;
//! let question = Question::new(Subject::Objects(ModelName::Register), Consistency::Level(Level::Linearizable));
//! let answer = check(&history, &question, &Budget::default())?;
//! assert_eq!(answer.verdict().anomalies()[0].name, "stale-read");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![warn(missing_docs)]
#![cfg_attr(not(feature = "read"), allow(dead_code, reason = "only the checks of files use some functions"))]

// `tests/` and unit tests share the brute-force definition of each level, which refers to this crate by name.
#[cfg(test)]
extern crate self as shakedown_checkers;

pub mod causal;
pub mod check;
pub mod claim;
mod components;
pub mod convergence;
#[cfg(test)]
#[path = "../tests/effort/mod.rs"]
mod effort;
#[cfg(feature = "read")]
pub mod file;
pub mod fingerprint;
#[doc(hidden)]
pub mod freshness;
pub mod history;
pub mod invariants;
pub mod levels;
pub mod linearizability;
pub mod locks;
#[doc(hidden)]
pub mod measure;
pub mod model;
#[doc(hidden)]
pub mod parallel;
#[doc(hidden)]
pub mod read_back;
#[doc(hidden)]
pub mod read_rounds;
pub mod requests;
#[doc(hidden)]
pub mod sorting;
#[doc(hidden)]
pub mod states;
pub mod transactions;
pub mod verdict;
mod words;

#[doc(inline)]
pub use self::{
    check::{Answer, Consistency, DoesNotFit, Question, Subject, check},
    claim::{Claim, Rule},
    fingerprint::Fingerprint,
    history::{Event, EventType, History, HistoryBuilder, Operation, OperationId, Outcome, Process, ReadError, Value},
    levels::Level,
    linearizability::check_keys_with,
    model::{Call, Model, ModelMismatch, ModelName},
    verdict::{Anomaly, Budget, Edge, Undecided, Verdict},
};
#[cfg(feature = "read")]
#[doc(inline)]
pub use self::{
    file::{CheckError, CheckOptions, Checked, ErrorKind, Limits, check_file},
    history::{Mapping, MappingError, Reader, read},
};

#[doc(hidden)]
pub use history::ValueId;
