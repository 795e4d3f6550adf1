//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("role", "became {role}[ with token {term}]"),
    ("lock-asked", "asked for the lock"),
    ("lock-granted", "granted the request of {holder} for the lock, with token {token}"),
    ("lock-released", "withdrew its grant to {holder}, as {by} had asked"),
    ("token-accepted", "accepted an access of {holder} with token {token}"),
    ("token-refused", "refused an access of {holder} with token {token}"),
    ("fenced", "cut {holder} off from the data"),
    ("fencing-failed", "failed to cut {holder} off from the data"),
    ("fenced-access-refused", "refused an access of {holder}, which is cut off"),
    ("work-began", "began to work with token {token}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled(
        "successor-waits",
        "two nodes can work with the same data at once, and overwrite each other's changes",
    ),
    Meaning::untitled(
        "one-holder",
        "two nodes can work with the same data at once, and overwrite each other's changes",
    ),
    Meaning::untitled("fenced", "a former holder can overwrite what its successor has done"),
    Meaning::untitled("tokens-grow", "the data cannot tell a former holder from the current one"),
    Meaning::untitled(
        "one-side-lives",
        "both sides can be cut off from the data, until one rejoins under a new identity",
    ),
];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("lock", "", ""),
    ("token", "", ""),
    ("granted", "", "granted the lock: {value}"),
    ("content", "", "changed the data to {value}"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(LOG_INVARIANTS)
}
