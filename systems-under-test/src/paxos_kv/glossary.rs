//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::parts::glossary::{DISK, ELECTIONS, LOG};

const EVENTS: &[(&str, &str)] = &[
    ("members-changed", "learned of new members: {voters}"),
    ("proposed", "proposed a value for entry {index} in term {term}"),
    ("value-adopted", "took over the value of entry {index} that others had reported"),
    ("gap-filled", "filled entry {index}, for which nobody reported a value"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new("agreement", "Agreement violated", "the data of the nodes can now differ"),
    Meaning::new("current-reads", "Stale read", "the client misses writes that had been acknowledged before it asked")
        .with_rule("a read must wait for all entries applied before it arrived"),
    Meaning::new("applies-in-order", "Entry left out", "the entry that was left out is missing on this node only"),
    Meaning::new("prefix-reads", "Read of a wrong state", "the client saw a state that never existed"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).events(ELECTIONS).events(LOG).invariants(INVARIANTS)
}
