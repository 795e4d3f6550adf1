//! Judges a **history file** as `shakedown check` does. Use [`check_file`] for any recorded history, and
//! [`check`](crate::check()) for one that your program has built.
//!
//! ```text
//!   CheckOptions ──► request      the model and the guarantee that were asked for
//!   file ──────────► source       reads a file, a pipe or several files
//!                    accounted    chooses the model that uses every part (stores), and tries both orders
//!                    judge        maps the names of other tools, guesses the rest, and runs the checker
//!                    doubts       refuses a verdict that depends on a line that was not understood,
//!                    questions    or on the assumed meaning of a field,
//!                    missing      or on an answer that may stand for nothing              ──► Checked
//! ```

mod accounted;
mod alternatives;
mod checked;
mod doubts;
mod error;
mod growing;
mod initial;
mod judge;
mod micro_operations;
mod missing;
mod names;
mod operation_counts;
mod options;
mod proposal;
mod questions;
mod request;
mod source;
mod stores;
mod stricter;

use std::path::Path;

pub use checked::Checked;
pub use error::{CheckError, ErrorKind};
pub use options::{CheckOptions, Limits};
use request::Request;

/// Items that only the command uses. They may change in any release.
pub mod internal {
    pub use super::checked::VerdictKind;
    pub use super::doubts::{Reading, unreadable};
    pub use super::error::ITEM;
    pub use super::growing::Growing;
    pub use super::initial::spelled;
    pub use super::names::{MAELSTROM_WORKLOADS, converges};
    pub use super::operation_counts::OperationCounts;
    pub use super::options::{ModelProgram, StartedModel};
    pub use super::proposal::propose;
    pub use super::request::model_names;
    pub use super::source::{check_joined, is_repeatable};
    pub use crate::advice::Advice;
}

/// Reads a history and judges it. `shakedown check` calls this function, so both give the same verdict.
///
/// The path may name a file in any [format](crate::history::read), the directory of a run, or `-` for standard input.
/// Beyond the [`Limits`], the verdict is unknown.
///
/// ```
/// use shakedown_checkers::{CheckOptions, Value, Verdict, check_file};
///
/// let path = std::env::temp_dir().join(format!("history-{}.jsonl", std::process::id()));
/// let text = r#"
/// {"client":1,"op":"read","value":0,"start":10,"end":20}
/// {"client":2,"op":"write","value":1,"start":30,"end":40}
/// "#;
/// std::fs::write(&path, text)?;
///
/// // Nobody wrote 0, so the verdict depends on its meaning.
/// let question = check_file(&path, &CheckOptions::default()).unwrap_err();
/// assert!(question.to_string().contains("valid with --initial 0"));
///
/// let mut options = CheckOptions::default();
/// options.initial = Some(Value::Int(0));
/// let checked = check_file(&path, &options)?;
/// assert_eq!(checked.model, Some("register"));
/// assert_eq!(*checked.verdict(), Verdict::Valid);
/// # std::fs::remove_file(&path)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// If the options contradict each other, the file cannot be read, its operations do not fit the model, or the verdict
/// depends on something that was not understood. The command exits with status 2 in these cases.
pub fn check_file(path: impl AsRef<Path>, options: &CheckOptions) -> Result<Checked, CheckError> {
    source::check(&Request::new(options)?, path.as_ref())
}
