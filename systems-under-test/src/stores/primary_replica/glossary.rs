//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};

use crate::description::glossary::{DISK, LOG, LOG_INVARIANTS};

const EVENTS: &[(&str, &str)] = &[
    ("promoted", "was made primary of term {term}"),
    ("deposed", "stepped down on learning of term {term}"),
    ("write-acknowledged", "acknowledged the write in entry {index}[ of term {term}] to the client"),
    ("epoch-began", "began term {term}"),
];

const INVARIANTS: &[Meaning] = &[
    Meaning::new(
        "one-primary",
        "Two primaries",
        "clients were told that writes had succeeded, but the new primary lacks them",
    ),
    Meaning::new(
        "loss-bounded",
        "Lost writes",
        "clients were told that writes had succeeded, but the new primary lacks them",
    ),
    Meaning::new(
        "copied-writes-kept",
        "Lost writes",
        "clients were told that writes had succeeded, but the new primary lacks them",
    ),
    Meaning::new(
        "shown-writes-kept",
        "Lost writes",
        "clients were told that writes had succeeded, but the new primary lacks them",
    ),
    Meaning::new("writes-kept", "Lost writes", "clients had been told that the lost writes had succeeded"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default().events(EVENTS).events(DISK).events(LOG).invariants(INVARIANTS).invariants(LOG_INVARIANTS)
}
