//! **Epochs:** detection of outdated messages, however late they arrive.
//!
//! Two kinds of messages were correct when they were sent but must not take effect later:
//!
//! ```text
//!   n3 ── Stored ───────────────────────────────► n1    n3 has lost its disk since: its copy no longer counts
//!   n1 ── Store 1 ──────────────────────────────► n3    1 has been deleted since, and the tombstone collected
//! ```
//!
//! Each node therefore has an epoch, and each message carries the epochs known to its sender. A node ignores a message
//! from an older epoch of the sender than the latest it knows, as if the message had been lost. An epoch ends when a
//! node loses its disk (in the terms of Attiya, Bar-Noy and Dolev, it is then a new replica). It also ends when the
//! node confirms for the second time that a tombstone can be collected: its later messages contain nothing that the
//! tombstone deletes.
//!
//! Acknowledgements remain safe. Suppose that `n3` and another replica store a write, and `n3` loses its disk. If the
//! other replica stored the write before it restored the data of `n3`, then `n3` has the write again. If it stored the
//! write later, its acknowledgement carries the new epoch of `n3`. The coordinator then discards all responses that
//! were given without knowledge of that loss, since a hint may also have moved to the lost disk.

use litemap::LiteMap;
use serde::{Deserialize, Serialize};

use crate::runtime::process::Process;

use super::ring::NodeId;

/// An epoch of a node. Later epochs compare as greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// The generation, which grows with each disk that the node loses, and a random number that distinguishes two
    /// machines replacing the same one. Zeros for the first disk.
    disk: (u32, u32),
    /// The number of earlier epochs on this disk.
    nth: u32,
}

impl Epoch {
    /// A number that identifies the disk among all disks of the node.
    pub fn disk(self) -> u32 {
        let (_generation, random) = self.disk;
        random
    }

    /// Returns true if both epochs are on the same disk.
    pub(crate) fn is_on_disk_of(self, other: Epoch) -> bool {
        self.disk == other.disk
    }
}

/// A node's knowledge of all epochs, which every message carries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Epochs {
    /// The latest epoch of each node, except those still in their first.
    latest: LiteMap<NodeId, Epoch>,
    /// The time of the latest stamp among the tombstones that may have been collected. New writes need a later stamp,
    /// since some replicas may still hold the tombstone.
    collected: u64,
}

impl Epochs {
    /// The latest known epoch of a node.
    pub fn of(&self, node: NodeId) -> Epoch {
        self.latest.get(&node).copied().unwrap_or_default()
    }

    /// The time of the latest stamp among collected tombstones.
    pub(crate) fn collected(&self) -> u64 {
        self.collected
    }

    /// Records that a tombstone with this stamp time was collected.
    pub fn collect(&mut self, time: u64) {
        self.collected = self.collected.max(time);
    }

    /// Returns true if `others` contains nothing new: neither a later epoch of a node nor a later collected tombstone.
    pub fn include(&self, others: &Epochs) -> bool {
        if others.collected > self.collected {
            return false;
        }
        others.latest.iter().all(|(node, epoch)| *epoch <= self.of(*node))
    }

    /// Returns true if `others`, which these epochs include, know of all the same lost disks.
    pub(crate) fn has_same_disks(&self, others: &Epochs) -> bool {
        self.latest.iter().all(|(node, epoch)| epoch.is_on_disk_of(others.of(*node)))
    }

    /// Merges the knowledge of another node. Returns the nodes that are newly known to have lost their disks.
    pub fn join(&mut self, others: &Epochs) -> Vec<NodeId> {
        self.collect(others.collected);

        let mut with_lost_disk = Vec::new();
        for (&node, &theirs) in &others.latest {
            let known = self.latest.entry(node).or_default();
            if theirs.disk > known.disk {
                with_lost_disk.push(node);
            }
            if theirs > *known {
                *known = theirs;
            }
        }
        with_lost_disk
    }

    /// Starts the next epoch of a node.
    pub fn advance(&mut self, node: NodeId) {
        self.latest.entry(node).or_default().nth += 1;
    }

    /// Raises the disk generation of a replacement machine above that of all earlier machines of the same node.
    /// Otherwise, a late message could name an earlier machine's disk as the newer one, and make this machine discard
    /// its data.
    pub(super) fn skip_earlier_machines(&mut self, process: Process) {
        let epoch = self.latest.entry(process.node).or_default();
        let (generation, random) = epoch.disk;
        // The earlier generations were lost with the disk. `first_number` grows by 2^16 with each start of the node,
        // which leaves room for all disks of the earlier processes.
        epoch.disk = (generation.max(process.first_number()), random);
    }

    /// Starts the first epoch on an empty disk, after all known epochs of the node. `random` distinguishes the machine
    /// from others that replace the same one.
    pub(crate) fn replace_disk(&mut self, node: NodeId, random: u32) {
        let epoch = self.latest.entry(node).or_default();
        let (generation, _) = epoch.disk;
        *epoch = Epoch { disk: (generation + 1, random), nth: 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_disk_ends_all_its_epochs() {
        let (mut old, mut new) = (Epochs::default(), Epochs::default());
        old.advance(3);
        old.advance(3);
        new.replace_disk(3, 7);
        assert!(old.of(3) < new.of(3));
        assert_eq!(old.join(&new), [3]);
        assert_eq!(old, new);
        new.advance(3);
        assert!(old.join(&new).is_empty());
        assert_eq!(old.of(3), new.of(3));
    }
}
