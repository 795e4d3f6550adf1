//! The invariant that a node which lost its disk becomes a replica again. Until then it refuses all requests, so no read
//! shows that it is behind.

use std::collections::BTreeMap;

use crate::system::{Invariant, Observation, Violation};

/// **Catch-up:** at the end, each node that lost its data has received it from the others.
#[derive(Default)]
pub struct Refills {
    /// The nodes without their data, each with the position of the loss.
    empty: BTreeMap<String, usize>,
}

impl Invariant for Refills {
    fn name(&self) -> &'static str {
        "catch-up"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        match seen.event() {
            "wiped" | "corruption-found" => _ = self.empty.insert(seen.node().to_owned(), seen.position()),
            "refilled" => _ = self.empty.remove(seen.node()),
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        let Some(node) = self.empty.keys().next() else { return Ok(()) };
        Err(Violation(format!("{node} did not catch up after healing: it lost its data, and never got all of it back")))
    }

    fn evidence(&self) -> Vec<usize> {
        self.empty.values().take(1).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parts::events::TestEvent;

    #[test]
    fn every_loss_of_a_disk_needs_a_refill() {
        let mut invariant = Refills::default();
        for (event, holds) in [("wiped", false), ("refilled", true), ("wiped", false)] {
            invariant.observe(&TestEvent("n2", event, &[])).unwrap();
            assert_eq!(invariant.finish().is_ok(), holds);
        }
    }
}
