//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("write-stamped", "gave a write of key {key} the timestamp {time_}, which had to exceed {replaced}"),
    ("write-stamped", "reported its stamp for a write of key {key}"),
    ("write-applied-again", "applied a write of key {key} again, which its data already included"),
    ("write-applied", "applied a write of key {key}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled("strong-convergence", "clients can now get different answers from different nodes"),
    Meaning::untitled("later-writes-win", "an acknowledged write can be lost"),
];

const HEADLINES: &[(&str, &str, &str)] = &[("data", "", "stored key {key}: {value}"), ("writes", "", "")];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(LOG_INVARIANTS)
}
