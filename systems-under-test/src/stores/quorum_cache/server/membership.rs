//! Changes of the ring, and the replicas of a key in each view.
//!
//! ```text
//!   {a b c} ──operator──► {a b c} and next {b c d} ──handover──► {b c d}
//!                          quorums of both are needed
//! ```
//!
//! # Why an acknowledged write survives
//!
//! The claim: each acknowledged write is on a write quorum of the `members` of the latest view.
//!
//! 1. One operator numbers all views, so they form one sequence. Nodes cooperate only within one *configuration*: a
//!    view, and the disks that its nodes have. A response counts only in the configuration in which it was given.
//!    (scylladb#5251 shows what happens otherwise.)
//! 2. Each view needs quorums of its `members`. So the claim stays true while they are the same, however many `next`
//!    rings the operator tries and abandons, and however many of these views a node misses.
//! 3. In a view with a `next` ring, a node hands over all that it holds, copies and hints, to all next replicas. It is
//!    *ready* once they have stored that. Until then it drops nothing that counts as a copy, so a restart finds the
//!    same to hand over. Like an acknowledgement, readiness ends with the disk ([epochs](super::super::epoch)).
//! 4. The `next` ring becomes the `members` only when the members that are not ready are fewer than any quorum. So a
//!    write from an earlier view had a ready holder, and is on all next replicas. A write from this view has a quorum of
//!    them already. And the members that stay behind in an old view can serve nobody there, as long as a quorum of that
//!    view keeps its disks.
//!
//! A lost disk is one copy less until its `refill` is complete, and a lost hint does not return at all. So a node does not
//! rely on the handover of others: what it holds for a former replica becomes hints for the present ones.

use super::super::cell::Cell;
use super::super::defects::Bug;
use super::super::operation::{Replicas, Time};
use super::super::record::Record;
use super::super::ring::{NodeId, Ring, VIRTUAL_NODES, View};
use super::{CacheEvent, Output, Server};
use crate::consensus::node_set::NodeSet;
use crate::runtime::decide;

impl Server {
    /// Handles an operator's request to install a view. Returns true if the node is ready in its present view: it has
    /// all its own data, and has completed its handover.
    pub fn operate(&mut self, view: View, time: Time, out: &mut Vec<Output>) -> bool {
        self.install_view(view, time, out);
        self.finish_step(time, out);

        self.handover.is_empty() && !self.is_refilling()
    }

    /// Installs a view if it is newer than the current one.
    pub(super) fn install_view(&mut self, mut view: View, time: Time, out: &mut Vec<Output>) {
        if view.version <= self.view.version {
            return;
        }

        if self.bug == Some(Bug::RingViewsDisjoint)
            && let Some(next) = view.next.take()
        {
            // Planted defect: the next ring takes effect at once, although its replicas do not have the data yet.
            view.members = next;
            out.push(Output::Tell(CacheEvent::DefectTriggered));
        }

        let has_missed_a_view = view.version > self.view.version + 1;
        out.push(Output::Tell(CacheEvent::View(view.version, view.members.len())));
        out.push(Output::Write(decide::write(Record::View(view.clone()))));
        self.view = view;

        let holds_copies = self.view.members.contains(&self.me) && self.replica.cells().next().is_some();
        if self.bug == Some(Bug::MissedViewDiscards) && has_missed_a_view && holds_copies && !self.is_refilling() {
            // Planted defect: the node takes its data for outdated, although it may hold one of the last copies.
            out.push(Output::Tell(CacheEvent::DefectTriggered));
            self.discard_data(out);
        }

        self.enter_view(time, out);
        self.move_operations(Bug::AnswerOfOldRing, out);
    }

    /// Begins the work of the current view. It begins again after a restart, and when any node has lost its disk.
    pub(super) fn enter_view(&mut self, time: Time, out: &mut Vec<Output>) {
        let ring_of = |members| Ring::new(members, VIRTUAL_NODES).over_zones(self.zones.clone());
        self.rings = self.view.rings().map(ring_of).collect();

        // Responses from another view do not count, and neither do the reads that rest on them.
        self.collector.restart_rounds();
        self.cache.clear();
        if self.is_refilling() {
            self.begin_refill(out);
        }

        self.redirect_hints(time, out);
        self.redirect_copies(time, out);
        self.begin_handover(time, out);
    }

