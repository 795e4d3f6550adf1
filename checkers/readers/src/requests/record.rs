//! Collects the fields of all lines. [`assembly`](super::assembly) turns them into attempts.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use shakedown_history::requests::{Attempt, AttemptOutcome};

use super::cell::{Cell, json_fields};
use super::fields::{Column, Field, plain};
use super::row_error::RowError;
use super::time::{Moment, SECOND};
use super::{LogOptions, outcome};
use crate::formats::table::duration_of;

/// The fields of a request.
#[derive(Default)]
pub(super) struct Record {
    pub line: u32,
    pub number: Option<u32>,
    /// The number of all attempts for the request.
    pub total: Option<u32>,
    pub start: Option<Moment>,
    pub end: Option<Moment>,
    pub duration: Option<u64>,
    pub outcome: Option<AttemptOutcome>,
    /// The HTTP status or the code of gRPC. Load generators write 0 if there was no answer.
    pub status: Option<u32>,
    /// The outcome that the text of an error shows.
    pub by_error: Option<AttemptOutcome>,
    pub request: Option<u64>,
    pub class: Option<Arc<str>>,
    pub caller: Option<Arc<str>>,
    pub callee: Option<Arc<str>>,
    pub deadline: Option<Moment>,
    pub timeout: Option<u64>,
    pub work_began: Option<Moment>,
    pub queued: Option<u64>,
}

/// A line whose fields are being read. The meaning of a field may depend on the other fields.
#[derive(Default)]
struct Row {
    record: Record,
    time: Option<Moment>,
    /// True if `time` is when the request ended.
    is_end: bool,
    /// True if the field of an outcome is there, but empty.
    lacks_outcome: bool,
    /// True if there is a field for the start, the end or the duration, even an empty one.
    is_timed: bool,
    /// True if the callee is the `service` that wrote the line.
    names_service: bool,
    /// The error for a duration without a unit. It is ignored if the line has a start and an end.
    bare_duration: Option<RowError>,
    /// For a status that is a word: its outcome, or the error for an unknown word.
    status_word: Option<Result<AttemptOutcome, RowError>>,
    /// True for the beginning of the trigger, false for its end.
    trigger: Option<bool>,
}

impl Row {
    /// Returns the request, if the line is one. A request without an outcome was not answered.
    fn finish(self) -> Result<Record, RowError> {
        let Row { mut record, time, is_end, lacks_outcome, is_timed, bare_duration, status_word, .. } = self;
        // Some clients write 0 as the end of a request without an answer.
        let is_zero = |moment: Moment| moment.nanoseconds(1.0) == 0;
        if record.end.is_some_and(is_zero) && record.start.or(time).is_some_and(|start| !is_zero(start)) {
            record.end = None;
        }
        let has_times = record.start.is_some() || record.end.is_some() || record.duration.is_some();
        match status_word {
            Some(Ok(outcome)) => record.outcome = record.outcome.or(Some(outcome)),
            Some(Err(problem)) if record.outcome.is_none() && has_times => return Err(problem),
            _ => {}
        }
        let has_outcome = record.outcome.is_some() || record.status.is_some();
        // Other lines with a time may be messages, also if they report an error.
        let is_request =
            has_outcome || record.start.is_some() || is_timed && (lacks_outcome || record.by_error.is_some());
        match (record.start, record.end, record.duration, time) {
            (None, None, _, Some(time)) if is_end => record.end = Some(time),
            // A log with a status is written when the request has ended.
            (None, None, None, Some(time)) if record.status.is_some() && bare_duration.is_none() => {
                record.end = Some(time);
            }
            (None, _, _, Some(time)) => record.start = Some(time),
            _ => {}
        }
        if record.start.is_none() && record.end.is_none() {
            return Err(RowError::Other("it has no time".to_owned()));
        }
        if let (Some(problem), false) = (bare_duration, record.start.is_some() && record.end.is_some()) {
            return Err(problem);
        }
        match is_request {
            true => Ok(record),
            false => Err(RowError::Other("it has neither an `outcome` nor a `status`".to_owned())),
        }
    }
}

/// The value of a known field.
struct Found<'c> {
    name: &'c str,
    cell: &'c Cell<'c>,
    text: Cow<'c, str>,
    /// The unit of numbers in nanoseconds, if it is known.
    unit: Option<f64>,
}

