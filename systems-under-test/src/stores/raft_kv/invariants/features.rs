//! The invariant on when nodes may use the features of a new version.

use std::collections::{BTreeMap, BTreeSet};

use crate::system::{Invariant, Observation, Violation};

/// **Features known:** no node uses a feature of version 2 while another one still runs version 1. A node that was rolled
/// back and refuses to start does not count.
#[derive(Default)]
pub(crate) struct FeaturesKnown {
    /// The installed version of each node that was upgraded.
    versions: BTreeMap<String, u64>,
    /// The nodes that took part in the cluster with version 1, and have not been upgraded since.
    running_version_1: BTreeSet<String>,
}

impl Invariant for FeaturesKnown {
    fn name(&self) -> &'static str {
        "features-known"
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let node = observation.node();
        match observation.event() {
            "installed" if let Some(version) = observation.number("version") => {
                self.versions.insert(node.to_owned(), version);
                self.running_version_1.remove(node);
            }
            // A `role` event shows that the node takes part in Raft. A node that refuses to start after a rollback
            // emits none, and so does not count as running version 1.
            "role" if self.version_of(node) == 1 => {
                self.running_version_1.insert(node.to_owned());
            }
            "feature-used" => {
                if let Some(old) = self.running_version_1.first() {
                    return Err(Violation(format!("{node} used a feature of version 2 while {old} ran version 1")));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl FeaturesKnown {
    /// Every node has version 1 until another one is installed.
    fn version_of(&self, node: &str) -> u64 {
        self.versions.get(node).copied().unwrap_or(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn every_node_must_know_a_feature_before_it_is_used() {
        let upgraded = |node| TestEvent(node, "installed", &[("version", 2)]);
        let (role, used) = (|node| TestEvent(node, "role", &[]), || TestEvent("n1", "feature-used", &[]));
        let rows = [
            (vec![role("n1"), role("n2"), upgraded("n1"), used()], false),
            (vec![role("n1"), role("n2"), upgraded("n1"), upgraded("n2"), role("n2"), used()], true),
            (vec![upgraded("n1"), TestEvent("n2", "installed", &[("version", 1)]), used()], true),
        ];
        for (events, is_kept) in rows {
            let mut known = FeaturesKnown::default();
            assert_eq!(events.iter().all(|event| known.observe(event).is_ok()), is_kept);
        }
    }
}
