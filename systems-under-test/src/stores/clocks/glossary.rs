//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::DISK;

const EVENTS: &[(&str, &str)] = &[
    ("write-stamped", "reported its stamp for a write of key {key}"),
    ("recovered-from-disk", "found {writes|write} on its disk"),
    ("stamp-refused", "refused a write whose client knew a stamp too far ahead"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new("causes-first", "Effect before its cause", "the stamps no longer tell which write came first"),
    Meaning::new(
        "concurrency-shown",
        "False order of events",
        "the stamps claim an order that does not exist, so one of the two writes is dropped as old",
    ),
    Meaning::new(
        "near-time",
        "Stamp far ahead of the clock",
        "other nodes follow this clock, and all stamps move away from the real time",
    ),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).invariants(INVARIANTS)
}
