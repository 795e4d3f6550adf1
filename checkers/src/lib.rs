//! Histories of concurrent operations, and the checkers that decide which consistency guarantees they satisfy.
//!
//! ```text
//!   a file ──history::read──► History ──► check ──► Answer: valid
//!   a run  ──HistoryBuilder──►  (columns    ▲                 invalid, with the operations that prove it
//!                                of integers)                 unknown, with the progress made
//!                                       Question
//! ```
//!
//! The crate is synchronous, and needs neither a runtime nor a network, so any Rust program can use it on its own. For a
//! recorded file, call [`check_file`]: it gives the verdict of `shakedown check`, and refuses what it does not
//! understand. For a history in memory, start with [`history`] and [`check`](mod@check). [`linearizability`] is a good
//! example of the algorithms behind them.
//!
//! ```
//! use shakedown_checkers::{Budget, Consistency, Level, ModelName, Question, Subject, check, history};
//!
//! let text = r#"
//! {"process":0,"type":"invoke","f":"write","value":1}
//! {"process":0,"type":"ok","f":"write","value":1}
//! {"process":1,"type":"invoke","f":"read","value":null}
//! {"process":1,"type":"ok","f":"read","value":null}
//! "#;
//! let history = history::read("example", text.as_bytes())?;
//! let question = Question::new(Subject::Objects(ModelName::Register), Consistency::Level(Level::Linearizable));
//! let answer = check(&history, &question, &Budget::default())?;
//! assert_eq!(answer.verdict().anomalies()[0].name, "stale-read");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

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

pub use check::{Answer, Consistency, Question, Subject, check};
pub use claim::{Claim, Rule};
#[cfg(feature = "read")]
pub use file::{CheckError, CheckOptions, Checked, check_file};
pub use fingerprint::Fingerprint;
pub use history::{History, Operation, OperationId, Outcome, Value, ValueId};
pub use levels::Level;
pub use model::{Model, ModelName};
pub use verdict::{Anomaly, Budget, Edge, Undecided, Verdict};
