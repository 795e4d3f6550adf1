//! The work that a node must repeat on a timer, such as heartbeats. A node that omits it makes no step to judge.
//!
//! A proof derives the duties from the records and messages that it has seen, not from the node's own timers.

use std::collections::BTreeMap;
use std::time::Duration;

/// A duty may be noticed this much later than it arises.
const AUDIT_PERIOD: Duration = Duration::from_millis(100);

pub(crate) trait Duty: Copy + Ord {
    /// The longest time until the node must fulfil it, on its own clock.
    fn limit(self, nodes: u32) -> Duration;
}

#[derive(Clone)]
pub(crate) struct Duties<D> {
    /// The duties of the last audit that the node has not fulfilled since, each with the time of its first audit.
    open: BTreeMap<D, Duration>,
    next_audit: Duration,
}

impl<D> Default for Duties<D> {
    fn default() -> Duties<D> {
        Duties { open: BTreeMap::new(), next_audit: Duration::ZERO }
    }
}

impl<D: Duty> Duties<D> {
    /// Also call it for a duty that ends, if an equal one can arise before the next audit.
    pub(crate) fn fulfil(&mut self, duty: D) {
        self.open.remove(&duty);
    }

    pub(crate) fn needs_audit(&self, now: Duration) -> bool {
        now >= self.next_audit
    }

    /// Takes all duties that the node has now. Returns one that is overdue, with its age in milliseconds.
    pub(crate) fn audit(&mut self, duties: Vec<D>, now: Duration, nodes: u8) -> Option<(D, u128)> {
        let earlier = std::mem::take(&mut self.open);
        self.open.extend(duties.into_iter().map(|duty| (duty, earlier.get(&duty).copied().unwrap_or(now))));
        self.next_audit = now + AUDIT_PERIOD;

        let (duty, since) = self.open.iter().find(|(duty, since)| now > **since + duty.limit(nodes.into()))?;
        Some((*duty, (now - *since).as_millis()))
    }
}
