//! The invariant that a node which lost its disk becomes a replica again. Until then it refuses all requests, so no read
//! shows that it is behind.

use std::collections::{BTreeMap, BTreeSet};

use crate::system::{Invariant, Observation, Violation};

/// **Catch-up:** at the end, each node that lost its data has received it from the others.
#[derive(Default)]
pub(crate) struct Refills {
    /// The nodes without their data, each with the position of the loss.
    without_data: BTreeMap<String, usize>,
    /// The nodes among them that may still have their data. A process can die after a wrong read, before it has
    /// discarded anything, and the next process can find the disk intact.
    maybe_intact: BTreeSet<String>,
}

impl Invariant for Refills {
    fn name(&self) -> &'static str {
        "catch-up"
    }

    /// Tracks which nodes have lost their data and have not got it back yet. Only `finish` reports a violation.
    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let node = observation.node();
        match observation.event() {
            "wiped" => {
                self.maybe_intact.remove(node);
                self.without_data.insert(node.to_owned(), observation.position());
            }
            "corruption-found" => {
                // The node is about to discard its disk. If the damage was only a wrong read and the node crashes
                // first, the next process finds the disk intact. That helps only if the disk was complete before.
                let had_all_data = !self.without_data.contains_key(node);
                if had_all_data {
                    self.maybe_intact.insert(node.to_owned());
                }
                self.without_data.insert(node.to_owned(), observation.position());
            }
            "recovered-from-disk" => {
                let was_maybe_intact = self.maybe_intact.remove(node);
                if was_maybe_intact && observation.number("missing_ranges").is_none() {
                    // The node has restarted with all its data, so it never discarded the disk.
                    self.without_data.remove(node);
                }
            }
            "refilled" => {
                // The other nodes have returned all data.
                self.maybe_intact.remove(node);
                self.without_data.remove(node);
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        let Some(node) = self.without_data.keys().next() else { return Ok(()) };
        Err(Violation(format!("{node} did not catch up after healing: it lost its data, and never got all of it back")))
    }

    /// The position of the event at which the node named in the violation, the first one, lost its data.
    fn evidence(&self) -> Vec<usize> {
        self.without_data.values().take(1).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn only_a_disk_that_proves_intact_needs_no_refill() {
        let rows: [(_, &[_], _); 3] = [
            ("corruption-found", &[], true),
            ("corruption-found", &[("missing_ranges", 8)], false),
            ("wiped", &[], false),
        ];
        for (loss, fields, holds) in rows {
            let mut invariant = Refills::default();
            invariant.observe(&TestEvent("n2", loss, &[])).unwrap();
            invariant.observe(&TestEvent("n2", "recovered-from-disk", fields)).unwrap();
            assert_eq!(invariant.finish().is_ok(), holds, "{loss} {fields:?}");
        }
    }

    #[test]
    fn every_loss_of_a_disk_needs_a_refill() {
        let mut invariant = Refills::default();
        for (event, holds) in [("wiped", false), ("refilled", true), ("wiped", false)] {
            invariant.observe(&TestEvent("n2", event, &[])).unwrap();
            assert_eq!(invariant.finish().is_ok(), holds);
        }
    }
}
