//! Reads recorded logs of requests: JSON Lines, tables, access logs, the exports of k6, vegeta and oha, and the histories
//! of Shakedown's own runs.
//!
//! ```text
//!   a line ──format──► fields ──► Record ──(units are known once all lines are read)──► Attempt
//! ```
//!
//! A log without certain fields is still useful: [`RequestLog::has`] says which ones occurred, and so which rules can be
//! judged. A request without an outcome was not answered. Lines that are not requests are counted.

mod access;
mod assembly;
pub(crate) mod cell;
pub(crate) mod columns;
pub(crate) mod fields;
mod history;
mod last_numbers;
mod load_generators;
mod outcome;
mod record;
pub(crate) mod row_error;
pub(crate) mod time;
mod units;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use serde::Deserializer;
use serde::de::{SeqAccess, Visitor};
use shakedown_history::requests::{Attempt, Trigger};
use shakedown_history::{Limit, Place, ReadError};

use crate::formats::moment;
use crate::source::compression::decompressed;
use crate::source::encoding::Rewritten;
use cell::Cell;
use columns::Columns;
use record::Records;
use row_error::RowError;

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
    /// The number of lines that are not requests.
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

/// Reads the log in a file, or the history in the directory of a run; `-` is standard input. See [`read_log`].
///
/// # Errors
/// The same as [`read_log`]; also if the file cannot be opened.
pub fn read_log_file(path: &Path, options: &LogOptions) -> Result<RequestLog, ReadError> {
    let history = path.join("history.jsonl");
    let (name, source) = open(if path.is_dir() { &history } else { path })?;
    read_log(&name, source, options)
}

/// Opens a file and returns its name, too; `-` is standard input.
pub(crate) fn open(path: &Path) -> Result<(String, Box<dyn Read + Send>), ReadError> {
    let name = path.display().to_string();
    if name == "-" {
        return Ok((name, Box::new(io::stdin())));
    }
    match File::open(path) {
        Ok(file) => Ok((name, Box::new(file))),
        Err(source) => Err(ReadError::Io { file: name, source }),
    }
}

/// True if the beginning of a file parses as a log of requests, and its first line names no field of a history.
pub fn is_request_log(path: &Path) -> bool {
    const HEAD: u64 = 64 << 10;
    const OF_HISTORIES: [&str; 9] = ["action", "cmd", "command", "f", "func", "function", "op", "operation", "process"];
    let mut head = Vec::new();
    let source = File::open(path).and_then(text);
    if source.and_then(|source| source.take(HEAD).read_to_end(&mut head)).is_err() {
        return false;
    }
    let first = String::from_utf8_lossy(head.split(|byte| *byte == b'\n').next().unwrap_or_default()).to_lowercase();
    let mut words = first.split(|char: char| !char.is_alphanumeric());
    !words.any(|word| OF_HISTORIES.contains(&word)) && read_log("", &*head, &LogOptions::default()).is_ok()
}

/// Reads a log of requests, uncompressed or compressed with gzip or zstd. The first line shows its format.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, or holds no request, or if the unit of a duration is unknown.
pub fn read_log(name: &str, mut source: impl Read + Send, options: &LogOptions) -> Result<RequestLog, ReadError> {
    read_lines(name, &mut source, options)
}

