//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::DISK;

const EVENTS: &[(&str, &str)] = &[
    ("all-voted", "had all votes on {transaction}"),
    ("learnt-from-peer", "learned from another node how {transaction} had ended"),
    ("recovered-ended", "found on its disk that {transaction} had ended with {outcome}"),
    ("took-over", "began a ballot to end {transaction}"),
    ("gave-way", "aborted a transaction, to avoid a deadlock with an older one"),
    ("came-after-end", "received steps of a transaction that had already ended"),
    ("began-after-end", "reopened {transaction}, which had already ended"),
    ("lock-broken", "gave away the lock of key {key}, which {prepared} still needed"),
    ("spent", ""),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new("locks-kept", "Lock released too early", "another transaction can read or change the data in between")
        .with_rule("a lock must be held until its transaction has ended"),
    Meaning::new(
        "atomic-commitment",
        "Atomic commitment violated",
        "a transaction can take effect only in part, abort without need, or keep its locks for ever",
    )
    .with_rule("all participants must decide, and alike: commit only if all voted yes, abort only for a reason"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).invariants(INVARIANTS)
}