    /// Moves the hints for nodes that are no longer replicas of their keys to the current replicas.
    fn redirect_hints(&mut self, time: Time, out: &mut Vec<Output>) {
        let outdated = self.hints.all().filter(|(home, key, ..)| !self.replica_set(*key).contains(*home));
        let outdated: Vec<(NodeId, u32, Cell)> =
            outdated.map(|(home, key, cell, _)| (home, key, cell.clone())).collect();

        for (home, key, cell) in outdated {
            if self.bug == Some(Bug::HintsNotHandedOver) {
                // Planted defect: the hint is dropped, although it counted as a copy.
                out.push(Output::Tell(CacheEvent::DefectTriggered));
            } else {
                self.keep_for_replicas(key, &cell, time, out);
            }

            // The old hint is removed last, so that the write survives if a power failure keeps only the first records.
            self.hints.remove(home, key);
            out.push(Output::Write(decide::write(Record::HintGone(home, key))));
        }
    }

    /// Turns the copies of keys of which this node is no longer a replica into hints for the current replicas. The node
    /// may have missed the handover, and a fault may have taken the other copies since.
    fn redirect_copies(&mut self, time: Time, out: &mut Vec<Output>) {
        let foreign = self.replica.cells().filter(|(key, _)| !self.is_replica_of(*key));
        let foreign: Vec<(u32, Cell)> = foreign.map(|(key, cell)| (key, cell.clone())).collect();

        for (key, cell) in foreign {
            self.keep_for_replicas(key, &cell, time, out);
            self.replica.forget(key);
            out.push(Output::Write(decide::write(Record::Gone(key))));
        }
    }

    fn keep_for_replicas(&mut self, key: u32, cell: &Cell, time: Time, out: &mut Vec<Output>) {
        for replica in self.replica_set(key).iter() {
            self.keep_for(replica, key, cell.clone(), time, out);
        }
    }

    /// Makes the open operations begin their phases again in the current configuration, unless this `defect` is planted.
    pub(super) fn move_operations(&mut self, defect: Bug, out: &mut Vec<Output>) {
        let keys: Vec<(u64, u32)> = self.operations.iter().map(|(id, open)| (*id, open.operation.key())).collect();

        for (id, key) in keys {
            let replicas = self.replicas(key);
            let Some(open) = self.operations.get_mut(&id) else { continue };
            open.operation.moved(replicas);
            if open.operation.is_answered() {
                continue;
            }

            if self.bug == Some(defect) {
                // Planted defect: responses from the old ring, or from a lost disk, still count towards a quorum.
                out.push(Output::Tell(CacheEvent::DefectTriggered));
            } else {
                open.operation.discard_responses();
            }
        }
    }

    /// The nodes responsible for a key: a group of replicas for each ring (two while the ring changes), and the
    /// fallback nodes.
    pub(super) fn replicas(&self, key: u32) -> Replicas {
        let groups: Vec<Vec<NodeId>> = self.rings.iter().map(|ring| self.replicas_in(ring, key).collect()).collect();
        let replicas: NodeSet = groups.iter().flatten().copied().collect();

        // A hint counts towards the quorums of both rings, so its holder must be a member whichever of them remains.
        let mut others = self.rings[0].preference(key);
        others.retain(|node| !replicas.contains(*node) && self.view.rings().all(|members| members.contains(node)));

        // A read asks the nearest replica for the value, and the other replicas only for digests.
        let nearest = if replicas.contains(self.me) { self.me } else { groups[0][0] };
        Replicas { groups, others, nearest }
    }

    /// The replicas of a key, in the current ring and in the next one.
    pub(super) fn replica_set(&self, key: u32) -> NodeSet {
        self.rings.iter().flat_map(|ring| self.replicas_in(ring, key)).collect()
    }

    /// The replicas of a key in one ring, which may have fewer than N nodes.
    pub(super) fn replicas_in<'r>(&self, ring: &'r Ring, key: u32) -> impl Iterator<Item = NodeId> + use<'r> {
        ring.clockwise(key).take(self.settings.copies(self.copies, ring.size()))
    }

    pub(super) fn is_replica_of(&self, key: u32) -> bool {
        self.replica_set(key).contains(self.me)
    }

    /// Returns a predicate for keys of which both this node and `peer` are replicas.
    pub(super) fn shared_with(&self, peer: NodeId) -> impl Fn(u32) -> bool + '_ {
        move |key| {
            let replicas = self.replica_set(key);
            replicas.contains(self.me) && replicas.contains(peer)
        }
    }
}