/// Not generic, so that the reader is compiled once, and not in every crate that calls it.
fn read_lines(name: &str, source: &mut (dyn Read + Send), options: &LogOptions) -> Result<RequestLog, ReadError> {
    let mut lines = Lines::of(name, source)?;
    let (mut records, mut format, mut first_problem) = (Records::new(options), None, None);
    while lines.advance()? {
        let text = lines.text();
        let text = text.trim_start_matches('\u{feff}').trim();
        if text.is_empty() {
            continue;
        }
        if text.starts_with('[') && format.is_none() && !access::is_entry(text) {
            let number = lines.number;
            let read = json_array(lines.rest(), &mut records);
            check_size(&records, &lines)?;
            read.map_err(|problem| malformed(name, number, problem))?;
            break;
        }
        if format.is_none() {
            format = Format::of(text, &records).map_err(|problem| malformed(name, lines.number, problem))?;
            // The header of a table is not a request.
            if format.as_ref().is_some_and(Format::has_header) {
                continue;
            }
        }
        let added = match &format {
            Some(format) => format.read(text, lines.number as u32, &mut records),
            None => Err(RowError::Other("it is neither JSON, nor a table, nor an access log".to_owned())),
        };
        match added {
            Ok(()) => {}
            Err(RowError::Fatal(problem)) => return Err(malformed(name, lines.number, problem)),
            Err(RowError::Other(problem)) => {
                records.other_lines += 1;
                first_problem.get_or_insert((lines.number, problem));
            }
        }
        check_size(&records, &lines)?;
    }
    if records.len() == 0 {
        let (line, problem) = first_problem.unwrap_or((1, "the log is empty".to_owned()));
        return Err(malformed(name, line, format!("found no request: {problem}; expected {EXPECTED}")));
    }
    records.finish().map_err(|problem| malformed(name, 1, problem))
}

/// Returns an error if the requests that were read exceed the memory limit.
fn check_size(records: &Records<'_>, lines: &Lines<'_>) -> Result<(), ReadError> {
    let Some(allowed) = records.exceeded_limit() else { return Ok(()) };
    let (place, events) = (Place { line: lines.number, column: 1 }, records.len() as u64);
    let (file, what, bytes) = (lines.name.to_owned(), Limit::Memory { allowed }, lines.bytes);
    Err(ReadError::OverBudget { file, what, events, bytes, place })
}

pub(crate) fn malformed(file: &str, line: usize, problem: String) -> ReadError {
    ReadError::Malformed { file: file.to_owned(), place: Place { line, column: 1 }, problem }
}

/// The lines of a source.
pub(crate) struct Lines<'s> {
    name: &'s str,
    source: BufReader<Box<dyn Read + Send + 's>>,
    line: Vec<u8>,
    /// The number of the line, from 1.
    pub number: usize,
    /// The number of bytes read.
    bytes: u64,
}

impl<'s> Lines<'s> {
    pub fn of(name: &'s str, source: impl Read + Send + 's) -> Result<Lines<'s>, ReadError> {
        let source = text(source).map_err(|source| ReadError::Io { file: name.to_owned(), source })?;
        Ok(Lines { name, source: BufReader::new(source), line: Vec::new(), number: 0, bytes: 0 })
    }

    /// Reads the next line. Returns false at the end.
    pub fn advance(&mut self) -> Result<bool, ReadError> {
        self.line.clear();
        let read = self.source.by_ref().take(LONGEST).read_until(b'\n', &mut self.line);
        let length = read.map_err(|source| ReadError::BrokenOff {
            file: self.name.to_owned(),
            place: Place { line: self.number + 1, column: 1 },
            bytes: self.bytes,
            source,
        })?;
        (self.number, self.bytes) = (self.number + 1, self.bytes + length as u64);
        if length as u64 == LONGEST {
            let problem = format!("found a line of more than {} MiB", LONGEST >> 20);
            return Err(malformed(self.name, self.number, problem));
        }
        Ok(length > 0)
    }

    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.line)
    }

    /// Returns the current line and all that follows.
    fn rest(&mut self) -> Rest<'_, 's> {
        self.number += usize::from(self.line.ends_with(b"\n"));
        Rest { line: Cursor::new(std::mem::take(&mut self.line)), lines: self }
    }
}

/// The current line and all that follows as one text. The lines and bytes that are read still count.
struct Rest<'l, 's> {
    line: Cursor<Vec<u8>>,
    lines: &'l mut Lines<'s>,
}

impl Read for Rest<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.line.read(buffer)?;
        if length > 0 {
            return Ok(length);
        }
        let length = self.lines.source.read(buffer)?;
        self.lines.bytes += length as u64;
        self.lines.number += buffer[..length].iter().filter(|byte| **byte == b'\n').count();
        Ok(length)
    }
}

/// Parses a date with a time, as in logs, to nanoseconds since 1970.
pub fn date_of(text: &str) -> Option<u64> {
    moment::of_text(text)
}