impl Found<'_> {
    fn wrong(&self, expected: &str) -> RowError {
        RowError::Fatal(format!("found {:?} as `{}`, expected {expected}", self.text, self.name))
    }

    fn moment(&self) -> Result<Moment, RowError> {
        Moment::of(self.cell, self.unit).ok_or_else(|| self.wrong("a time such as 2026-12-20T14:00:00+01:00"))
    }

    fn duration(&self) -> Result<u64, RowError> {
        let name = self.name;
        match (duration_of(&self.text), self.cell.number(), self.unit) {
            (Some(time), ..) => Ok(time as u64),
            (_, Some(time), Some(unit)) if time >= 0.0 => Ok((time * unit).round() as u64),
            (_, Some(_), None) => Err(RowError::Fatal(format!(
                "`{name}` has no unit: expected a value like \"12ms\", or a name like `{name}_ms` \
                 (--rename {name}={name}_ms)"
            ))),
            _ => Err(self.wrong("a duration")),
        }
    }

    fn count(&self) -> Result<u32, RowError> {
        let number = self.cell.number().filter(|number| *number >= 0.0 && number.fract() == 0.0);
        number.map(|number| number as u32).ok_or_else(|| self.wrong("a whole number"))
    }

    /// The number of attempts that the line stands for.
    fn attempts(&self) -> Result<u32, RowError> {
        let count = self.count()?;
        if count > MOST_ATTEMPTS { Err(self.wrong("at most 1000 attempts for a request")) } else { Ok(count) }
    }
}

const OUTCOMES: &str = "ok, failed, timed-out or refused; --rename WORD=failed translates it";
/// The two classes that the rule `isolated` compares, and the default class `normal`.
const CLASSES: [&str; 3] = ["critical", "normal", "batch"];
/// The maximum number of attempts that one line may stand for.
const MOST_ATTEMPTS: u32 = 1_000;

/// The requests in progress.
#[derive(Default)]
pub(super) struct InProgress {
    /// The index of the record for the open request of each process.
    pub records: HashMap<u64, usize, FxBuildHasher>,
    pub has_healed: bool,
}

/// The number at the end of an entry of an access log, which may be a duration.
pub(super) struct LastNumber {
    /// The index of the entry's record.
    pub record: usize,
    pub number: u64,
}

/// The requests that have been read.
pub(super) struct Records<'o> {
    options: &'o LogOptions,
    pub all: Vec<Record>,
    /// Beginnings and ends of the trigger.
    pub trigger: Vec<(bool, Moment)>,
    pub columns: BTreeMap<String, Option<Column>>,
    texts: BTreeMap<String, Arc<str>>,
    requests: HashMap<Box<str>, u64, FxBuildHasher>,
    /// True if a `service` without a caller was given a separate caller.
    pub names_services: bool,
    /// The number of attempts without a line of their own.
    pub unlisted: usize,
    pub fields: BTreeSet<Field>,
    /// Only histories record the start and the end of a request in different lines.
    pub in_progress: InProgress,
    pub notes: BTreeSet<&'static str>,
    /// The last number of each entry, if the log is an access log.
    pub last_numbers: Vec<LastNumber>,
    pub omits_unanswered: bool,
    pub other_lines: usize,
}

