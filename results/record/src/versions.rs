//! The versions that the nodes of a cluster ran when a claim broke.

use std::collections::BTreeMap;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};

use crate::text::seconds;

/// A state of the cluster in which nodes ran different versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MixedVersions {
    /// The version of each node.
    pub versions: BTreeMap<String, u32>,
    /// The beginning in simulated nanoseconds.
    pub from: u64,
    /// The end. `None` if the claim broke in this state.
    pub until: Option<u64>,
}

impl MixedVersions {
    /// Describes the state: `2 on n1, 1 on n2 n3, from 0.912 s`.
    pub fn describe(&self) -> String {
        let mut nodes: LiteMap<u32, Vec<&str>> = LiteMap::new();
        for (node, version) in &self.versions {
            nodes.entry(*version).or_default().push(node);
        }
        let nodes: Vec<String> =
            nodes.iter().rev().map(|(version, nodes)| format!("{version} on {}", nodes.join(" "))).collect();
        let until = self.until.map(|until| format!(" to {}", seconds(until))).unwrap_or_default();
        format!("{}, from {}{until} s", nodes.join(", "), seconds(self.from))
    }

    /// Describes the state in a sentence about the failure.
    pub fn sentence(&self) -> String {
        let when = if self.until.is_some() { "Before the failure" } else { "At the failure" };
        format!("{when}, nodes ran different versions: {}.", self.describe())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_versions_come_first() {
        let versions = [("n1", 2), ("n2", 1), ("n3", 1)].map(|(node, version)| (node.to_owned(), version)).into();
        let mixed = MixedVersions { versions, from: 912_000_000, until: None };
        assert_eq!(mixed.describe(), "2 on n1, 1 on n2 n3, from 0.912 s");
        let ended = MixedVersions { until: Some(1_204_000_000), ..mixed };
        assert_eq!(ended.describe(), "2 on n1, 1 on n2 n3, from 0.912 to 1.204 s");
        assert!(ended.sentence().starts_with("Before the failure, nodes ran different versions: 2 on n1"));
    }
}