/// The maximum length of a line.
const LONGEST: u64 = 32 << 20;

const EXPECTED: &str = "JSON Lines with `start`, `end` and `outcome`, a table with such columns, an access log, or an \
                        export of k6, vegeta or oha that lists each request";

/// Decompresses and decodes a source.
fn text<'s>(source: impl Read + Send + 's) -> io::Result<Box<dyn Read + Send + 's>> {
    let mut text = decompressed(source)?;
    loop {
        let mut head = Vec::new();
        text.by_ref().take(4_096).read_to_end(&mut head)?;
        match Rewritten::if_needed(&head, text) {
            Ok(rewritten) => text = Box::new(rewritten),
            Err(rest) => return Ok(Box::new(Cursor::new(head).chain(rest))),
        }
    }
}

/// The format of a log with one request per line.
enum Format {
    Json,
    K6Json,
    History,
    Table(Columns),
    K6Table(Columns),
    VegetaTable,
    Access,
}

impl Format {
    /// Recognises the format by the first line. `None` if another line may show it.
    fn of(line: &str, records: &Records<'_>) -> Result<Option<Format>, String> {
        if let Some(hint) = load_generators::unreadable(line) {
            return Err(hint.to_owned());
        }
        if line == "{" || line.starts_with('{') && !line.ends_with('}') {
            return Err(format!("found a JSON object over several lines, as in a summary; expected {EXPECTED}"));
        }
        if line.starts_with('{') {
            let is_k6 = line.contains("\"metric\"") && line.contains("\"data\"");
            return Ok(Some(match is_k6 {
                true => Format::K6Json,
                false if history::is_event(line) => Format::History,
                false => Format::Json,
            }));
        }
        if access::is_entry(line) {
            return Ok(Some(Format::Access));
        }
        if load_generators::is_vegeta_row(line) {
            return Ok(Some(Format::VegetaTable));
        }
        let columns = match load_generators::is_header_of_oha(line) {
            true => load_generators::columns_of_oha(line),
            false => Columns::of(line),
        };
        Ok(match line.starts_with("metric_name,") {
            true => columns.map(Format::K6Table),
            false => columns.filter(|columns| columns.have_requests(records)).map(Format::Table),
        })
    }

    fn has_header(&self) -> bool {
        matches!(self, Format::Table(_) | Format::K6Table(_))
    }

    fn read(&self, line: &str, number: u32, records: &mut Records) -> Result<(), RowError> {
        match self {
            Format::Json => records.add_json(line, number),
            Format::History => history::event(line, number, records),
            Format::K6Json => load_generators::k6_point(line, number, records),
            Format::Table(columns) => records.add_row(columns.cells(line)?, number),
            Format::K6Table(columns) => load_generators::k6_row(columns, line, number, records),
            Format::VegetaTable => load_generators::vegeta_row(line, number, records),
            Format::Access => access::entry(line, number, records),
        }
    }
}

/// Reads an array of objects. Attempts are numbered by their place in the array instead of their line.
fn json_array(source: impl Read, records: &mut Records) -> Result<(), String> {
    struct Objects<'r, 'o>(&'r mut Records<'o>);
    impl<'de> Visitor<'de> for Objects<'_, '_> {
        type Value = ();

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("an array of requests")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut objects: A) -> Result<(), A::Error> {
            let mut number = 0;
            while let Some(object) = objects.next_element()? {
                let Cell::Object(fields) = object else {
                    return Err(serde::de::Error::custom("found a value that is not an object"));
                };
                number += 1;
                match self.0.add_row(fields, number) {
                    Ok(()) => {}
                    Err(RowError::Other(_)) => self.0.other_lines += 1,
                    Err(RowError::Fatal(problem)) => return Err(serde::de::Error::custom(problem)),
                }
                if self.0.exceeded_limit().is_some() {
                    return Err(serde::de::Error::custom("the memory limit was reached"));
                }
            }
            Ok(())
        }
    }
    let mut array = serde_json::Deserializer::from_reader(source);
    array.deserialize_seq(Objects(records)).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
