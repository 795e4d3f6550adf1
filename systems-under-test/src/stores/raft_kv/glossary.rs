//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, ELECTIONS, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("leadership-handed-over", "told {to} to take over in term {term}"),
    ("learner-promoted", "made {learner} a voter"),
    ("configuration-changed", "proposed a configuration with the voters {voters}"),
    ("configuration-truncated", "removed a change of the members with the entries of its log from {from} on"),
    ("older-term-on-majority", "saw an entry of an older term on a majority of disks"),
    ("sessions-expired", "removed {count|old session} of clients"),
    ("feature-used", "used a feature of its new version"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new(
        "votes",
        "Wrong election",
        "with such votes, two nodes can become leader, or one that lacks committed entries",
    )
    .with_rule("a node may vote once a term, for a candidate whose log is not behind its own"),
    Meaning::new(
        "leader-append-only",
        "Leader removed entries",
        "a leader that removes entries loses writes that it has accepted",
    ),
    Meaning::new("commitment", "Wrong majority", "what was decided without a majority can be undone by another leader")
        .with_rule("an entry may only be committed once a majority holds it"),
    Meaning::new(
        "features-known",
        "New feature used too early",
        "nodes of the older version ignore or misread what they get",
    ),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .events(EVENTS)
        .events(DISK)
        .events(ELECTIONS)
        .events(LOG)
        .invariants(INVARIANTS)
        .invariants(LOG_INVARIANTS)
}
