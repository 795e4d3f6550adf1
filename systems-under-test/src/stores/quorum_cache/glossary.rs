//! The words in which reports describe the events and invariants.

use shakedown_system::Glossary;

use super::proof::lemmas;
use crate::description::glossary::{CATCH_UP, DISK};
use crate::runtime::proof::meanings;

const EVENTS: &[(&str, &str)] = &[
    ("cache-hit", "answered a read of key {key} from its cache"),
    ("cache-miss", "had no valid value for the key in its cache"),
    ("cache-emptied", "emptied its cache"),
    ("invalidated-during-read", "was told that a value had changed while it read that value for its cache"),
    ("stored", "stored version {version} of key {key}"),
    ("tombstone-collected", "discarded its record of the delete of key {key}"),
    ("view-changed", "installed view {version} of the ring"),
    ("hint-stored", "kept a write to deliver it to {home} later"),
    ("hint-replayed", "delivered a write that it had kept for {home}"),
    ("hint-expired", "gave up a write that it had kept for {home}"),
    ("replica-repaired", "changed its copy of key {key} in a repair"),
    ("replica-caught-up", "changed its copy of key {key} after a comparison with another replica"),
    ("write-identified", "gave a write of key {key} the number {nth} of writer {actor} (nodes count from 0)"),
];

const HEADLINES: &[(&str, &str, &str)] = &[
    ("data", "", "stored key {key}: {value}"),
    ("cached", "", "cached key {key}: {value}"),
    ("hints", "", "kept a write for another node: {value}"),
];

pub(super) fn glossary() -> Glossary {
    Glossary::default()
        .headlines(HEADLINES)
        .events(EVENTS)
        .events(DISK)
        .invariants(&[CATCH_UP])
        .invariants(&meanings(&lemmas::ALL))
}
