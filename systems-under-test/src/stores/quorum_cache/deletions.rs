//! The invariant on deleted values.

use std::collections::BTreeMap;

use litemap::LiteMap;

use crate::system::{Invariant, Observation, Violation};

/// **Deletions:** a replica that has collected a tombstone never stores an older version of the key again. Without the
/// tombstone, that value would stay forever.
#[derive(Default)]
pub struct Deletions {
    /// For each node, the versions of the tombstones that it has collected, by key.
    collected: LiteMap<String, BTreeMap<u64, u64>>,
}

impl Invariant for Deletions {
    fn name(&self) -> &'static str {
        "deletions-kept"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let node = seen.node();
        let (Some(key), Some(version)) = (seen.number("key"), seen.number("version")) else { return Ok(()) };
        if seen.event() == "tombstone-collected" {
            self.collected.entry(node.to_owned()).or_default().insert(key, version);
        }
        match self.collected.get(node).and_then(|keys| keys.get(&key)) {
            Some(deleted) if seen.event() == "stored" && version < *deleted => Err(Violation(format!(
                "{node} stored version {version} of key {key}, although version {deleted} deleted it and {node} had collected that tombstone"
            ))),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn a_deleted_value_does_not_return() {
        let stored = |version| TestEvent("n1", "stored", version);
        for (version, is_allowed) in [
            (&[("key", 7), ("version", 4)], false),
            (&[("key", 7), ("version", 6)], true),
            (&[("key", 8), ("version", 4)], true),
        ] {
            let mut deletions = Deletions::default();
            assert_eq!(deletions.observe(&stored(&[("key", 7), ("version", 4)])), Ok(()));
            let collected = TestEvent("n1", "tombstone-collected", &[("key", 7), ("version", 5)]);
            assert_eq!(deletions.observe(&collected), Ok(()));
            assert_eq!(deletions.observe(&stored(version)).is_ok(), is_allowed);
        }
    }
}
