//! Reads recorded logs of requests: JSON, tables, access logs, the exports of load generators, and the histories of
//! Shakedown's own runs.
//!
//! ```text
//!   a record ──► Request ──(units are known once all lines are read)──► Attempt
//! ```
//!
//! A log without certain fields is still useful: [`RequestLog::has`] says which ones occurred, and so which rules can be
//! judged. A request without an outcome was not answered.

mod access;
mod assembly;
mod fields;
mod history;
mod k6;
mod last_numbers;
mod outcome;
mod record;
mod units;

use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;

use shakedown_history::ReadError;
use shakedown_history::requests::{Attempt, Trigger};

use crate::account::{Account, whole};
use crate::origin::{Origin, ReadOptions, START};
use crate::records::moment;
use crate::settings::Reader;
use crate::source::text::{Text, open, other_file};
use crate::stream::read_all;
use record::Requests;

pub use fields::Field;

/// The requests in a log.
#[derive(Clone, Debug, Default)]
pub struct RequestLog {
    /// All attempts in order of their start.
    pub attempts: Vec<Attempt>,
    /// The line of each attempt, from 1.
    pub lines: Vec<u32>,
    /// The trigger, if the log names one.
    pub trigger: Option<Trigger>,
    /// The number of lines that are noise.
    pub other_lines: usize,
    /// Remarks on how the log was read, with each guess.
    pub notes: Vec<String>,
    /// The way in which the log shows retries.
    pub retries: RetriesShown,
    /// True if requests without an answer have no line.
    pub omits_unanswered: bool,
    /// True if no line names a caller, so each `service` was given a separate caller.
    pub callers_by_service: bool,
    fields: BTreeSet<Field>,
}

/// The way in which a log shows retries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RetriesShown {
    /// Not at all: nothing numbers the attempts, and no identifier occurs twice.
    #[default]
    No,
    /// Each attempt has a line.
    ByLine,
    /// Each request has one line, with the number of its attempts. The times of all but the last one are unknown.
    ByCount,
}

impl RequestLog {
    /// True if at least one request has this field.
    pub fn has(&self, field: Field) -> bool {
        self.fields.contains(&field)
    }

    /// The start of the first attempt, in nanoseconds.
    pub fn beginning(&self) -> u64 {
        self.attempts.first().map_or(0, |attempt| attempt.start)
    }
}

/// Options for reading logs.
#[derive(Clone, Debug, Default)]
pub struct LogOptions {
    /// Other names for fields and classes, as pairs of the name in the log and the known one.
    pub renamed: Vec<(String, String)>,
    /// The memory limit in bytes.
    pub max_bytes: Option<u64>,
}

impl LogOptions {
    pub(crate) fn limits(&self) -> ReadOptions {
        ReadOptions { max_bytes: self.max_bytes, ..ReadOptions::default() }
    }
}

impl Reader {
    /// Reads the log in a file, or the history in the directory of a run; `-` is standard input. See [`read_log`].
    ///
    /// # Errors
    /// The same as [`read_log`]; also if the file cannot be opened.
    pub fn requests(&self, path: &Path, options: &ReadOptions) -> Result<(RequestLog, Account), ReadError> {
        let path = if path.is_dir() { &path.join("history.jsonl") } else { path };
        let name = path.display().to_string();
        let origin = Origin::with_reader(&name, self);
        read(origin, origin.text(&mut *open(path, options.deadline)?)?, options)
    }
}

/// True if the beginning of a file parses as a log of requests, and its first line names no field of a history.
pub fn is_request_log(path: &Path) -> bool {
    const OF_HISTORIES: [&str; 9] = ["action", "cmd", "command", "f", "func", "function", "op", "operation", "process"];
    let Ok(head) = open(path, None).and_then(|mut source| Ok(Origin::new("").text(&mut *source)?.sample())) else {
        return false;
    };
    let first = String::from_utf8_lossy(head.split(|byte| *byte == b'\n').next().unwrap_or_default()).to_lowercase();
    let mut words = first.split(|char: char| !char.is_alphanumeric());
    !words.any(|word| OF_HISTORIES.contains(&word)) && read_log("", &*head, &LogOptions::default()).is_ok()
}

/// Reads a log of requests, uncompressed or compressed with gzip or zstd.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, holds no request or a line that is not understood, or if the
/// unit of a duration is unknown.
pub fn read_log(name: &str, mut source: impl Read + Send, options: &LogOptions) -> Result<RequestLog, ReadError> {
    let reader = Reader::new(&options.renamed);
    let origin = Origin::with_reader(name, &reader);
    read(origin, origin.text(&mut source)?, &options.limits()).and_then(whole)
}

const EXPECTED: &str = "JSON or a table with `start`, `end` and `outcome`, an access log, or an export of a load generator \
                        that lists each request; --pattern reads other text";

fn read(origin: Origin<'_>, text: Text<'_>, options: &ReadOptions) -> Result<(RequestLog, Account), ReadError> {
    let sample = text.sample();
    let origin =
        origin.trying(&sample, |origin, text| read(origin, text, &ReadOptions::default()).and_then(whole).map(drop));
    let (mut requests, mut account) = (Requests::new(&origin.reader.renaming), Account::default());
    read_all(origin, text, options, &fields::VOCABULARY, &mut requests, &mut account)?;
    if requests.all.is_empty() {
        return Err(nothing_found(origin, &sample, &account, "request", EXPECTED));
    }
    let log = requests.finish(&mut account).map_err(|problem| account.first_error(origin.refused(&problem), origin))?;
    Ok((log, account))
}

/// The error for a log without a record of the `wanted` kind.
pub(crate) fn nothing_found(
    origin: Origin<'_>,
    head: &[u8],
    account: &Account,
    wanted: &str,
    expected: &str,
) -> ReadError {
    let is_summary = ["\"latencies\":", "\"latencyPercentiles\":"]
        .iter()
        .any(|name| memchr::memmem::find(head, name.as_bytes()).is_some());
    let summary = "found the summary of a load test, which does not list the requests: use `vegeta encode` or `oha --output-format csv`";
    if let Some(problem) = other_file(head).or(is_summary.then_some(summary)) {
        return origin.malformed(START, problem);
    }
    let found = account
        .first_noise
        .as_ref()
        .map_or("the log is empty".to_owned(), |(_, line)| format!("the first line is `{line}`"));
    account
        .error()
        .unwrap_or_else(|| origin.malformed(START, format_args!("found no {wanted}: {found}; expected {expected}")))
}

/// Parses a date with a time, as in logs, to nanoseconds since 1970.
pub fn date_of(text: &str) -> Option<u64> {
    moment::of_text(text)
}

#[cfg(test)]
mod tests;
