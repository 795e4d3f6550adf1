//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    // A node that has only asked for a view already has its number, and counts as a backup.
    ("role", "counted as {role}, with its view number at {term}"),
    ("prepared", "agreed to batch {sequence}"),
    ("executed", "applied batch {sequence}[ of view {view}]"),
    ("answer-believed", "counted {answers|equal answer}, of {needed} needed"),
    ("forgery-refused", "refused a request that no client had signed"),
    ("view-change", "asked for view {view}[, with batches up to {end}]"),
    ("view-entered", "entered view {view}[, with batches up to {end}]"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::untitled("agreement", "the data of the nodes can now differ"),
    Meaning::untitled("commits-kept", "requests that the nodes had agreed on can be lost"),
    Meaning::untitled("validity", "the data can contain something that nobody asked for"),
];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("view", "", "moved to view {value}"),
    ("committed", "", "committed slot {key}: {value}"),
    ("prepared", "", "prepared slot {key}: {value}"),
    ("data", "", ""),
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
