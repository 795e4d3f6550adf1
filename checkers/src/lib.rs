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

#![warn(unreachable_pub)]
#![warn(missing_docs)]
#![cfg_attr(
    not(feature = "read"),
    allow(dead_code, unused_imports, reason = "only the checks of files use some items")
)]

// `tests/` and unit tests share the brute-force definition of each level, which refers to this crate by name.
#[cfg(test)]
extern crate self as shakedown_checkers;

mod advice;
#[doc(hidden)]
pub mod causal;
#[doc(hidden)]
pub mod check;
mod claim;
mod components;
#[doc(hidden)]
pub mod convergence;
#[cfg(test)]
#[path = "../tests/effort/mod.rs"]
mod effort;
#[cfg(feature = "read")]
#[doc(hidden)]
pub mod file;
mod fingerprint;
#[doc(hidden)]
pub mod freshness;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod invariants;
#[doc(hidden)]
pub mod levels;
#[doc(hidden)]
pub mod linearizability;
#[doc(hidden)]
pub mod locks;
#[doc(hidden)]
pub mod measure;
#[doc(hidden)]
pub mod model;
#[doc(hidden)]
pub mod parallel;
#[doc(hidden)]
pub mod read_back;
#[doc(hidden)]
pub mod read_rounds;
#[doc(hidden)]
pub mod requests;
#[doc(hidden)]
pub mod sorting;
#[doc(hidden)]
pub mod states;
#[doc(hidden)]
pub mod transactions;
mod verdict;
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
    verdict::{Anomaly, Budget, Edge, PartialOrder, Undecided, Verdict, Zone},
};
#[cfg(feature = "read")]
#[doc(inline)]
pub use self::{
    file::{CheckError, CheckOptions, Checked, ErrorKind, Limits, check_file},
    history::{Mapping, MappingError, Reader, read},
};

#[doc(hidden)]
pub use history::ValueId;
