//! The names that logs give to the fields and events of a lock.

use crate::records::outcome::is_error;
use crate::records::{self, Meaning, OF_LOCKS, Suspicion, Timestamp, Vocabulary, named_in, plain};
use crate::words::truth_of;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    /// The lock, if the log holds several, and the scope of its name.
    Lock,
    Namespace,
    Holder,
    Token,
    Event,
    /// Shared or exclusive.
    Mode,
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

/// Names in lower case without separators. The most specific ones come first: beside a `leader`, the `node` may be the
/// one that wrote the line.
const NAMES: [(Field, &[&str]); 16] = [
    (Field::Lock, &["lock", "lockname", "lockkey", "lockid", "mutex", "resource", "key", "name"]),
    (Field::Namespace, &["namespace"]),
    (
        Field::Holder,
        &["holder", "holderidentity", "owner", "leader", "client", "process", "node", "session", "instance", "worker"],
    ),
    (
        Field::Token,
        &["token", "fencingtoken", "sequencer", "leasetransitions", "revision", "term", "epoch", "generation"],
    ),
    (Field::Event, &["action", "op", "event", "type", "state", "role"]),
    (Field::Mode, &["mode", "lockmode", "locktype", "shared", "isshared", "exclusive", "isexclusive"]),
    (Field::Outcome, &["outcome", "ok", "success", "accepted"]),
    (Field::Status, &["status", "result", "statuscode", "httpstatus", "responsecode"]),
    (Field::Error, &["error", "err"]),
    (Field::Time, &["time", "timestamp", "ts", "at", "date", "datetime"]),
    (Field::Asked, &["asked", "askedat", "requested", "requestedat"]),
    (Field::Acquired, &["acquired", "acquiredat", "acquiretime", "granted", "grantedat", "lockedat", "start"]),
    (Field::Renewed, &["renewed", "renewedat", "renewtime"]),
    (Field::Released, &["released", "releasedat", "releasetime", "unlockedat", "end"]),
    (Field::Expires, &["expires", "expiresat", "expired", "expiredat", "expiry", "validuntil"]),
    (Field::Lasts, &["ttl", "lease", "leaseduration"]),
];

impl Field {
    fn is_time(self) -> bool {
        use Field::{Acquired, Asked, Expires, Lasts, Released, Renewed, Time};
        matches!(self, Time | Asked | Acquired | Renewed | Released | Expires | Lasts)
    }

    pub(crate) fn from_name(name: &str) -> Option<Field> {
        <Field as records::Field>::named(name).map(|meaning| meaning.field)
    }
}

fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}

fn is_time(text: &str) -> bool {
    Timestamp::new(text, None).is_some()
}

const ENDS: &[Field] = &[Field::Released, Field::Expires, Field::Lasts];

