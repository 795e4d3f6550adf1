//! Maps records to requests. [`assembly`](super::assembly) turns these into attempts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use shakedown_history::requests::{Attempt, AttemptOutcome};

use super::fields::Field;
use super::{access, history, k6, outcome};
use crate::problem::Problem;
use crate::records::moment::duration_of;
use crate::records::{Fields, Found, Lexicon, Model, Preset, Record, Rejection, Tally, Times, Timestamp, plain};
use crate::renaming::Renaming;

/// The fields of a request.
#[derive(Default)]
pub(super) struct Request {
    pub line: u32,
    pub number: Option<u32>,
    /// The number of all attempts for the request.
    pub total: Option<u32>,
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    pub duration: Option<u64>,
    pub outcome: Option<AttemptOutcome>,
    /// The HTTP status or the code of gRPC. Load generators write 0 if there was no answer.
    pub status: Option<u32>,
    /// The outcome that the text of an error shows.
    pub by_error: Option<AttemptOutcome>,
    pub id: Option<u64>,
    pub class: Option<Arc<str>>,
    pub caller: Option<Arc<str>>,
    pub callee: Option<Arc<str>>,
    pub deadline: Option<Timestamp>,
    pub timeout: Option<u64>,
    pub work_began: Option<Timestamp>,
    pub queued: Option<u64>,
}

const OUTCOMES: &str = "ok, failed, timed-out or refused, to which --rename translates other words";
/// The two classes that the rule `isolated` compares, and the default class `normal`.
const CLASSES: [&str; 3] = ["critical", "normal", "batch"];
/// The maximum number of attempts that one line may stand for.
const MAX_ATTEMPTS: u64 = 1_000;
/// A deadline of this many nanoseconds, 30 years, is a date.
const DATE: u64 = 1_000_000_000_000_000_000;

/// The requests that have been read.
#[derive(Default)]
pub(super) struct Requests {
    pub renaming: Renaming,
    lexicon: Lexicon<Field>,
    pub all: Vec<Request>,
    /// Starts and ends, and the times of deadlines and of the beginning of work, which may have another unit.
    pub times: Times,
    pub later_times: Times,
    /// Beginnings and ends of the trigger.
    pub trigger: Vec<(bool, Timestamp)>,
    /// The first name of each field that has occurred.
    pub fields: BTreeMap<Field, String>,
    texts: BTreeMap<String, Arc<str>>,
    ids: HashMap<String, u64, FxBuildHasher>,
    /// True if a `service` without a caller was given a separate caller.
    pub names_services: bool,
    /// The number of attempts without a line of their own.
    pub unlisted: usize,
    pub in_progress: history::InProgress,
    pub notes: BTreeSet<&'static str>,
    /// For an access log: the index of each entry that ends with a number, which may be a duration, and that number.
    pub last_numbers: Vec<(usize, u64)>,
    pub preset: Option<&'static Preset>,
}

impl Model for Requests {
    fn add(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        self.preset = self.preset.or(record.preset);
        match record.preset {
            Some(Preset { tool: "k6", .. }) => k6::add(record, self, tally),
            None if history::is_event(record) => history::add(record, self, tally),
            _ => self.add_request(record, tally),
        }
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        access::add(line, place, self, tally)
    }

    fn bytes(&self) -> usize {
        let attempts = (self.all.len() + self.unlisted) * size_of::<(Attempt, u32)>();
        self.all.len() * size_of::<Request>() + 2 * attempts + (self.ids.len() + self.texts.len()) * 64
    }
}

impl Requests {
    pub(crate) fn new(renaming: &Renaming) -> Requests {
        Requests { renaming: renaming.clone(), ..Requests::default() }
    }

    /// True if two requests have the same identifier.
    pub(crate) fn repeat_identifiers(&self) -> bool {
        self.all.iter().filter(|request| request.id.is_some()).count() > self.ids.len()
    }

    /// Adds a request, or the beginning or end of the trigger.
    pub(crate) fn add_request(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        let mut fields = self.lexicon.fields(record);
        fields.ignore(is_foreign);
        if let Some(trigger) = fields.get(Field::Trigger) {
            return Ok(self.add_trigger(trigger, &fields)?);
        }

        let is_message = record.fields.iter().any(|field| matches!(&*field.name, "msg" | "message"));
        is_request(&fields, &self.renaming, is_message)?;
        fields.are_distinct()?;

        let mut request = Request { line: record.line, ..Request::default() };
        self.read_outcome(&fields, &mut request)?;
        self.read_times(&fields, &mut request)?;
        read_attempts(&fields, &mut request)?;
        self.read_names(&fields, &mut request);

        self.remember_fields(&fields, &request);
        self.unlisted += request.total.map_or(0, |total| total.saturating_sub(1) as usize);
        self.all.push(request);
        fields.account(tally);
        Ok(())
    }

