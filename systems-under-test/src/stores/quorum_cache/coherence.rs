//! The invariant on near caches.

use std::collections::BTreeMap;

use litemap::LiteMap;

use crate::system::{Invariant, Observation, Violation};

/// **Cache coherence:** a value that was invalidated while it was read is never served from the cache (Nishtala et al.,
/// NSDI 2013, §3.2.1). It would stay there until the next write of the key.
#[derive(Default)]
pub struct CacheCoherence {
    /// For each node, the reads during which a newer version was announced, with that version.
    invalidated: LiteMap<String, BTreeMap<u64, u64>>,
}

impl Invariant for CacheCoherence {
    fn name(&self) -> &'static str {
        "cache-coherence"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let node = seen.node();
        if seen.event() == "stopped" {
            self.invalidated.remove(node);
        }
        let (Some(read), Some(version)) = (seen.number("read"), seen.number("version")) else { return Ok(()) };
        if seen.event() == "invalidated-during-read" {
            let newest = self.invalidated.entry(node.to_owned()).or_default().entry(read).or_default();
            *newest = version.max(*newest);
            return Ok(());
        }
        match self.invalidated.get(node).and_then(|reads| reads.get(&read)) {
            Some(newest) if seen.event() == "cache-hit" && version < *newest => Err(Violation(format!(
                "{node} served version {version} of key {} from its cache, although version {newest} had been announced to it while it read the value",
                seen.number("key").unwrap_or(0)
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
    fn a_value_invalidated_during_its_read_is_not_served() {
        let invalidated = TestEvent("n1", "invalidated-during-read", &[("read", 3), ("version", 5)]);
        let rows = [
            (TestEvent("n1", "cache-hit", &[("key", 7), ("read", 3), ("version", 4)]), false),
            (TestEvent("n1", "cache-hit", &[("key", 7), ("read", 3), ("version", 5)]), true),
            (TestEvent("n1", "cache-hit", &[("key", 7), ("read", 4), ("version", 4)]), true),
            (TestEvent("n2", "cache-hit", &[("key", 7), ("read", 3), ("version", 4)]), true),
        ];
        for (hit, is_coherent) in rows {
            let mut coherence = CacheCoherence::default();
            assert_eq!(coherence.observe(&invalidated), Ok(()));
            assert_eq!(coherence.observe(&hit).is_ok(), is_coherent);
        }
    }
}
