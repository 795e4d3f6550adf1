//! The names that logs give to the fields and events of a lock.

use std::slice;
use std::sync::LazyLock;

use crate::requests::fields::{field_of, plain};

/// A field of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Field {
    /// The lock, if the log holds several.
    Lock,
    Holder,
    Token,
    Event,
    /// The outcome of an access or of an attempt to get the lock.
    Outcome,
    /// An outcome that is 0 after a success.
    Status,
    /// The text of an error.
    Error,
    Time,
    Asked,
    Acquired,
    /// The latest renewal of a lease, from which its length counts.
    Renewed,
    Released,
    Expires,
    /// The length of the lease.
    Lasts,
}

/// A field, and what its name implies.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Column {
    pub field: Field,
    /// If a line has several names of a field, the one with the lowest rank counts.
    pub rank: usize,
    /// The unit of numbers in nanoseconds, if the name implies one.
    pub unit: Option<f64>,
}

/// Names in lower case without separators. The most specific ones come first: beside a `leader`, the `node` may be the
/// one that wrote the line.
static NAMES: [(Field, &[&str]); 14] = [
    (Field::Lock, &["lock", "lockname", "resource", "key", "name"]),
    (
        Field::Holder,
        &["holder", "holderidentity", "owner", "leader", "client", "process", "node", "session", "instance", "worker"],
    ),
    (
        Field::Token,
        &["token", "fencingtoken", "sequencer", "leasetransitions", "revision", "term", "epoch", "generation"],
    ),
    (Field::Event, &["action", "op", "event", "type"]),
    (Field::Outcome, &["outcome", "ok", "success", "accepted"]),
    (Field::Status, &["status", "result", "statuscode", "httpstatus", "responsecode"]),
    (Field::Error, &["error", "err"]),
    (Field::Time, &["time", "timestamp", "ts", "at", "date", "datetime", "@timestamp"]),
    (Field::Asked, &["asked", "askedat", "requested", "requestedat"]),
    (Field::Acquired, &["acquired", "acquiredat", "acquiretime", "granted", "grantedat", "lockedat", "start"]),
    (Field::Renewed, &["renewed", "renewedat", "renewtime"]),
    (Field::Released, &["released", "releasedat", "releasetime", "unlockedat", "end"]),
    (Field::Expires, &["expires", "expiresat", "expired", "expiredat", "expiry", "validuntil"]),
    (Field::Lasts, &["ttl", "lease", "leaseduration"]),
];

/// A name with its field and its rank there.
type Ranked = ((Field, usize), &'static [&'static str]);

static RANKED: LazyLock<Vec<Ranked>> = LazyLock::new(|| {
    let ranked = |(field, names): &'static (Field, &'static [&'static str])| {
        names.iter().enumerate().map(move |(rank, name)| ((*field, rank), slice::from_ref(name)))
    };
    NAMES.iter().flat_map(ranked).collect()
});

impl Column {
    pub fn of(name: &str) -> Option<Column> {
        use Field::{Acquired, Asked, Expires, Lasts, Released, Renewed, Time};
        let is_time = |field| matches!(field, Time | Asked | Acquired | Renewed | Released | Expires | Lasts);
        let ((field, rank), unit) = field_of(name, &RANKED, |(field, _)| is_time(field))?;
        Some(Column { field, rank, unit })
    }
}

/// The meaning of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Asked,
    Acquired,
    Renewed,
    Ended,
    Began,
    Accessed,
    /// The resource refused an access, or a process did not get the lock.
    Refused,
    /// A process was cut off from the resource.
    Fenced,
    /// The latest holder gave up the lock, and the line does not name it.
    Vacated,
}

const REFUSALS: &[&str] = &["refused", "rejected", "denied", "stale", "failed"];

const EVENTS: [(Kind, &[&str]); 8] = [
    (Kind::Asked, &["asked", "requested", "waiting", "acquiring"]),
    (Kind::Acquired, &["acquired", "acquire", "granted", "locked", "lock", "elected", "startedleading"]),
    (Kind::Renewed, &["renewed", "renew", "extended", "extend", "keepalive"]),
    (
        Kind::Ended,
        &["released", "release", "unlocked", "unlock", "expired", "lost", "revoked", "resigned", "stoppedleading"],
    ),
    (Kind::Began, &["began", "working"]),
    (
        Kind::Accessed,
        &[
            "accessed", "access", "accepted", "write", "wrote", "written", "read", "applied", "put", "set", "get",
            "update", "updated", "insert", "delete", "append", "store", "save", "commit",
        ],
    ),
    (Kind::Refused, REFUSALS),
    (Kind::Fenced, &["fenced", "cutoff", "killed"]),
];

impl Kind {
    /// Recognises a word such as `acquired`, `started_leading` or `write_rejected`.
    pub fn of(word: &str) -> Option<Kind> {
        let plain = plain(word);
        let known = EVENTS.iter().find(|(_, words)| words.contains(&&*plain)).map(|(kind, _)| *kind);
        known.or_else(|| REFUSALS.iter().any(|refusal| plain.contains(refusal)).then_some(Kind::Refused))
    }
}

/// True for an outcome after which nothing has changed, such as `false`, `timed-out` or `409 Conflict`.
pub(super) fn is_refusal(field: Field, outcome: &str) -> bool {
    let word = plain(outcome);
    if field == Field::Error {
        return !matches!(&*word, "0" | "false" | "no" | "none" | "nil" | "null" | "ok");
    }
    match outcome.split_whitespace().next().and_then(|first| first.parse::<i64>().ok()) {
        Some(0) => field == Field::Outcome,
        Some(code) => !(0..400).contains(&code),
        None => {
            let is_failure = matches!(
                &*word,
                "false"
                    | "f"
                    | "no"
                    | "n"
                    | "fail"
                    | "failure"
                    | "error"
                    | "conflict"
                    | "forbidden"
                    | "timeout"
                    | "timedout"
            );
            is_failure || Kind::of(outcome) == Some(Kind::Refused)
        }
    }
}
