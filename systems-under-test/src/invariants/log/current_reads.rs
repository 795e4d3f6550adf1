//! The invariant on reads that bypass the log.

use std::collections::BTreeMap;

use crate::invariants::by_node::ByNode;
use crate::system::{Invariant, Observation, Violation};

/// **Current reads:** a read that bypasses the log waits for every entry that any node had applied when the read arrived
/// (thesis §6.4). A read that doesn't is stale as soon as one of the missing entries changes its key.
#[derive(Default)]
pub(crate) struct CurrentReads {
    /// The latest index applied by any node.
    applied: u64,
    /// For each node and each id of a pending read, the value of `applied` when the read arrived.
    pending: ByNode<BTreeMap<u64, u64>>,
}

impl Invariant for CurrentReads {
    fn name(&self) -> &'static str {
        "current-reads"
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        match observation.event() {
            "applied" if let Some(index) = observation.number("index") => self.applied = self.applied.max(index),
            "stopped" => self.pending.of(observation.node()).clear(),
            "read-begun" if let Some(read) = observation.number("read") => {
                self.pending.of(observation.node()).insert(read, self.applied);
            }
            "read-confirmed" => return self.check_confirmed(observation),
            _ => {}
        }
        Ok(())
    }
}

impl CurrentReads {
    /// Checks that a confirmed read waits at least for the latest index that any node had applied when it arrived.
    fn check_confirmed(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let Some(read) = observation.number("read") else { return Ok(()) };
        let Some(index) = observation.number("index") else { return Ok(()) };
        let Some(applied_at_arrival) = self.pending.of(observation.node()).remove(&read) else { return Ok(()) };

        if index < applied_at_arrival {
            return Err(Violation(format!(
                "{} allowed a read at index {index} of the log, although index {applied_at_arrival} had been applied before the read arrived",
                observation.node()
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn a_read_waits_for_what_was_applied_before_it_arrived() {
        for (index, is_current) in [(6, false), (7, true), (8, true)] {
            let mut reads = CurrentReads::default();
            for event in [
                TestEvent("n1", "applied", &[("index", 7)]),
                TestEvent("n2", "read-begun", &[("read", 3)]),
                TestEvent("n1", "applied", &[("index", 8)]),
            ] {
                assert_eq!(reads.observe(&event), Ok(()));
            }
            let confirmed: &[_] = &[("read", 3), ("index", index)];
            let confirmed = TestEvent("n2", "read-confirmed", Box::leak(confirmed.into()));
            assert_eq!(reads.observe(&confirmed).is_ok(), is_current, "{index}");
        }
    }
}
