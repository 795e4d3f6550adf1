//! The words for events and invariants that several systems have.

use shakedown_system::Meaning;

/// Events of a node's disk.
pub(crate) const DISK: &[(&str, &str)] = &[
    ("recovered-from-disk", "found entries up to {entries} on its disk"),
    ("recovered-from-disk", "found {records|record} on its disk"),
    ("torn-record-found", "dropped a record on its disk as only partly written"),
    ("half-segment-found", "dropped a segment of its log as only partly written"),
    ("half-snapshot-found", "dropped a snapshot on its disk as only partly written"),
    ("replaced-log-found", "dropped its log, which a snapshot on its disk replaces"),
    ("corruption-found", "read damaged data from its disk"),
];

/// Events of a replicated log, and of reads from it.
pub(crate) const LOG: &[(&str, &str)] = &[
    ("appended", "added entry {index} of term {term} to its log"),
    ("acknowledged", "acknowledged entry {index}[ of term {term}]"),
    ("log-truncated", "removed its log from entry {from} on"),
    ("snapshot-installed", "replaced its data by a snapshot up to entry {index}"),
    ("snapshot-taken", "took a snapshot up to entry {index}"),
    ("snapshot-sent", "chose to send a snapshot to {to}"),
    ("read-begun", "received a read"),
    ("read-confirmed", "allowed a read of the state after entry {index}"),
    // The field `value` is only a checksum for lists, and some systems have none.
    ("read-locally", "answered a read of key {key} from its own copy[, after entry {index}]"),
    ("retry-answered-from-session", "skipped a request that it had already applied"),
    ("request-refused", "refused a request, because too many were waiting"),
    ("applied", "applied entry {index}[ to key {key}]"),
];

/// Events of elections.
pub(crate) const ELECTIONS: &[(&str, &str)] = &[
    ("voted", "voted for {candidate}[ in term {term}]"),
    ("votes-for", "chose {candidate} for its vote[ in term {term}]"),
    ("elected", "won the election of term {term}"),
    ("leader-stepped-down", "stepped down as leader[ of term {term}]"),
];

pub(crate) const CATCH_UP: Meaning =
    Meaning::untitled("catch-up", "the cluster has one copy fewer, and tolerates fewer failures")
        .with_rule("every node must catch up once the faults have ended");

/// Invariants of replicated logs.
pub(crate) const LOG_INVARIANTS: &[Meaning] = &[
    Meaning::untitled("election-safety", "both can accept writes, and those of one of them can be lost")
        .with_rule("a term may have only one leader"),
    Meaning::untitled(
        "leader-completeness",
        "a new leader can replace the logs of the others by its own, and so lose committed writes",
    )
    .with_rule("a new leader must have all committed entries"),
    Meaning::untitled("log-matching", "from there on, nodes can apply different changes")
        .with_rule("two logs with the same entry must agree on everything before it"),
    Meaning::untitled("persistent-state", "others count on what a node has acknowledged, also after its restart")
        .with_rule("a restarted node must have its vote and all entries that it acknowledged"),
    Meaning::untitled("current-reads", "the client can miss writes that had been acknowledged before it asked")
        .with_rule("a read must wait for all entries applied before it arrived"),
    Meaning::untitled("state-machine-safety", "the data of the nodes can now differ")
        .with_rule("all nodes must keep committed entries, and apply them in the same order with the same effects"),
    Meaning::untitled("applies-in-order", "this node can miss a change, or apply one twice")
        .with_rule("a node must apply each entry once, in the order of its log"),
    Meaning::untitled("prefix-reads", "a client can see a state that never existed"),
    CATCH_UP,
];
