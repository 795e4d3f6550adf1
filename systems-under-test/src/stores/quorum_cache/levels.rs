//! Quorums that depend on zones, as the consistency levels `LOCAL_ONE`, `LOCAL_QUORUM` and `EACH_QUORUM` of Cassandra do.

use std::sync::Arc;

use super::ring::NodeId;
use crate::consensus::node_set::NodeSet;
use crate::system::paths::Quorum;

/// The quorums of a mode for reads and for writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Levels {
    pub read: Quorum,
    pub write: Quorum,
}

/// The levels of a coordinator, with the zones of its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ZonedLevels {
    pub levels: Levels,
    own_zone: NodeSet,
    zones: Arc<[NodeSet]>,
}

impl Levels {
    pub(crate) fn depend_on_zones(self) -> bool {
        !matches!(self, Levels { read: Quorum::Of(_), write: Quorum::Of(_) })
    }

    /// True if each read meets each write at one of the `copies`, however these are spread over zones.
    pub(crate) fn intersect(self, copies: usize) -> bool {
        // `Local` is a majority in the coordinator's zone, and `Each` has a majority in that zone too.
        let meet_in_a_zone =
            matches!((self.read, self.write), (Quorum::Local, Quorum::Each) | (Quorum::Each, Quorum::Local));

        meet_in_a_zone || least_size(self.read, copies) + least_size(self.write, copies) > copies
    }
}

/// The smallest number of replicas in a quorum, however the `copies` are spread over zones.
fn least_size(quorum: Quorum, copies: usize) -> usize {
    match quorum {
        Quorum::Of(size) => size,
        // Majorities of all zones add up to a majority of all copies.
        Quorum::Each => copies / 2 + 1,
        // The coordinator's zone may have a single copy.
        Quorum::LocalOne | Quorum::Local => 1,
    }
}

impl ZonedLevels {
    /// Groups the nodes `0..nodes` by zone, for the coordinator `me`. `zones` has the zone of each node, or is empty if
    /// all are in one zone.
    pub(crate) fn new(levels: Levels, me: NodeId, nodes: NodeId, zones: &[usize]) -> ZonedLevels {
        let last_zone = zones.iter().copied().max().unwrap_or(0);
        let mut members = vec![NodeSet::default(); last_zone + 1];
        for node in 0..nodes {
            members[zone_of(node, zones)].insert(node);
        }

        ZonedLevels { levels, own_zone: members[zone_of(me, zones)], zones: members.into() }
    }

    /// True if the nodes that have `responded` include this quorum of the `replicas`.
    pub(crate) fn is_met(&self, quorum: Quorum, replicas: NodeSet, responded: NodeSet) -> bool {
        match quorum {
            Quorum::Of(size) => replicas.among(responded).len() >= size.min(replicas.len()),
            Quorum::LocalOne => !self.local(replicas).among(responded).is_empty(),
            Quorum::Local => has_majority(self.local(replicas), responded),
            Quorum::Each => self.zones.iter().all(|zone| {
                let in_zone = replicas.among(*zone);
                in_zone.is_empty() || has_majority(in_zone, responded)
            }),
        }
    }

    /// The replicas in the coordinator's zone. If that zone has none, all replicas count as local.
    fn local(&self, replicas: NodeSet) -> NodeSet {
        let local = replicas.among(self.own_zone);
        if local.is_empty() { replicas } else { local }
    }
}

/// Without a list of zones, all nodes are in zone 0.
fn zone_of(node: NodeId, zones: &[usize]) -> usize {
    zones.get(usize::from(node)).copied().unwrap_or(0)
}

fn has_majority(replicas: NodeSet, responded: NodeSet) -> bool {
    replicas.among(responded).len() > replicas.len() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares `intersect` with all pairs of coordinators and of sets of answers, in several layouts of five copies.
    #[test]
    fn levels_intersect_exactly_if_no_layout_separates_a_read_from_a_write() {
        const COPIES: NodeId = 5;
        let layouts =
            [[0, 0, 0, 0, 0, 1], [0, 0, 0, 1, 1, 1], [0, 0, 1, 1, 2, 2], [0, 1, 1, 1, 1, 0], [0, 1, 2, 3, 4, 5]];
        let quorums = (1..=5).map(Quorum::Of).chain([Quorum::LocalOne, Quorum::Local, Quorum::Each]);
        let replicas: NodeSet = (0..COPIES).collect();

        for (read, write) in quorums.clone().flat_map(|read| quorums.clone().map(move |write| (read, write))) {
            let levels = Levels { read, write };
            let is_met = |quorum, zones: &[usize], have| {
                (0..6).any(|me| ZonedLevels::new(levels, me, 6, zones).is_met(quorum, replicas, have))
            };
            let separates = |zones: &[usize; 6]| {
                let mut readers = (0..32).map(|bits| (0..COPIES).filter(|node| bits >> node & 1 == 1).collect());
                readers.any(|readers| is_met(read, zones, readers) && is_met(write, zones, replicas.without(readers)))
            };

            assert_eq!(levels.intersect(COPIES.into()), !layouts.iter().any(separates), "{levels:?}");
        }
    }
}
