//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{CATCH_UP, DISK};

const EVENTS: &[(&str, &str)] = &[
    ("cache-hit", "answered a read of key {key} from its cache"),
    ("cache-miss", "had no valid value for the key in its cache"),
    ("cache-emptied", "emptied its cache"),
    ("invalidated-during-read", "was told that a value had changed while it read that value for its cache"),
    ("stored", "stored version {version} of key {key}"),
    ("tombstone-collected", "discarded its record of the delete of key {key}"),
    ("hint-stored", "kept a write to deliver it to {home} later"),
    ("hint-replayed", "delivered a write that it had kept for {home}"),
    ("hint-expired", "gave up a write that it had kept for {home}"),
    ("replica-repaired", "changed its copy of key {key} in a repair"),
    ("replica-caught-up", "changed its copy of key {key} after a comparison with another replica"),
    ("write-identified", "gave a write of key {key} the number {nth} of writer {actor} (nodes count from 0)"),
];

const INVARIANTS: &[Meaning] = &[
    CATCH_UP,
    Meaning::new(
        "stable-answers",
        "Value on too few replicas",
        "a later read can ask replicas that do not have the new value",
    )
    .with_rule("a write must be on a quorum of the replicas before it is acknowledged or read, and stay on one"),
    Meaning::new(
        "deletions-kept",
        "Deleted value came back",
        "clients can read it again, and it can spread to the other replicas",
    )
    .with_rule("a replica must not store a version older than a tombstone that it has collected"),
    Meaning::new("cache-coherence", "Stale cache", "clients can keep getting the old value from this cache")
        .with_rule("a cache must not keep a value that was invalidated while it was read"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).invariants(INVARIANTS)
}
