//! The words for events that several systems emit.

/// Events of a node's disk.
pub const DISK: &[(&str, &str)] = &[
    ("recovered-from-disk", "found entries up to {entries} on its disk"),
    ("recovered-from-disk", "found {records|record} on its disk"),
    ("torn-record-found", "found a record on its disk that had only been written in part"),
    ("corruption-found", "found damaged data on its disk"),
];

/// Events of a replicated log, and of reads from it.
pub const LOG: &[(&str, &str)] = &[
    ("appended", "added entry {index} of term {term} to its log"),
    ("acknowledged", "acknowledged entry {index}[ of term {term}]"),
    ("log-truncated", "removed its log from entry {from} on"),
    ("snapshot-installed", "replaced its data by a snapshot up to entry {index}"),
    ("snapshot-taken", "took a snapshot up to entry {index}"),
    ("snapshot-sent", "sent a snapshot to {to}"),
    ("read-begun", "received a read"),
    ("read-confirmed", "answered a read from the state after entry {index}"),
    ("read-locally", "answered a read of key {key} from its own copy: {value}"),
    ("read-locally", "answered a read of key {key} from its own copy: nothing"),
    ("retry-answered-from-session", "answered a repeated request without applying it again"),
    ("request-refused", "refused a request, because too many were waiting"),
    ("applied", "applied entry {index}[: key {key} = {value}]"),
];

/// Events of elections.
pub const ELECTIONS: &[(&str, &str)] = &[
    ("voted", "voted for {candidate}[ in term {term}]"),
    ("votes-for", "sent its vote to {candidate}[ in term {term}]"),
    ("elected", "won the election of term {term}"),
    ("leader-stepped-down", "stepped down as leader of term {term}"),
];
