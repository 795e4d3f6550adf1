//! The words in which reports describe the events and invariants.

use shakedown_system::{Glossary, Meaning};
use shakedown_workloads::saga::ORDER_ACCEPTED;

use crate::description::glossary::DISK;

const EVENTS: &[(&str, &str)] = &[
    (ORDER_ACCEPTED, "learnt that order {order} was accepted"),
    ("step-done", "did step {step} of order {order}"),
    ("step-compensated", "undid step {step} of order {order}"),
    ("compensation-failed", "failed to undo step {step} of order {order}"),
    ("turned-back", "began to undo order {order}"),
];

const INVARIANTS: &[Meaning] =
    &[Meaning::untitled("sagas-whole", "an order can end with missing, repeated or unwanted effects")];

const HEADLINES: &[(&str, &str, &str)] =
    &[("sagas", "", "moved saga {key} to {value}"), ("steps", "", "marked step {key} as {value}"), ("effects", "", "")];

pub(super) fn glossary() -> Glossary {
    Glossary::default().headlines(HEADLINES).events(EVENTS).events(DISK).invariants(INVARIANTS)
}