impl records::Field for Field {
    const SUSPICIONS: &'static [Suspicion<Field>] = &[
        Suspicion {
            meaning: "event",
            lacks: &[Field::Event, Field::Acquired],
            by_name: (&[""], |text| Kind::from_word(text).is_some()),
            by_content: None,
        },
        Suspicion {
            meaning: "ttl",
            lacks: ENDS,
            by_name: (&["ttl", "lease", "duration", "timeout", "held", "valid"], |text| {
                text.starts_with(|first: char| first.is_ascii_digit())
            }),
            by_content: Some(|text| records::moment::duration_of(text, None).is_some()),
        },
        Suspicion {
            meaning: "token",
            lacks: &[Field::Token],
            by_name: (&["token", "fenc", "epoch", "term", "version", "rev", "gen", "seq", "index"], is_number),
            by_content: None,
        },
        Suspicion {
            meaning: "released",
            lacks: ENDS,
            by_name: (&["releas", "until", "expir", "end", "stop", "free", "left", "deadline"], is_time),
            by_content: Some(|text| {
                Timestamp::new(text, None).is_some_and(|time| time.plain().is_none_or(|number| number > 1e9))
            }),
        },
        Suspicion {
            meaning: "lock",
            lacks: &[Field::Lock],
            by_name: (
                &[
                    "lock",
                    "key",
                    "mutex",
                    "resource",
                    "lease",
                    "path",
                    "job",
                    "shard",
                    "partition",
                    "item",
                    "object",
                    "entity",
                ],
                |_| true,
            ),
            by_content: None,
        },
        Suspicion {
            meaning: "mode",
            lacks: &[Field::Mode],
            by_name: (&[""], |text| is_shared(text) == Some(true) && text.len() > 1),
            by_content: None,
        },
        Suspicion { meaning: "token", lacks: &[Field::Token], by_name: (&[], is_number), by_content: Some(is_number) },
        // `Names::finish` confirms or drops this one.
        Suspicion { meaning: "lock", lacks: &[Field::Lock], by_name: (&[], |_| false), by_content: Some(|_| true) },
    ];

    fn number(self) -> u32 {
        self as u32
    }

    fn named(name: &str) -> Option<Meaning<Field>> {
        named_in(name, &NAMES, Field::is_time)
    }
}

pub(super) static VOCABULARY: Vocabulary = Vocabulary {
    is_field: |name| Field::from_name(name).is_some(),
    is_time: |name| Field::from_name(name).is_some_and(Field::is_time),
    is_word: |word| EVENTS.iter().any(|(_, words)| words.contains(&word)),
    is_header: |names| names.iter().filter_map(|name| Field::from_name(name)).count() >= 2,
    is_record: |names| {
        names.contains(&"spec")
            || names
                .iter()
                .filter_map(|name| Field::from_name(name))
                .any(|field| matches!(field, Field::Holder | Field::Token))
    },
    presets: &OF_LOCKS,
    is_ordered_by_time: true,
    takes_outer_fields: false,
};

/// The meaning of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Asked,
    Acquired,
    Renewed,
    Released,
    /// The hold ended, however often the lock was acquired.
    Expired,
    /// A node reports that it is the leader, or that it is not.
    Leads,
    Follows,
    Began,
    Wrote,
    Read,
    /// The resource refused an access, or a process did not get the lock.
    Refused,
    /// A process was cut off from the resource.
    Fenced,
    /// The latest holder gave up the lock, and the line does not name it.
    Vacated,
}

const REFUSALS: [&str; 4] = ["refused", "rejected", "denied", "failed"];

/// The words that may stand beside a refusal. Any other, such as `not` or `over`, may change its meaning.
const BESIDE_REFUSALS: [&str; 22] = [
    "write",
    "read",
    "access",
    "put",
    "update",
    "commit",
    "request",
    "acquire",
    "acquisition",
    "lock",
    "trylock",
    "lease",
    "renew",
    "renewal",
    "extend",
    "release",
    "unlock",
    "fencing",
    "token",
    "stale",
    "old",
    "to",
];

const EVENTS: [(Kind, &[&str]); 12] = [
    (Kind::Asked, &["asked", "requested", "waiting", "acquiring"]),
    (Kind::Acquired, &["acquired", "acquire", "granted", "locked", "lock", "elected", "startedleading"]),
    (Kind::Renewed, &["renewed", "renew", "extended", "extend", "keepalive"]),
    (Kind::Released, &["released", "release", "unlocked", "unlock"]),
    (Kind::Expired, &["expired", "lost", "revoked", "resigned", "stoppedleading"]),
    (Kind::Leads, &["leader", "becameleader", "stateleader", "primary", "master", "leading"]),
    (
        Kind::Follows,
        &[
            "follower",
            "candidate",
            "precandidate",
            "becamefollower",
            "becamecandidate",
            "statefollower",
            "statecandidate",
            "secondary",
            "replica",
            "standby",
            "following",
            "looking",
        ],
    ),
    (Kind::Began, &["began", "working"]),
    (
        Kind::Wrote,
        &[
            "accessed", "access", "accepted", "write", "wrote", "written", "applied", "put", "set", "update",
            "updated", "insert", "delete", "append", "store", "save", "commit",
        ],
    ),
    (Kind::Read, &["read", "get"]),
    (Kind::Refused, &["refused", "rejected", "denied", "failed", "stale", "staletoken"]),
    (Kind::Fenced, &["fenced", "cutoff", "killed"]),
];

