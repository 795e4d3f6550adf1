//! The invariant on how many replicas hold the value of a response.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use crate::system::{Invariant, Observation, Violation};

use super::COPIES;

/// **Stable answers:** an acknowledged write is on as many replicas as the write quorum has; hints on other nodes do
/// not count. Where reads are atomic, a read returns only a version that a majority of the replicas holds (Attiya,
/// Bar-Noy & Dolev 1995). Otherwise a later read can miss it.
pub struct StableAnswers {
    /// The number of replicas that must have a write before it is acknowledged.
    writes: usize,
    /// True if reads are atomic.
    reads: bool,
    /// The nodes that have stored something: a lower bound for a cluster of unknown size.
    nodes: BTreeSet<String>,
    /// The smallest number of members that the ring has had. A ring of two has only two copies.
    members: usize,
    /// For each key, the latest version that each node has stored.
    stored: FxHashMap<u64, BTreeMap<String, u64>>,
    /// As `stored`, but without the versions on lost disks.
    on_disk: FxHashMap<u64, BTreeMap<String, u64>>,
    /// The nodes that have not yet restored a lost disk.
    restoring: BTreeSet<String>,
    /// For each key, the latest acknowledged version.
    acknowledged: BTreeMap<u64, u64>,
}

impl StableAnswers {
    /// Creates an instance for write quorums of this size.
    pub fn new(writes: u8, reads: bool) -> StableAnswers {
        StableAnswers {
            writes: writes.into(),
            reads,
            nodes: BTreeSet::new(),
            members: COPIES,
            stored: FxHashMap::default(),
            on_disk: FxHashMap::default(),
            restoring: BTreeSet::new(),
            acknowledged: BTreeMap::new(),
        }
    }

    /// Sets the number of replicas of each key.
    #[must_use]
    pub fn with_copies(self, copies: usize) -> StableAnswers {
        StableAnswers { members: copies, ..self }
    }

    fn copies(&self, seen: &dyn Observation) -> usize {
        seen.cluster_size().unwrap_or(self.nodes.len()).min(self.members)
    }

    /// Checks the acknowledged writes once a node has restored the data of its lost disk. If a write counted the copy
    /// on that disk, another replica still has it, and the node has restored it from there.
    fn check_restored(&self, seen: &dyn Observation) -> Result<(), Violation> {
        let node = seen.node();
        let needed = self.writes.min(self.copies(seen));
        for (key, version) in &self.acknowledged {
            let holders =
                self.on_disk.get(key).map_or(0, |on_disk| on_disk.values().filter(|held| *held >= version).count());
            // Other nodes may still be restoring their copies.
            if self.writes > 1 && holders + self.restoring.len() < needed {
                return Err(Violation(format!(
                    "{node} has restored its lost disk, but the acknowledged version {version} of key {key} is on only {holders} of the replicas"
                )));
            }
        }
        Ok(())
    }
}

