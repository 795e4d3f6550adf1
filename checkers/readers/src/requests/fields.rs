//! The names that logs give to the fields of a request.

use super::outcome;
use crate::records::{self, Meaning, OF_REQUESTS, SECOND, Suspicion, Vocabulary, named_in};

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

/// Names in lower case without separators.
const NAMES: [(Field, &[&str]); 20] = [
    (Field::Start, &["start", "started", "startedat", "starttime", "requeststart", "began", "sentat"]),
    (Field::End, &["end", "ended", "endedat", "endtime", "finishedat", "timelocal", "timeiso8601", "msec"]),
    (Field::Time, &["timestamp", "time", "ts", "date", "datetime"]),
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

impl Field {
    fn is_time(self) -> bool {
        use Field::{Deadline, Duration, End, Queued, Start, Time, Timeout, WorkBegan};
        matches!(self, Start | End | Time | Duration | Deadline | Timeout | WorkBegan | Queued)
    }

    fn from_name(name: &str) -> Option<Field> {
        <Field as records::Field>::named(name).map(|meaning| meaning.field)
    }
}

fn is_number(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_digit())
}

const fn by_name(
    meaning: &'static str,
    lacks: &'static [Field],
    parts: &'static [&'static str],
    fits: fn(&str) -> bool,
) -> Suspicion<Field> {
    Suspicion { meaning, lacks, by_name: (parts, fits), by_content: None }
}

impl records::Field for Field {
    const SUSPICIONS: &'static [Suspicion<Field>] = &[
        Suspicion {
            by_content: Some(|text| text.len() > 5 && outcome::of_word(text).is_some()),
            ..by_name("outcome", &[Field::Outcome, Field::Status], &["stat", "code", "res"], |text| {
                is_number(text) || outcome::of_word(text).is_some()
            })
        },
        by_name(
            "attempt",
            &[Field::Attempt, Field::Retry, Field::Attempts, Field::Retries],
            &["attempt", "retr", "try"],
            is_number,
        ),
        by_name("request_id", &[Field::Request], &["reqid", "requestid", "rid", "trace", "correl", "idempot"], |_| {
            true
        }),
        by_name("timeout", &[Field::Deadline, Field::Timeout], &["deadline", "timeout", "budget"], is_number),
        by_name("queued", &[Field::Queued, Field::WorkBegan], &["queue", "wait"], is_number),
        Suspicion {
            by_content: Some(is_number),
            ..by_name(
                "duration_ms",
                &[Field::Duration, Field::End],
                &["latenc", "dur", "elaps", "took", "rtt"],
                is_number,
            )
        },
        by_name("class", &[Field::Class], &[""], |text| {
            text.eq_ignore_ascii_case("critical") || text.eq_ignore_ascii_case("batch")
        }),
    ];

    fn number(self) -> u32 {
        self as u32
    }

    fn named(name: &str) -> Option<Meaning<Field>> {
        // nginx measures seconds.
        let usual = (name == "request_time").then_some(SECOND);
        named_in(name, &NAMES, Field::is_time).map(|meaning| Meaning { unit: meaning.unit.or(usual), ..meaning })
    }
}

fn is_request(names: &[&str]) -> bool {
    let fields = || names.iter().filter_map(|name| Field::from_name(name));
    fields().any(|field| matches!(field, Field::Start | Field::End | Field::Time)) && fields().count() >= 2
}

pub(super) static VOCABULARY: Vocabulary = Vocabulary {
    is_field: |name| Field::from_name(name).is_some(),
    is_time: |name| Field::from_name(name).is_some_and(Field::is_time),
    is_word: |word| {
        matches!(word, "200" | "429" | "500" | "502" | "503" | "504" | "ok" | "failed" | "timed-out" | "refused")
    },
    is_header: is_request,
    is_record: |names| {
        is_request(names)
            && names
                .iter()
                .any(|name| matches!(Field::from_name(name), Some(Field::Outcome | Field::Status | Field::Error)))
    },
    presets: &OF_REQUESTS,
    is_ordered_by_time: true,
    takes_outer_fields: false,
};