    /// Reads the class, the caller, the callee and the identifier.
    fn read_names(&mut self, fields: &Fields<'_, Field>, request: &mut Request) {
        request.class = fields.get(Field::Class).map(|found| self.text(&found.text));
        request.caller = fields.get(Field::Caller).map(|found| self.text(&found.text));
        request.callee = fields.get(Field::Callee).map(|found| self.text(&found.text));

        // A trace passes through several services. If they shared one caller, their lines would look like retries.
        if request.caller.is_none()
            && let Some(service) = fields.get(Field::Callee)
            && plain(&service.named.name) == "service"
        {
            request.caller = Some(self.text(&format!("client of {}", self.renaming.of(&service.text))));
            self.names_services = true;
        }

        if let Some(id) = fields.get(Field::Request).filter(|found| found.text != "-") {
            let next = self.ids.len() as u64;
            request.id = Some(*self.ids.entry_ref(&*id.text).or_insert(next));
        }
    }

    fn remember_fields(&mut self, fields: &Fields<'_, Field>, request: &Request) {
        // A log with a field `error` records errors, even if none occurred.
        for found in fields.known.iter().filter(|found| !found.text.is_empty() || found.field == Field::Error) {
            let is_length = found.field == Field::Deadline && request.deadline.is_none();
            let field = if is_length { Field::Timeout } else { found.field };
            self.fields.entry(field).or_insert_with(|| found.name().to_owned());
        }
    }

    fn add_trigger(&mut self, trigger: &Found<'_, Field>, fields: &Fields<'_, Field>) -> Result<(), Problem> {
        let begins = match &*trigger.text {
            "start" | "begin" | "began" | "begins" | "on" | "true" => true,
            "end" | "stop" | "ended" | "ends" | "off" | "false" => false,
            _ => return Err(trigger.wrong("start or end")),
        };
        let time = [Field::Time, Field::Start, Field::End].into_iter().find_map(|field| fields.get(field));
        let time = self.times.read(time.ok_or_else(|| Problem::new(0, "the trigger has no `time`"))?)?;
        self.trigger.push((begins, time));
        Ok(())
    }

    fn read_outcome(&self, fields: &Fields<'_, Field>, request: &mut Request) -> Result<(), Problem> {
        // Of several fields, any may say that the request failed.
        for found in fields.all(Field::Outcome) {
            // In a column `success`, 1 means true and is not an HTTP status.
            let word = Some(self.renaming.of(&found.text)).filter(|word| *word != "1").unwrap_or("true");
            let outcome = outcome::of_word(word).or_else(|| outcome::code_in(word).map(outcome::of_http_status));
            request.outcome = request.outcome.max(Some(outcome.ok_or_else(|| found.wrong(OUTCOMES))?));
        }
        let is_stated = request.outcome.is_some();
        for found in fields.all(Field::Status).filter(|found| !matches!(&*found.text, "-" | "-1")) {
            let word = self.renaming.of(&found.text);
            let is_grpc = || found.named.name.to_ascii_lowercase().contains("grpc");
            match (outcome::code_in(word), outcome::of_word(word)) {
                (Some(code), _) if code <= 16 && is_grpc() => {
                    request.outcome = request.outcome.max(Some(outcome::of_grpc_code(code)))
                }
                (Some(code), _) => request.status = request.status.max(Some(code)),
                (None, Some(outcome)) if !is_stated => request.outcome = request.outcome.max(Some(outcome)),
                (None, None) if !is_stated => return Err(found.wrong(OUTCOMES)),
                _ => {}
            }
        }
        // `success` may only say that an answer came. Only a known tool can have expected an overloaded server.
        let overload = request.status.filter(|status| self.preset.is_none() && matches!(status, 429 | 500..600));
        request.outcome = request.outcome.map(|stated| {
            overload.map(outcome::of_http_status).filter(|_| stated == AttemptOutcome::Ok).unwrap_or(stated)
        });
        request.by_error = fields.all(Field::Error).map(|found| outcome::of_error(&found.text)).max();
        Ok(())
    }

    fn read_times(&mut self, fields: &Fields<'_, Field>, request: &mut Request) -> Result<(), Problem> {
        let get = |field| fields.get(field).filter(|found| found.text != "-");
        let start = get(Field::Start);
        let time = get(Field::Time);
        let length = get(Field::Duration);

        // Some clients write 0 or -1 as the end of a request without an answer.
        let is_zero = |found: &Found<'_, Field>| found.text.parse().is_ok_and(|time: f64| time == 0.0);
        let end =
            get(Field::End).filter(|end| end.text != "-1" && (!is_zero(end) || start.or(time).is_none_or(is_zero)));

        // nginx's `$request_time` is known once the request has ended, and so is a status, and the `time` beside them.
        let is_time_the_end = length.map_or(request.status.is_some(), |length| length.named.name == "request_time");
        let (start, end) = match (start, end) {
            (None, None) if is_time_the_end => (None, time),
            _ => (start.or(time), end),
        };

        request.start = start.map(|found| self.times.read(found)).transpose()?;
        request.end = end.map(|found| self.times.read(found)).transpose()?;
        request.duration = match length.map(Found::duration) {
            // Beside both times, a duration is not needed, so it may be unreadable.
            Some(Err(_)) if start.is_some() && end.is_some() => None,
            duration => duration.transpose()?,
        };
        request.queued = get(Field::Queued).map(Found::duration).transpose()?;
        request.work_began = get(Field::WorkBegan).map(|found| self.later_times.read(found)).transpose()?;
        request.timeout = get(Field::Timeout).map(Found::duration).transpose()?;

        // `"deadline":"500ms"` and `"deadline_ms":500` count from the start, unless that is a date.
        if let Some(found) = get(Field::Deadline) {
            match duration_of(&found.text, found.unit).filter(|length| *length < DATE && !found.text.contains(':')) {
                Some(length) => request.timeout = Some(length),
                None => request.deadline = Some(self.later_times.read(found)?),
            }
        }
        Ok(())
    }

