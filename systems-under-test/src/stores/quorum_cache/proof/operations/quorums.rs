//! The sets of nodes that suffice for a read or a write. A group is the replicas of a key in one ring.

use crate::consensus::node_set::NodeSet;
use crate::stores::quorum_cache::levels::Levels;
use crate::stores::quorum_cache::proof::Judge;
use crate::stores::quorum_cache::ring::NodeId;
use crate::system::paths::Quorum;

impl Judge<'_, '_> {
    /// A read needs a quorum of each ring.
    pub(super) fn is_read_quorum(&self, nodes: NodeSet, key: u32) -> bool {
        let system = &self.cluster.system;
        let groups = self.replica_groups(key);

        if self.is_sloppy() {
            groups.into_iter().all(|group| is_sloppy_quorum(nodes, group, system.settings.reads.into()))
        } else {
            let quorum = system.quorums().read;
            groups.into_iter().all(|group| self.is_quorum(nodes, group, quorum, self.step.host.me))
        }
    }

    /// True if the nodes suffice for a write to `group`, the replicas of a key in one ring.
    pub(super) fn is_write_quorum(&self, nodes: NodeSet, group: NodeSet) -> bool {
        self.is_write_quorum_for(self.step.host.me, nodes, group)
    }

    /// The same for any coordinator.
    pub(crate) fn is_write_quorum_for(&self, coordinator: NodeId, nodes: NodeSet, group: NodeSet) -> bool {
        let system = &self.cluster.system;
        if self.is_sloppy() {
            is_sloppy_quorum(nodes, group, system.settings.writes.into())
        } else {
            self.is_quorum(nodes, group, system.quorums().write, coordinator)
        }
    }

    /// True if the nodes suffice for a read or a write of some coordinator, as replicas among these members.
    pub(crate) fn is_quorum_anywhere(&self, nodes: NodeSet, members: NodeSet) -> bool {
        let Levels { read, write } = self.cluster.system.quorums();
        let suffices = |quorum| (0..self.step.host.nodes()).any(|node| self.is_quorum(nodes, members, quorum, node));
        suffices(read) || suffices(write)
    }

    /// True if the nodes include this quorum of the replicas in `group`.
    fn is_quorum(&self, nodes: NodeSet, group: NodeSet, quorum: Quorum, coordinator: NodeId) -> bool {
        match quorum {
            Quorum::Of(needed) => includes_enough(nodes, group, needed),
            Quorum::LocalOne => includes_enough(nodes, self.local_replicas(coordinator, group), 1),
            Quorum::Local => includes_majority(nodes, self.local_replicas(coordinator, group)),
            // A majority in each zone that has a replica.
            Quorum::Each => group.iter().all(|replica| includes_majority(nodes, self.in_zone_of(replica, group))),
        }
    }

    /// The replicas in the coordinator's zone. If that zone has none, all replicas count as local.
    fn local_replicas(&self, coordinator: NodeId, group: NodeSet) -> NodeSet {
        let local = self.in_zone_of(coordinator, group);
        if local.is_empty() { group } else { local }
    }

    /// The members of a group that share their zone with a node.
    fn in_zone_of(&self, node: NodeId, group: NodeSet) -> NodeSet {
        let zones = &self.step.host.terms.zones;
        let zone = zones.get(usize::from(node));
        group.iter().filter(|member| zones.get(usize::from(*member)) == zone).collect()
    }
}

/// In a sloppy quorum, nodes outside the group count too.
fn is_sloppy_quorum(nodes: NodeSet, group: NodeSet, needed: usize) -> bool {
    nodes.len() >= needed.min(group.len())
}

fn includes_majority(nodes: NodeSet, group: NodeSet) -> bool {
    includes_enough(nodes, group, group.len() / 2 + 1)
}

/// True if the nodes include `needed` members of a group, or all members of a smaller group.
fn includes_enough(nodes: NodeSet, group: NodeSet, needed: usize) -> bool {
    nodes.among(group).len() >= needed.min(group.len())
}
