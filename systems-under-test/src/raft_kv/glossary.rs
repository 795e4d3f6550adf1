//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::parts::glossary::{DISK, ELECTIONS, LOG};

const EVENTS: &[(&str, &str)] = &[
    ("leadership-handed-over", "told {to} to take over in term {term}"),
    ("learner-promoted", "made {learner} a voter"),
    ("configuration-changed", "learned of new members: {voters}"),
    ("configuration-truncated", "removed a change of the members with the entries of its log from {from} on"),
    ("older-term-on-majority", "saw an entry of an older term on a majority of disks, which does not commit it yet"),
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
    Meaning::new("election-safety", "Two leaders", "both accept writes, and those of one of them are lost")
        .with_rule("a term may have only one leader"),
    Meaning::new(
        "leader-append-only",
        "Leader removed entries",
        "a leader that removes entries loses writes that it has accepted",
    ),
    Meaning::new(
        "leader-completeness",
        "Leader without committed data",
        "a new leader replaces the logs of the others by its own, so the missing writes are lost",
    )
    .with_rule("a new leader must have all committed entries"),
    Meaning::new("log-matching", "Logs differ", "from there on, these nodes can apply different changes")
        .with_rule("two logs with the same entry must agree on everything before it"),
    Meaning::new("commitment", "Wrong majority", "what was decided without a majority can be undone by another leader")
        .with_rule("an entry may only be committed once a majority holds it"),
    Meaning::new(
        "persistent-state",
        "Forgotten promise",
        "others count on what a node has acknowledged, also after its restart",
    )
    .with_rule("a restarted node must have its vote and all entries that it acknowledged"),
    Meaning::new("current-reads", "Stale read", "the client misses writes that had been acknowledged before it asked")
        .with_rule("a read must wait for all entries applied before it arrived"),
    Meaning::new("state-machine-safety", "Different changes applied", "the data of the nodes can now differ")
        .with_rule("all nodes must apply the same entries in the same order"),
    Meaning::new("applies-in-order", "Entry left out", "the entry that was left out is missing on this node only"),
    Meaning::new("prefix-reads", "Read of a wrong state", "the client saw a state that never existed"),
    Meaning::new(
        "features-known",
        "New feature used too early",
        "nodes of the older version ignore or misread what they get",
    ),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).events(ELECTIONS).events(LOG).invariants(INVARIANTS)
}
