//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("promoted", "was made primary of epoch {term}"),
    ("deposed", "stepped down on learning of epoch {term}"),
    ("write-acknowledged", "acknowledged the write in entry {index}[ of epoch {term}] to the client"),
    ("appended", "added entry {index} of epoch {term} to its log"),
    ("epoch-began", "began epoch {term}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled("one-primary", "the new primary can lack writes that the old one acknowledges"),
    Meaning::untitled("loss-bounded", "writes that were acknowledged to clients can be missing from now on"),
    Meaning::untitled("copied-writes-kept", "writes that were acknowledged to clients can be missing from now on"),
    Meaning::untitled("shown-writes-kept", "a value that a client has read can disappear"),
    Meaning::untitled("writes-kept", "writes that were acknowledged to clients can be missing from now on"),
];

const HEADLINES: &[(&str, &str, &str)] =
    &[("role", "", ""), ("epoch", "", ""), ("data", "", "stored key {key}: {value}"), ("commit", "", "")];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(LOG_INVARIANTS)
}
