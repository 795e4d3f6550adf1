//! The names that logs give to the fields of a request.

/// A property of a request that a log can record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Field {
    /// The time at which the request was sent.
    Start,
    /// The time of the answer.
    End,
    /// A time that may be the start or the end.
    Time,
    /// The time from the start to the end.
    Duration,
    /// The outcome as a word.
    Outcome,
    /// The HTTP status.
    Status,
    /// The text of an error.
    Error,
    /// The class.
    Class,
    /// An identifier that all attempts for a request share.
    Request,
    /// The number of the attempt.
    Attempt,
    /// The number of attempts before this one.
    Retry,
    /// The number of all attempts for the request.
    Attempts,
    /// The number of all attempts for the request after the first one.
    Retries,
    /// The tier that sent the request.
    Caller,
    /// The tier that was asked.
    Callee,
    /// The time by which the answer is needed.
    Deadline,
    /// The time between the start and the deadline.
    Timeout,
    /// The time at which work began.
    WorkBegan,
    /// The time between the start and the beginning of work.
    Queued,
    /// The beginning or the end of the trigger.
    Trigger,
}

/// A field and the unit of its numbers in nanoseconds, if the name implies one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Column {
    pub field: Field,
    pub unit: Option<f64>,
}

const SECOND: f64 = 1e9;

/// Names in lower case without separators.
const NAMES: [(Field, &[&str]); 20] = [
    (Field::Start, &["start", "started", "startedat", "starttime", "requeststart", "began", "sentat"]),
    (Field::End, &["end", "ended", "endedat", "endtime", "finishedat", "timelocal", "timeiso8601", "msec"]),
    (Field::Time, &["timestamp", "time", "ts", "@timestamp", "date", "datetime"]),
    (
        Field::Duration,
        &["duration", "latency", "elapsed", "took", "responsetime", "timetaken", "requestduration", "requesttime"],
    ),
    (Field::Outcome, &["outcome", "result", "success", "ok"]),
    (Field::Status, &["status", "code", "statuscode", "httpstatus", "responsecode", "grpccode", "grpcstatus"]),
    (Field::Error, &["error", "err"]),
    (Field::Class, &["class", "priority", "requestclass", "criticality"]),
    (Field::Request, &["request", "requestid", "traceid", "correlationid", "xrequestid", "idempotencykey"]),
    (Field::Attempt, &["attempt", "try", "attemptnumber"]),
    (Field::Retry, &["retry", "retrynumber"]),
    (Field::Attempts, &["attempts", "tries"]),
    (Field::Retries, &["retries", "retrycount"]),
    (Field::Caller, &["caller", "from", "client"]),
    (Field::Callee, &["callee", "to", "upstream", "service"]),
    (Field::Deadline, &["deadline"]),
    (Field::Timeout, &["timeout"]),
    (Field::WorkBegan, &["workbegan", "workstarted", "processingstart"]),
    (Field::Queued, &["queued", "queuetime", "queue"]),
    (Field::Trigger, &["trigger"]),
];

/// Endings of names that say the unit.
const UNITS: [(&str, f64); 12] = [
    ("milliseconds", 1e6),
    ("microseconds", 1e3),
    ("nanoseconds", 1.0),
    ("seconds", SECOND),
    ("millis", 1e6),
    ("secs", SECOND),
    ("ms", 1e6),
    ("us", 1e3),
    ("\u{b5}s", 1e3),
    ("\u{3bc}s", 1e3),
    ("ns", 1.0),
    ("s", SECOND),
];

/// Finds the field with a name such as `latency_ms`, `startTime` or `request-duration`, and the unit that the name
/// implies, in nanoseconds. Only times have units.
pub(crate) fn field_of<F: Copy>(
    name: &str,
    names: &[(F, &[&str])],
    is_time: impl Fn(F) -> bool,
) -> Option<(F, Option<f64>)> {
    let plain = plain(name);
    let known = |plain: &str| names.iter().find(|(_, names)| names.contains(&plain)).map(|(field, _)| *field);
    if let Some(field) = known(&plain) {
        return Some((field, None));
    }
    UNITS.iter().find_map(|(ending, unit)| {
        let field = known(plain.strip_suffix(ending)?)?;
        is_time(field).then_some((field, Some(*unit)))
    })
}

/// Returns a name in lower case without separators.
pub(crate) fn plain(name: &str) -> String {
    name.chars().filter(|char| !"_-. ()".contains(*char)).flat_map(char::to_lowercase).collect()
}

impl Column {
    pub fn of(name: &str) -> Option<Column> {
        // nginx and oha measure seconds.
        let usual = matches!(name, "request_time" | "request-duration" | "request-start").then_some(SECOND);
        let is_time = |field| {
            matches!(
                field,
                Field::Start
                    | Field::End
                    | Field::Time
                    | Field::Duration
                    | Field::Deadline
                    | Field::Timeout
                    | Field::WorkBegan
                    | Field::Queued
            )
        };
        Some(match field_of(name, &NAMES, is_time)? {
            // A deadline with a unit is counted from the start, as `deadline_ms` in plans.
            (Field::Deadline, unit @ Some(_)) => Column { field: Field::Timeout, unit },
            (field, unit) => Column { field, unit: unit.or(usual) },
        })
    }
}
