//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, ELECTIONS, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("members-changed", "learned of new members: {voters}"),
    ("voted", "promised to reject ballots before {term}, which is a ballot of {candidate}"),
    ("elected", "won the election of ballot {term}"),
    ("acknowledged", "accepted entry {index}[ in ballot {term}]"),
    ("proposed", "proposed a value for entry {index} in ballot {term}"),
    ("value-adopted", "kept the value of an earlier ballot for entry {index}"),
    ("gap-filled", "filled entry {index}, for which nobody reported a value"),
];

const INVARIANTS: &[Meaning] = &[Meaning::untitled("agreement", "the data of the nodes can now differ")];

const HEADLINES: &[(&str, &str, &str)] =
    &[("role", "", ""), ("promised", "", ""), ("data", "", ""), ("votes", "", "accepted for slot {key}: {value}")];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .events(ELECTIONS)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(LOG_INVARIANTS)
}
