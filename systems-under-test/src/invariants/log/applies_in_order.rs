//! The invariant on the order in which a node applies its log.

use shakedown_checkers::Claim;

use crate::invariants::by_node::ByNode;
use crate::system::{Invariant, Observation, Violation};

use super::WRITES_KEPT;

/// **Application in order:** a node applies every entry in sequence (§5.3), starting at the beginning of the log or
/// after its snapshot. A node that skips an entry has lost a write, even if all others have it.
#[derive(Default)]
pub(crate) struct AppliesInOrder {
    /// The last entry included in each node's state.
    applied: ByNode<u64>,
    judged: u64,
}

impl Invariant for AppliesInOrder {
    fn name(&self) -> &'static str {
        "applies-in-order"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let node = observation.node();
        match observation.event() {
            // A new process starts with an empty state or with its snapshot.
            "stopped" | "started" => *self.applied.of(node) = 0,
            "restored" if let Some(index) = observation.number("index") => *self.applied.of(node) = index,
            "applied" if let Some(index) = observation.number("index") => {
                self.judged += 1;
                let last = std::mem::replace(self.applied.of(node), index);
                if index != last + 1 {
                    return Err(Violation(format!(
                        "{node} applied index {index} of its log directly after index {last}"
                    )));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
