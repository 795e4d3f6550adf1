//! The notes that mark the ending of a run in its history. A *round* reads every object at every node.
//!
//! ```text
//!   … faults …   earlier-reads  reads   probes  writes   last-look  reads
//! ```

use std::ops::Range;

use crate::History;
use crate::history::{EventPosition, NEVER};

/// The function of the nemesis event that marks the beginning of the final reads in a history.
pub const LAST_LOOK: &str = "last-look";
/// Marks a round that probes or another round follow.
pub const EARLIER_READS: &str = "earlier-reads";
/// Marks the beginning of the writes that follow a round.
pub const PROBES: &str = "probes";

/// True if a nemesis event with this function is one of these notes, and no fault.
pub fn is_note(function: &str) -> bool {
    matches!(function, LAST_LOOK | EARLIER_READS | PROBES)
}

/// The events of each round, in order. Each range begins with its note.
pub fn all(history: &History) -> Vec<Range<EventPosition>> {
    let mut notes = history.nemesis().iter().filter(|note| is_note(&note.function)).peekable();

    let mut rounds = Vec::new();
    while let Some(note) = notes.next() {
        if note.function != PROBES {
            rounds.push(note.position..notes.peek().map_or(NEVER, |next| next.position));
        }
    }
    rounds
}

/// The events of the last round.
pub fn last(history: &History) -> Option<Range<EventPosition>> {
    all(history).pop()
}

/// The events of the last round before the probes.
pub fn before_probes(history: &History) -> Option<Range<EventPosition>> {
    let probes = history.nemesis().iter().rfind(|note| note.function == PROBES)?;
    all(history).into_iter().find(|round| round.end == probes.position)
}
