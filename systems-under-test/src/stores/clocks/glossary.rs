//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::DISK;

const EVENTS: &[(&str, &str)] = &[
    ("write-stamped", "reported its stamp for a write of key {key}"),
    ("recovered-from-disk", "found {writes|write} on its disk"),
    ("stamp-refused", "refused a write whose client knew a stamp too far ahead"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled("causes-first", "a write can lose to an older one that it should replace"),
    Meaning::untitled(
        "concurrency-shown",
        "the stamps claim an order that does not exist, so a concurrent write can be dropped as old",
    ),
    Meaning::untitled("near-time", "other nodes can follow this stamp, and move away from their own clocks too"),
];

const HEADLINES: &[(&str, &str, &str)] = &[("data", "", "stored key {key}: {value}"), ("clock", "", "")];

pub(super) fn glossary() -> Glossary {
    Glossary::default().headlines(HEADLINES).events(EVENTS).events(DISK).invariants(INVARIANTS)
}
