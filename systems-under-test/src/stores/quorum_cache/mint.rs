//! The unique identifiers of a coordinator's writes: stamps, dots and counter totals.
//!
//! Every key remembers each actor that has written a dot or a count to it. An actor is therefore a disk, not a process:
//! otherwise each restart would add an entry to every key that is written afterwards. Its counters are stored on that
//! disk.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::version::{Actor, Dot, Stamp};

/// The identifiers that an actor has used for a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Given {
    /// The number of the last dot.
    dots: u32,
    /// The total of all increments of a counter.
    added: u64,
    /// The total of all decrements.
    taken: u64,
}

/// The generator of identifiers for the writes that a node coordinates.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Mint {
    /// The actor for stamps. Keys do not remember these actors, so each process can have its own.
    process: Actor,
    /// The number of stamps that this process has created.
    stamps: u32,
    /// The actor for dots and counts.
    actor: Actor,
    given: BTreeMap<u32, Given>,
    /// The keys whose latest counters are not on the disk yet.
    unsaved: BTreeSet<u32>,
}

impl Mint {
    /// Creates a generator. `process` is the author of its stamps, and `actor`, which stands for the disk, is the
    /// author of its dots and counts. `given` holds the counters of each key as stored on that disk.
    pub fn new(process: Actor, actor: Actor, given: BTreeMap<u32, Given>) -> Mint {
        Mint { process, stamps: 0, actor, given, unsaved: BTreeSet::new() }
    }

    /// Switches to a new actor after the disk was lost, so that no identifier is used twice.
    pub(crate) fn replace_actor(&mut self, actor: Actor) {
        self.actor = actor;
        self.given.clear();
        self.unsaved.clear();
    }

    /// Returns a unique stamp with this time.
    pub(crate) fn stamp(&mut self, time: u64) -> Stamp {
        self.stamps += 1;
        Stamp { time, actor: self.process, nth: self.stamps }
    }

    /// Returns a unique identifier (a dot) for a write of a key: this actor and its next number for the key.
    pub(crate) fn dot(&mut self, key: u32) -> Dot {
        let actor = self.actor;
        let given = self.counters_to_change(key);
        given.dots += 1;
        Dot { actor, nth: given.dots }
    }

    /// Adds `by` to the PN-counter of a key. Returns this actor with its total increments and total decrements.
    pub fn count(&mut self, key: u32, by: i64) -> (Actor, (u64, u64)) {
        let actor = self.actor;
        let given = self.counters_to_change(key);
        if by >= 0 {
            given.added += by.unsigned_abs();
        } else {
            given.taken += by.unsigned_abs();
        }
        (actor, (given.added, given.taken))
    }

    /// Returns the counters of a key, and notes that they must be saved.
    fn counters_to_change(&mut self, key: u32) -> &mut Given {
        self.unsaved.insert(key);
        self.given.entry(key).or_default()
    }

    /// Returns the latest write identifier (dot) that these counters of a key have produced, if any.
    pub(crate) fn last_dot(&self, given: Given) -> Option<Dot> {
        if given.dots == 0 {
            return None;
        }
        Some(Dot { actor: self.actor, nth: given.dots })
    }

    /// The counters of all keys.
    pub fn given(&self) -> &BTreeMap<u32, Given> {
        &self.given
    }

    /// Returns the counters that changed since the last call. They must be durable before any message with the new
    /// identifiers is sent.
    pub(crate) fn take_unsaved(&mut self) -> Vec<(u32, Given)> {
        if self.unsaved.is_empty() {
            return Vec::new();
        }

        let keys = std::mem::take(&mut self.unsaved);
        keys.into_iter().map(|key| (key, self.given[&key])).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_process_continues_the_numbering_of_its_disk() {
        let (actor, process) = (Actor { node: 1, life: 0 }, |life| Actor { node: 1, life });
        let mut first = Mint::new(process(7), actor, BTreeMap::new());
        assert_eq!((first.dot(3).nth, first.dot(3).nth, first.count(4, -2)), (1, 2, (actor, (0, 2))));
        let saved = first.take_unsaved();
        assert_eq!(saved.len(), 2);
        assert!(first.take_unsaved().is_empty());
        let mut second = Mint::new(process(8), actor, saved.into_iter().collect());
        assert_eq!((second.dot(3), second.count(4, 5)), (Dot { actor, nth: 3 }, (actor, (5, 2))));
        assert_ne!(first.stamp(1), second.stamp(1));
    }
}
