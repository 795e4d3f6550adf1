//! Membership changes of the ring. Data is moved before a new node counts towards quorums.
//!
//! ```text
//!   {a b c} ──operator──► {a b c} and next {a b c d} ──all data handed over──► {a b c d}
//!                          quorums of both are needed
//! ```
//!
//! The operator installs each view on all nodes before the next one. Any two quorums of consecutive views intersect,
//! either in the old ring or in the new one. (If a new view takes effect at once, its quorums can miss those of the old
//! one: scylladb#5251.) Nodes respond to each other only if they have the same view, so a removed node that is unaware
//! of its removal finds no quorum in its old ring. For the same reason, a response counts only in the view that it was
//! given in.

use crate::consensus::node_set::NodeSet;
use crate::runtime::decide;

use super::super::merkle::Range;
use super::super::ring::token;
use super::*;

impl Server {
    /// Handles an operator's request, which installs a later view or only queries the node. Returns the node's view,
    /// and true if the node has all its own data and has handed over what belongs to others.
    pub fn operate(&mut self, later: Option<View>, time: Time, out: &mut Vec<Output>) -> (View, bool) {
        if let Some(view) = later {
            self.install_view(view, time, out);
        }
        (self.view.clone(), self.handover.is_empty() && self.lacking.is_empty())
    }

    /// Installs a view if it is newer than the current one.
    pub(super) fn install_view(&mut self, mut view: View, time: Time, out: &mut Vec<Output>) {
        if view.version <= self.view.version {
            return;
        }
        if self.bug == Some(Bug::RingViewsDisjoint)
            && let Some(next) = view.next.take()
        {
            // Planted defect: the new replicas do not have the data yet.
            view.members = next;
            out.push(Output::Tell(CacheEvent::DefectBit));
        }
        out.push(Output::Tell(CacheEvent::View(view.number(), view.members.len())));
        out.push(Output::Write(decide::write(Record::View(view.clone()))));
        let was_removed = self.view.is_far_behind(&view);
        self.view = view;
        self.apply_view(time);
        if was_removed {
            // This node missed a view. Its data may have been deleted since, and the tombstones collected.
            self.discard_data(out);
        }
        let members = self.view.all();
        if !self.lacking.is_empty() {
            self.lacking.retain(|(node, _)| members.contains(node));
            self.report_if_refilled(out);
        }
        out.push(Output::Write(decide::write(Record::Lacking(self.lacking.clone()))));
        self.redirect_hints(time, out);
        self.delete_foreign_keys(out);
        self.move_operations(out);
    }

    /// Makes the open operations continue in the current view.
    fn move_operations(&mut self, out: &mut Vec<Output>) {
        let keys: Vec<(u64, u32)> = self.operations.iter().map(|(id, open)| (*id, open.operation.key())).collect();
        for (id, key) in keys {
            let replicas = self.replicas(key);
            let Some(open) = self.operations.get_mut(&id) else { continue };
            open.operation.moved(replicas);
            if open.operation.is_answered() {
                continue;
            }

            if self.keeps_old_answers {
                out.push(Output::Tell(CacheEvent::DefectBit));
            } else {
                open.operation.discard_responses();
            }
        }
    }

    /// Moves hints for nodes that are no longer replicas of a key to the current replicas.
    fn redirect_hints(&mut self, time: Time, out: &mut Vec<Output>) {
        let kept: Vec<(NodeId, u32, Cell)> =
            self.hints.all().map(|(home, key, cell, _)| (home, key, cell.clone())).collect();
        for (home, key, cell) in kept {
            let replicas = self.homes(key);
            if replicas.contains(home) {
                continue;
            }
            for new in replicas.iter() {
                if new == self.me {
                    self.join(key, cell.clone(), false, time, out);
                } else {
                    self.store_hint(new, key, cell.clone(), time, out);
                }
            }
            self.hints.remove(home, key);
            out.push(Output::Write(decide::write(Record::HintGone(home, key))));
        }
    }

    /// Computes the rings of the current view and the data to hand over.
    pub(super) fn apply_view(&mut self, time: Time) {
        let members = [Some(&self.view.members), self.view.next.as_ref()];
        self.rings = members
            .into_iter()
            .flatten()
            .map(|members| Ring::new(members, VIRTUAL_NODES).over_zones(self.zones.clone()))
            .collect();
        self.handover.clear();
        if self.view.next.is_none() {
            return;
        }
        let keys: Vec<u32> = self.replica.cells().map(|(key, _)| key).collect();
        keys.into_iter().for_each(|key| self.hand_over(key, None, time));
    }