    /// Returns the known name of a tier or a class, with one allocation for all its occurrences.
    pub(crate) fn text(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.texts.get(text) {
            return Arc::clone(known);
        }
        let name = self.renaming.of(text);
        // `Batch` and `BATCH` are the class `batch`.
        let class = CLASSES.into_iter().find(|class| class.eq_ignore_ascii_case(name));
        let known: Arc<str> = class.unwrap_or(name).into();
        self.texts.insert(text.to_owned(), Arc::clone(&known));
        known
    }
}

/// True if the name of a field is known, but its content shows that it means something else.
fn is_foreign(found: &Found<'_, Field>) -> bool {
    let may_be_object = matches!(found.field, Field::Error | Field::Start | Field::End | Field::Time | Field::Duration);
    if found.cell().is_nested() && !may_be_object {
        return true;
    }

    // nginx's `$request` is a line such as `GET /cart HTTP/1.1`, and that of load generators a name such as `login`.
    let text = &found.text;
    found.named.name == "request" && (text.contains([' ', '/']) || text.len() > 3 && !text.contains(char::is_numeric))
}

fn read_attempts(fields: &Fields<'_, Field>, request: &mut Request) -> Result<(), Problem> {
    let attempts = count_in(fields, Field::Attempts, MAX_ATTEMPTS)?;
    let retries = count_in(fields, Field::Retries, MAX_ATTEMPTS)?;
    request.total = attempts.or(retries.map(|retries| retries + 1));

    let attempt = count_in(fields, Field::Attempt, 1 << 31)?;
    let retry = count_in(fields, Field::Retry, 1 << 31)?;
    request.number = attempt.or(retry.map(|retry| retry + 1));
    Ok(())
}

fn count_in(fields: &Fields<'_, Field>, field: Field, max: u64) -> Result<Option<u32>, Problem> {
    let Some(found) = fields.get(field) else { return Ok(None) };
    match found.count() {
        None => Err(found.wrong("a whole number")),
        Some(count) if count > max => Err(found.wrong(&format!("at most {max} attempts for a request"))),
        Some(count) => Ok(Some(count as u32)),
    }
}

/// Rejects a record that is no request. A message has a time, too, and may report an error or name a request.
fn is_request(fields: &Fields<'_, Field>, renaming: &Renaming, is_message: bool) -> Result<(), Rejection> {
    let has_any = |wanted: &[Field]| wanted.iter().any(|field| fields.get(*field).is_some());
    let is_request =
        has_known_outcome(fields, renaming, is_message) || has_any(&[Field::Start]) || has_names_of_request(fields);
    let has_time = has_any(&[Field::Start, Field::End, Field::Time]);
    if is_request && has_time {
        return Ok(());
    }

    let problem = if is_request && (fields.known.len() > 1 || fields.is_all_known()) {
        "found a request without a time: expected `start`, `end` or `time`"
    } else if has_time && (has_any(&[Field::Outcome]) || has_any(&[Field::Status]) && !is_message) {
        "found an unknown outcome: expected ok, failed, timed-out or refused"
    } else if has_any(&[Field::End, Field::Duration, Field::Attempt]) {
        "found a request without an outcome: expected `outcome` or `status`"
    } else {
        return Err(Rejection::Noise);
    };
    Err(Rejection::Partial(Problem::new(0, format_args!("{problem}; --rename OLD=NEW translates names"))))
}

fn has_known_outcome(fields: &Fields<'_, Field>, renaming: &Renaming, is_message: bool) -> bool {
    fields.all(Field::Outcome).chain(fields.all(Field::Status)).any(|found| {
        let is_level = is_message && found.text == "info";
        outcome::code_in(&found.text).is_some() || outcome::of_word(renaming.of(&found.text)).is_some() && !is_level
    })
}

/// True if a record has a field for its timing and one for its outcome, even if they are empty.
fn has_names_of_request(fields: &Fields<'_, Field>) -> bool {
    [Field::Start, Field::End, Field::Duration].into_iter().any(|field| fields.has(field))
        && [Field::Outcome, Field::Status, Field::Error].into_iter().any(|field| fields.has(field))
}
