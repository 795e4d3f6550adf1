//! The times in which the faults of a run have kept a node from serving. Requests that fail then say nothing about it.

use std::collections::BTreeMap;
use std::ops::Range;

/// In nanoseconds.
#[derive(Default)]
pub(crate) struct Downtimes {
    past: Vec<Range<u64>>,
    /// The nodes that are not ready, each with the time of its stop.
    present: BTreeMap<usize, u64>,
}

impl Downtimes {
    /// For a run whose clients are busy only around its faults, and retry until the system serves.
    pub(crate) fn throughout() -> Downtimes {
        Downtimes { present: [(0, 0)].into(), ..Downtimes::default() }
    }

    pub(crate) fn begin(&mut self, node: usize, now: u64) {
        self.present.entry(node).or_insert(now);
    }

    pub(crate) fn end(&mut self, node: usize, now: u64) {
        self.past.extend(self.present.remove(&node).map(|since| since..now));
    }

    /// True if some node was not ready. A service also fails while its database is down, so any node counts.
    pub(crate) fn contain(&self, time: u64) -> bool {
        self.past.iter().any(|downtime| downtime.contains(&time)) || self.present.values().any(|since| *since <= time)
    }
}