impl Invariant for StableAnswers {
    fn name(&self) -> &'static str {
        "stable-answers"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        match seen.event() {
            "wiped" => {
                self.on_disk.values_mut().for_each(|on_disk| _ = on_disk.remove(seen.node()));
                self.restoring.insert(seen.node().to_owned());
            }
            "view-changed" => {
                let members = seen.number("members").map_or(self.members, |members| members as usize);
                self.members = self.members.min(members);
            }
            "refilled" => {
                self.restoring.remove(seen.node());
                return self.check_restored(seen);
            }
            _ => {}
        }
        let (Some(key), Some(version)) = (seen.number("key"), seen.number("version")) else { return Ok(()) };
        let copies = self.copies(seen);
        let stored = self.stored.entry(key).or_default();
        if seen.event() == "stored" {
            if !self.nodes.contains(seen.node()) {
                self.nodes.insert(seen.node().to_owned());
            }
            for versions in [stored, self.on_disk.entry(key).or_default()] {
                match versions.get_mut(seen.node()) {
                    Some(latest) => *latest = version.max(*latest),
                    None => _ = versions.insert(seen.node().to_owned(), version),
                }
            }
            return Ok(());
        }
        let (what, needed) = match (seen.event(), seen.number("write")) {
            ("answered", Some(1)) => ("write", self.writes.min(copies)),
            // Without a value, a read returns the version of the last collected tombstone, which may be of another key.
            ("answered", Some(0)) if self.reads && seen.number("collected").is_none() => ("read", copies / 2 + 1),
            _ => return Ok(()),
        };
        // A node that has lost its disk counts until it is restored, because it gets the version back from a replica
        // that counts, too.
        let on_disk = self.on_disk.get(&key);
        let has_it = |node: &String| {
            self.restoring.contains(node)
                || on_disk.and_then(|held| held.get(node)).is_some_and(|held| *held >= version)
        };
        let counts = |node: &String| what == "read" || self.writes < 2 || has_it(node);
        let holders = stored.iter().filter(|(node, held)| **held >= version && counts(node)).count();
        // Without a copy on a replica, there is nothing to count: the key was never written, or only fallback nodes have it.
        let is_held = stored.values().any(|held| *held == version);
        if !is_held || holders >= needed {
            if what == "write" && is_held {
                let latest = self.acknowledged.entry(key).or_default();
                *latest = version.max(*latest);
            }
            return Ok(());
        }
        Err(Violation(format!(
            "a {what} of key {key} was answered with version {version}, which only {holders} of {copies} replicas had stored, so a later read could miss it"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    #[test]
    fn a_restored_disk_has_the_writes_that_counted_it() {
        let version: &[_] = &[("key", 7), ("version", 2)];
        for is_restored in [true, false] {
            let mut answers = StableAnswers::new(2, true);
            let restored = TestEvent("n1", "stored", version);
            let answered = TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 1)]);
            let before = [TestEvent("n1", "stored", version), TestEvent("n2", "stored", version), answered];
            let after = [TestEvent("n1", "wiped", &[])].into_iter().chain(is_restored.then_some(restored));
            assert!(before.into_iter().chain(after).all(|event| answers.observe(&event).is_ok()));
            assert_eq!(answers.observe(&TestEvent("n1", "refilled", &[])).is_ok(), is_restored);
        }
    }

    #[test]
    fn an_acknowledged_write_is_not_on_a_disk_that_was_lost_and_restored_without_it() {
        let version: &[_] = &[("key", 7), ("version", 2)];
        let answered = || TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 1)]);
        for is_restored in [false, true] {
            let mut answers = StableAnswers::new(2, true);
            for node in ["n1", "n2", "n3"] {
                assert_eq!(answers.observe(&TestEvent(node, "stored", &[("key", 7), ("version", 1)])), Ok(()));
            }
            let before = [TestEvent("n1", "stored", version), TestEvent("n1", "wiped", &[])];
            let after = [TestEvent("n2", "stored", version)];
            let restored = is_restored.then_some(TestEvent("n1", "refilled", &[]));
            assert!(before.into_iter().chain(restored).chain(after).all(|event| answers.observe(&event).is_ok()));
            assert_eq!(answers.observe(&answered()).is_ok(), !is_restored);
        }
    }

    #[test]
    fn a_smaller_ring_has_fewer_copies() {
        let written = |answers: &mut StableAnswers| {
            answers.observe(&TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 1)]))
        };
        let mut answers = StableAnswers::new(3, true);
        for node in ["n1", "n2", "n3"] {
            let version: &[_] =
                if node == "n3" { &[("key", 7), ("version", 1)] } else { &[("key", 7), ("version", 2)] };
            assert_eq!(answers.observe(&TestEvent(node, "stored", version)), Ok(()));
        }
        assert!(written(&mut answers).is_err());
        assert_eq!(answers.observe(&TestEvent("n1", "view-changed", &[("version", 2), ("members", 2)])), Ok(()));
        assert_eq!(written(&mut answers), Ok(()));
    }

    #[test]
    fn an_answer_is_on_enough_replicas() {
        let stored = |node, version: &'static [(&str, u64)]| TestEvent(node, "stored", version);
        let (old, new): (&[_], &[_]) = (&[("key", 7), ("version", 1)], &[("key", 7), ("version", 2)]);
        let read = || TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 0)]);
        let write = || TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 1)]);
        let without_value =
            || TestEvent("n1", "answered", &[("key", 7), ("version", 2), ("write", 0), ("collected", 1)]);
        for (second, writes, reads, answer, is_stable) in [
            (old, 2, true, read(), false),
            (old, 2, false, read(), true),
            (old, 2, false, write(), false),
            (old, 1, false, write(), true),
            (new, 2, true, read(), true),
            (new, 2, true, write(), true),
            (new, 3, true, write(), false),
            (old, 2, true, without_value(), true),
        ] {
            let mut answers = StableAnswers::new(writes, reads);
            for event in [stored("n1", new), stored("n2", second), stored("n3", old)] {
                assert_eq!(answers.observe(&event), Ok(()));
            }
            assert_eq!(answers.observe(&answer).is_ok(), is_stable);
        }
    }
}
