//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{CATCH_UP, DISK, ELECTIONS, LOG};
use crate::runtime::proof::meanings;

const EVENTS: &[(&str, &str)] = &[
    ("leadership-handed-over", "told {to} to take over in term {term}"),
    ("learner-promoted", "made {learner} a voter"),
    ("log-found-behind", "judged a candidate's log (last entry {its_end}) to be older than its own"),
    ("configuration-changed", "proposed a step of a membership change; voters after this step: {voters}"),
    ("configuration-truncated", "removed a change of the members with the entries of its log from {from} on"),
    ("older-term-on-majority", "saw an entry of an older term on a majority of disks"),
    ("sessions-expired", "removed {count|old session} of clients"),
    ("feature-used", "used a feature of its new version"),
];

const INVARIANTS: &[Meaning] =
    &[CATCH_UP, Meaning::untitled("features-known", "nodes of the older version can ignore or misread what they get")];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("role", "", ""),
    ("term", "", ""),
    ("data", "", ""),
    ("log", "", "added entry {key} to its log: {value}"),
    ("voters", "", "took {value} as the voters"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .events(ELECTIONS)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(&meanings(&super::proof::lemmas()))
}