impl Kind {
    /// Recognises a word such as `acquired`, `started_leading` or `write_rejected`.
    pub(crate) fn from_word(word: &str) -> Option<Kind> {
        let plain = plain(word);
        let known = EVENTS.iter().find(|(_, words)| words.contains(&&*plain)).map(|(kind, _)| *kind);
        let is_refusal = || plain.len() < 50 && REFUSALS.iter().any(|word| plain.contains(word)) && is_compound(&plain);
        known.or_else(|| (!word.contains(' ') && is_refusal()).then_some(Kind::Refused))
    }

    /// True if a text has a word for an event that a rule depends on. Any message may have the noun `lock`.
    pub(crate) fn is_mentioned(text: &str) -> bool {
        text.split(|char: char| !char.is_alphabetic()).map(plain).any(|word| {
            matches!(&*word, "got" | "took" | "taken" | "obtained" | "holding" | "freed" | "releasing" | "gave")
                || word != "lock" && !matches!(Kind::from_word(&word), None | Some(Kind::Asked | Kind::Refused))
        })
    }
}

/// True if the text consists of refusals and the words beside them.
fn is_compound(text: &str) -> bool {
    text.is_empty()
        || REFUSALS.iter().chain(&BESIDE_REFUSALS).any(|word| text.strip_prefix(word).is_some_and(is_compound))
}

/// True for a `status` that is a log level or the state of a lock, and no outcome.
pub(super) fn is_level_or_state(status: &str) -> bool {
    matches!(&*plain(status), "trace" | "debug" | "info" | "notice" | "held" | "free")
}

/// Like [`is_shared`], but also reads flags such as `exclusive: false`.
pub(super) fn mode_in(name: &str, text: &str) -> Option<bool> {
    is_shared(text).or_else(|| Some(truth_of(text)? == is_shared(plain(name).trim_start_matches("is"))?))
}

/// True for the mode of a reader, false for that of a writer.
pub(super) fn is_shared(mode: &str) -> Option<bool> {
    match &*plain(mode) {
        "read" | "reader" | "shared" | "share" | "r" | "s" | "ro" | "readonly" | "readlock" | "rlock" | "locksh" => {
            Some(true)
        }
        "write" | "writer" | "exclusive" | "w" | "x" | "rw" | "readwrite" | "writelock" | "wlock" | "lockex" => {
            Some(false)
        }
        _ => None,
    }
}

/// True for an outcome after which nothing has changed, such as `false`, `timed-out` or `409 Conflict`. Returns `None`
/// for an unknown one.
pub(super) fn is_refusal(field: Field, outcome: &str) -> Option<bool> {
    if field == Field::Error {
        return Some(is_error(outcome));
    }
    let code = outcome.split_whitespace().next().and_then(|first| first.parse::<u64>().ok());
    Some(match (code, truth_of(outcome), &*plain(outcome)) {
        (Some(0), ..) if field == Field::Status => false,
        (_, Some(truth), _) => !truth,
        (Some(100..400), ..) => false,
        (Some(400..600), ..) => true,
        (.., "fail" | "failure" | "error" | "conflict" | "forbidden" | "timeout" | "timedout" | "busy") => true,
        (.., "" | "ok" | "success" | "succeeded" | "done" | "committed") => false,
        _ => Kind::from_word(outcome).or_else(|| Kind::from_word(&plain(outcome)))? == Kind::Refused,
    })
}
