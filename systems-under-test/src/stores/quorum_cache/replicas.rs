//! The replicas of a key, and what they have answered.

use litemap::LiteMap;
use smallvec::SmallVec;

use crate::consensus::node_set::NodeSet;
use crate::system::paths::Quorum;

use super::cell::{Cell, Digest, Value, join};
use super::levels::ZonedLevels;
use super::message::Seen;
use super::replica::NO_DIGEST;
use super::ring::NodeId;
use super::version::Stamp;

/// The nodes responsible for a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replicas {
    /// The replicas of the key; two groups while the ring changes.
    pub groups: Vec<Vec<NodeId>>,
    /// The fallback nodes, in order of preference.
    pub others: Vec<NodeId>,
    /// The replica that is asked for the value: the coordinator itself if possible.
    pub nearest: NodeId,
}

impl Replicas {
    /// The replicas of all groups.
    pub(super) fn nodes(&self) -> NodeSet {
        self.groups.iter().flatten().copied().collect()
    }

    /// Returns true if at least `size` replicas of each group have responded, or all of a smaller group.
    pub(super) fn have_quorum(&self, size: u8, has_responded: impl Fn(NodeId) -> bool) -> bool {
        self.groups.iter().all(|group| {
            let needed = usize::from(size).min(group.len());
            let count = group.iter().filter(|node| has_responded(**node)).count();
            count >= needed
        })
    }

    /// Like [`Replicas::have_quorum`], for a quorum that may depend on zones.
    pub(super) fn have_level(
        &self,
        zoned: &ZonedLevels,
        quorum: Quorum,
        has_responded: impl Fn(NodeId) -> bool,
    ) -> bool {
        let responded: NodeSet = self.nodes().iter().filter(|node| has_responded(*node)).collect();

        self.groups.iter().all(|group| {
            let replicas: NodeSet = group.iter().copied().collect();
            zoned.is_met(quorum, replicas, responded)
        })
    }
}

/// The responses of the replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Responses {
    /// The merge of all values received.
    pub newest: Option<Cell>,
    /// The first value received.
    pub first: Option<Cell>,
    /// The digest of each replica's copy.
    pub answers: LiteMap<NodeId, Digest>,
    /// The digests of the values received, sorted. A replica with one of these digests has nothing new.
    pub known: SmallVec<Digest, 2>,
    /// The replicas that were asked for their value because their digest differs.
    pub asked_for_value: NodeSet,
    /// The greatest stamp received, if only stamps were requested.
    pub stamp: Option<Stamp>,
}

impl Responses {
    /// Records a replica's response to a read request: its whole copy, the digest of the copy, or only the stamp.
    pub(crate) fn record(&mut self, from: NodeId, response: Seen) {
        match response {
            Seen::Cell(Some(cell)) => {
                self.record_as_known(from, cell.digest());
                if self.first.is_none() {
                    self.first = Some(cell.clone());
                }
                join(&mut self.newest, cell, None);
            }
            Seen::Cell(None) => self.record_as_known(from, NO_DIGEST),
            Seen::Digest(digest) => {
                self.answers.insert(from, digest);
            }
            Seen::Stamp(stamp) => {
                self.stamp = self.stamp.max(stamp);
                // Only a write asks for stamps, and it needs no value. The replica therefore counts towards the quorum
                // like one that has no cell.
                self.record_as_known(from, NO_DIGEST);
            }
        }
    }

    /// Records a replica's digest, and marks the value with that digest as received. No replica with the same digest
    /// needs to be asked for its value.
    fn record_as_known(&mut self, from: NodeId, digest: Digest) {
        self.answers.insert(from, digest);
        if let Err(position) = self.known.binary_search(&digest) {
            self.known.insert(position, digest);
        }
    }

    /// Returns true if the replica has responded and its value has been received, from itself or from another replica
    /// with the same digest.
    pub(crate) fn has_value_of(&self, node: NodeId) -> bool {
        self.answers.get(&node).is_some_and(|digest| self.known.contains(digest))
    }

    /// The nodes that have responded.
    pub(crate) fn senders(&self) -> NodeSet {
        self.answers.keys().copied().collect()
    }

    /// The nodes that have sent a digest that matches no value received.
    pub(crate) fn with_unknown_value(&self) -> NodeSet {
        let unknown = self.answers.iter().filter(|(_, digest)| !self.known.contains(digest));
        unknown.map(|(node, _)| *node).collect()
    }

    /// The nodes whose copy has this digest.
    pub(crate) fn with_digest(&self, wanted: Digest) -> NodeSet {
        let matching = self.answers.iter().filter(|(_, digest)| **digest == wanted);
        matching.map(|(node, _)| *node).collect()
    }

    /// The values of the newest cell.
    pub(crate) fn values(&self) -> Vec<Value> {
        self.newest.as_ref().map(Cell::values).unwrap_or_default()
    }

    /// The greatest stamp received, alone or as part of a cell.
    pub(crate) fn newest_stamp(&self) -> Option<Stamp> {
        let of_cells = self.newest.as_ref().and_then(Cell::stamp);
        self.stamp.max(of_cells)
    }
}