    /// During a change of the ring, queues this node's copy of a key for the new replicas. If a set is queued
    /// already, only its latest `change` is added, because sets can be large.
    pub(super) fn hand_over(&mut self, key: u32, change: Option<&Cell>, time: Time) {
        let replicas = self.replicas(key);
        let ([old, new], Some(cell)) = (&replicas.groups[..], self.replica.get(key)) else { return };
        if old.contains(&self.me) {
            // If the number of replicas shrinks, a new majority could consist only of nodes that missed a write. In
            // that case all new replicas get the data.
            let needs = |home: &&NodeId| new.len() < old.len() || !old.contains(home);
            for home in new.iter().filter(|home| **home != self.me).filter(needs) {
                let change =
                    change.filter(|change| matches!(change, Cell::Siblings(_)) && self.handover.has(*home, key));
                self.handover.keep(*home, key, change.unwrap_or(cell).clone(), time.now);
            }
        }
    }

    /// Deletes the keys that belong to other nodes, once the change of the ring is complete.
    pub(super) fn delete_foreign_keys(&mut self, out: &mut Vec<Output>) {
        if self.view.next.is_some() {
            return;
        }
        let foreign: Vec<u32> =
            self.replica.cells().map(|(key, _)| key).filter(|key| !self.homes(*key).contains(self.me)).collect();
        for key in foreign {
            self.replica.forget(key);
            out.push(Output::Write(decide::write(Record::Gone(key))));
        }
    }

    /// The nodes responsible for a key.
    pub(super) fn replicas(&self, key: u32) -> Replicas {
        let (mut groups, mut others) = (Vec::with_capacity(self.rings.len()), Vec::new());
        for ring in &self.rings {
            let mut nodes = ring.clockwise(key);
            groups.push(nodes.by_ref().take(self.settings.copies(self.copies, ring.size())).collect::<Vec<_>>());
            others.extend(nodes);
        }
        let is_home = |node: &NodeId| groups.iter().any(|group| group.contains(node));
        others.retain(|node| !is_home(node));
        let nearest = if is_home(&self.me) { self.me } else { groups[0][0] };
        Replicas { groups, others, nearest }
    }

    /// Returns a predicate for keys of which both this node and `peer` are replicas.
    pub(super) fn shared_with(&self, peer: NodeId) -> impl Fn(u32) -> bool + '_ {
        move |key| {
            let homes = self.homes(key);
            homes.contains(self.me) && homes.contains(peer)
        }
    }

    /// The replicas of a key, in the current ring and in the next one.
    pub(super) fn homes(&self, key: u32) -> NodeSet {
        self.rings
            .iter()
            .flat_map(|ring| ring.clockwise(key).take(self.settings.copies(self.copies, ring.size())))
            .collect()
    }

    /// All cells in a range that belong to a node.
    pub(super) fn belonging_to(&self, node: NodeId, range: Range) -> Vec<(u32, Cell)> {
        let is_shared = self.shared_with(node);
        let belongs = |key: u32| range.has(token(key)) && is_shared(key);
        self.replica.cells().filter(|(key, _)| belongs(*key)).map(|(key, cell)| (key, cell.clone())).collect()
    }

    /// Stores a range that another node has returned after this one lost its disk. Once all nodes have returned all
    /// ranges, this node has every write that was acknowledged by a quorum it was part of.
    pub(super) fn refill(
        &mut self,
        from: NodeId,
        range: Range,
        cells: Vec<(u32, Cell)>,
        time: Time,
        out: &mut Vec<Output>,
    ) {
        if !self.lacking.remove(&(from, range)) {
            return;
        }
        for (key, cell) in cells {
            self.join(key, cell, true, time, out);
        }
        out.push(Output::Write(decide::write(Record::Lacking(self.lacking.clone()))));
        self.report_if_refilled(out);
    }

    /// The number of ranges that other nodes have yet to return, or `None` if this node has all its data.
    pub(crate) fn missing_ranges(&self) -> Option<usize> {
        (!self.lacking.is_empty()).then_some(self.lacking.len())
    }

    pub(super) fn report_if_refilled(&self, out: &mut Vec<Output>) {
        if self.lacking.is_empty() {
            out.push(Output::Tell(CacheEvent::Refilled));
        }
    }
}