impl<'o> Records<'o> {
    pub fn new(options: &'o LogOptions) -> Records<'o> {
        Records {
            options,
            all: Vec::new(),
            trigger: Vec::new(),
            columns: BTreeMap::new(),
            texts: BTreeMap::new(),
            requests: HashMap::default(),
            names_services: false,
            unlisted: 0,
            fields: BTreeSet::new(),
            in_progress: InProgress::default(),
            notes: BTreeSet::new(),
            last_numbers: Vec::new(),
            omits_unanswered: false,
            other_lines: 0,
        }
    }

    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// True if two of these requests have the same identifier. Other lines, such as messages, may repeat one, too.
    pub fn repeat_identifiers(&self, all: &[Record]) -> bool {
        let mut known = vec![false; self.requests.len()];
        all.iter().filter_map(|record| record.request).any(|id| std::mem::replace(&mut known[id as usize], true))
    }

    /// Returns the memory limit if the records exceed it.
    pub fn exceeded_limit(&self) -> Option<u64> {
        self.options.max_bytes.filter(|allowed| self.bytes() > *allowed)
    }

    /// The approximate memory of the records and of the attempts that they become, in bytes.
    fn bytes(&self) -> u64 {
        let attempts = (self.all.len() + self.unlisted) * size_of::<Attempt>();
        (self.all.len() * size_of::<Record>() + attempts + self.requests.len() * 64) as u64
    }

    pub fn add_json(&mut self, line: &str, number: u32) -> Result<(), RowError> {
        self.add_row(json_fields(line)?, number)
    }

    /// Adds the beginning or the end of a trigger, in nanoseconds.
    pub fn add_trigger(&mut self, begins: bool, time: u64) {
        self.trigger.push((begins, Moment::Exact(time)));
    }

    /// Adds the end of a request that an earlier line began.
    pub fn end(&mut self, record: usize, time: u64, outcome: AttemptOutcome) {
        let record = &mut self.all[record];
        (record.end, record.outcome) = (Some(Moment::Exact(time)), Some(outcome));
    }

    /// Adds a request, or the beginning or end of the trigger.
    pub fn add_row(&mut self, fields: Vec<(Cow<'_, str>, Cell<'_>)>, line: u32) -> Result<(), RowError> {
        let has = |name: &str| fields.iter().any(|(known, _)| known == name);
        // Go programs write durations in nanoseconds, but only vegeta's fields show that a log comes from one. Envoy and
        // JMeter write milliseconds, and Caddy seconds once a request has ended.
        let (is_vegeta, is_caddy) = (has("attack") && has("seq") && has("latency"), has("resp_headers"));
        let is_jmeter = has("timeStamp") && has("elapsed");
        let units = [(is_vegeta, 1.0), (has("response_flags") || is_jmeter, 1e6), (is_caddy, SECOND)];
        let unit_of_durations = units.into_iter().find_map(|(is, unit)| is.then_some(unit));
        if has("start_latency_correction") || has("request-start") {
            self.omits_unanswered = true;
            self.notes.insert("oha leaves out requests without an answer");
        }
        let mut row = Row { record: Record { line, ..Record::default() }, ..Row::default() };
        let mut found = BTreeSet::new();
        for (name, cell) in &fields {
            let Some(Column { field, unit }) = self.column(name) else { continue };
            // JMeter's `Latency` ends with the first byte of the answer.
            if is_jmeter && name == "Latency" {
                continue;
            }
            row.is_timed |= matches!(field, Field::Start | Field::End | Field::Duration);
            let Some(text) = cell.text().filter(|text| !text.is_empty()) else {
                row.lacks_outcome |= matches!(field, Field::Outcome | Field::Status | Field::Error);
                if field == Field::Error {
                    // The log records errors, even if none occurred. Some are objects.
                    found.insert(field);
                    row.record.by_error = matches!(cell, Cell::Object(_)).then_some(AttemptOutcome::Failed);
                }
                continue;
            };
            if field == Field::Request && !self.is_identifier(name, cell, &text) {
                continue;
            }
            // nginx's `$request_time` is known once the request has ended, and so is the `time` beside it.
            row.is_end |= name == "request_time" || is_caddy;
            let unit = unit.or(unit_of_durations.filter(|_| field == Field::Duration));
            self.read_cell(&mut row, field, &Found { name, cell, text, unit })?;
            found.insert(field);
        }
        if let Some(begins) = row.trigger {
            let at = row.time.or(row.record.start).or(row.record.end);
            self.trigger.push((begins, at.ok_or_else(|| RowError::Fatal("the trigger has no `time`".to_owned()))?));
            return Ok(());
        }
        let names_service = row.names_service;
        let mut record = row.finish()?;
        // A trace passes through several services. If they shared one caller, their lines would look like retries.
        if let (true, None, Some(service)) = (names_service, &record.caller, &record.callee) {
            record.caller = Some(self.text(&format!("client of {service}")));
            self.names_services = true;
        }
        self.unlisted += record.total.map_or(0, |total| total.saturating_sub(1) as usize);
        self.all.push(record);
        self.fields.extend(found);
        Ok(())
    }

    /// Returns false for a column named `request` that holds no identifier.
    fn is_identifier(&mut self, name: &str, cell: &Cell<'_>, text: &str) -> bool {
        // nginx's `$request` is a line such as `GET /cart HTTP/1.1`.
        if name == "request" && text.contains([' ', '/']) {
            return false;
        }
        let is_rounded = matches!(cell, Cell::Fraction(number) if number.abs() >= 1e15);
        if is_rounded {
            self.notes
                .insert("JSON rounds numbers of 20 digits, so such identifiers were left out: write them as text");
        }
        !is_rounded
    }

    fn read_cell(&mut self, row: &mut Row, field: Field, found: &Found<'_>) -> Result<(), RowError> {
        let (record, text) = (&mut row.record, &*found.text);
        match field {
            Field::Start => record.start = Some(found.moment()?),
            // An end of -1, like one of 0, means that there was no answer.
            Field::End if text == "-1" => {}
            Field::End => record.end = Some(found.moment()?),
            Field::Time => row.time = Some(found.moment()?),
            Field::Duration => match found.duration() {
                Err(problem) if found.unit.is_none() && found.cell.number().is_some() => {
                    row.bare_duration = Some(problem);
                }
                duration => record.duration = Some(duration?),
            },
            // `"deadline":"500ms"` counts from the start.
            Field::Deadline if duration_of(text).is_some() => record.timeout = Some(found.duration()?),
            Field::Deadline => record.deadline = Some(found.moment()?),
            Field::Timeout => record.timeout = Some(found.duration()?),
            Field::WorkBegan => record.work_began = Some(found.moment()?),
            Field::Queued => record.queued = Some(found.duration()?),
            Field::Outcome => record.outcome = Some(self.outcome_in(found)?),
            Field::Status => {
                let word = self.renamed(text);
                record.status = outcome::code_in(word);
                if record.status.is_none() {
                    row.status_word = Some(outcome::of_word(word).ok_or_else(|| found.wrong(OUTCOMES)));
                }
            }
            Field::Error => record.by_error = Some(outcome_of_error(text)),
            Field::Retries => record.total = Some(found.attempts()?.saturating_add(1)),
            Field::Attempts => record.total = Some(found.attempts()?),
            Field::Attempt => record.number = Some(found.count()?),
            Field::Retry => record.number = Some(found.count()?.saturating_add(1)),
            Field::Class => record.class = Some(self.text(text)),
            Field::Caller => record.caller = Some(self.text(text)),
            Field::Callee => {
                row.names_service = plain(self.renamed(found.name)) == "service";
                record.callee = Some(self.text(text));
            }
            Field::Request => {
                let next = self.requests.len() as u64;
                let known = self.requests.get(text).copied();
                record.request = Some(known.unwrap_or_else(|| {
                    self.requests.insert(text.into(), next);
                    next
                }));
            }
            Field::Trigger => {
                row.trigger = Some(match text {
                    "start" | "begin" | "began" | "begins" | "on" | "true" => true,
                    "end" | "stop" | "ended" | "ends" | "off" | "false" => false,
                    _ => return Err(found.wrong("start or end")),
                });
            }
        }
        Ok(())
    }

    fn outcome_in(&self, found: &Found<'_>) -> Result<AttemptOutcome, RowError> {
        // In a column `success`, 1 means true and is not an HTTP status.
        let word = self.renamed(&found.text);
        let is_true = word == "1" && matches!(&*plain(self.renamed(found.name)), "ok" | "success");
        let word = if is_true { "true" } else { word };
        let outcome = outcome::of_word(word).or_else(|| outcome::code_in(word).map(outcome::of_http_status));
        outcome.ok_or_else(|| found.wrong(OUTCOMES))
    }

    /// Returns the known name of a field, a class or an outcome.
    pub fn renamed<'t>(&'t self, name: &'t str) -> &'t str {
        self.options.renamed.iter().find(|(old, _)| old == name).map_or(name, |(_, new)| new)
    }

    fn column(&mut self, name: &str) -> Option<Column> {
        if let Some(known) = self.columns.get(name) {
            return *known;
        }
        let column = Column::of(self.renamed(name));
        self.columns.insert(name.to_owned(), column);
        column
    }

    /// Returns the known name of a tier or a class, with one allocation for all its occurrences.
    pub fn text(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.texts.get(text) {
            return Arc::clone(known);
        }
        let name = self.renamed(text);
        // `Batch` and `BATCH` are the class `batch`.
        let class = CLASSES.into_iter().find(|class| class.eq_ignore_ascii_case(name));
        let known: Arc<str> = class.unwrap_or(name).into();
        self.texts.insert(text.to_owned(), Arc::clone(&known));
        known
    }
}

/// Returns the outcome that the text of an error shows. Some logs write `false` or `<nil>` for none.
fn outcome_of_error(text: &str) -> AttemptOutcome {
    let error = text.to_ascii_lowercase();
    let is_timeout = ["timeout", "timed out", "deadline exceeded"].iter().any(|part| error.contains(part));
    match &*error {
        "none" | "false" | "0" | "nil" | "<nil>" => AttemptOutcome::Ok,
        _ if is_timeout => AttemptOutcome::TimedOut,
        _ => AttemptOutcome::Failed,
    }
}
