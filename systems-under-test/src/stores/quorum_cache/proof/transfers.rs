//! Data on its way to another node: as a hint (Dynamo §4.6), to the replicas of a new ring (§4.9), or back to a node that
//! has lost its disk.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::lemmas::{CURRENT_ANSWERS, TRANSFERS};
use super::version::Version;
use super::written::includes;
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Duties, PERSISTENT_STATE, Position, Promise, require};
use crate::stores::quorum_cache::Hints;
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::epoch::Epochs;
use crate::stores::quorum_cache::merkle::Range;
use crate::stores::quorum_cache::ring::{NodeId, View, token};

/// A view with two rings, and the nodes that have handed over their data in it.
#[derive(Clone)]
pub struct Handover {
    view: View,
    ready: NodeSet,
}

#[derive(Clone, Default)]
pub struct Transfers {
    /// The ranges that other nodes have yet to return.
    awaited: BTreeSet<(NodeId, Range)>,
    /// By recipient and id, the key of each offer and the last record before it.
    offers: FxHashMap<(NodeId, u64), (u32, Position)>,
    /// By recipient and key, the last record before an offer that was acknowledged in this view.
    delivered: BTreeMap<(NodeId, u32), Position>,
    /// The epochs that the message of this step has carried, if they differ from the node's.
    heard: Option<Epochs>,
    /// True from a gap in the views until the node discards its data.
    has_missed_view: bool,
    /// True if this step has made some answers void.
    pub has_voided_answers: bool,
}

impl Transfers {
    pub fn awaiting(awaited: BTreeSet<(NodeId, Range)>) -> Transfers {
        Transfers { awaited, ..Transfers::default() }
    }
}

impl Judge<'_, '_> {
    pub fn has_its_data(&self) -> bool {
        self.process.transfers.awaited.is_empty()
    }

    fn discard_answers(&mut self, is_void: impl Fn(NodeId) -> bool) {
        let me = self.step.host.me;
        self.process.operations.iter_mut().for_each(|(_, operation)| operation.discard_answers(&is_void, me));
        self.process.transfers.has_voided_answers = true;
    }

    pub fn learn_epochs(&mut self, heard: &Epochs) {
        let known = &self.server.epochs;
        self.discard_answers(|node| heard.of(node) > known.of(node) && !heard.of(node).is_on_disk_of(known.of(node)));
        self.process.transfers.heard = Some(heard.clone());
    }

    pub fn judge_transfers(&mut self) {
        let nodes = self.step.host.nodes();
        let known = &self.server.epochs;
        if let Some(heard) = self.process.transfers.heard.take() {
            require!(self.step, CURRENT_ANSWERS, includes(known, &heard, nodes), "ignored a newer epoch in a message");
            require!(
                self.step,
                PERSISTENT_STATE,
                (0..nodes).all(|node| known.of(node).is_on_disk_of(self.process.written.epochs.of(node))),
                "learnt of a lost disk without a record of it"
            );
        }

        let has_missed_view = std::mem::take(&mut self.process.transfers.has_missed_view);
        require!(self.step, TRANSFERS, !has_missed_view, "missed a view, but kept its data");
    }

    // Hints.

    pub fn note_offer(&mut self, to: NodeId, id: u64, key: u32) {
        self.judge_id(id);
        self.process.transfers.offers.entry((to, id)).or_insert((key, self.process.written.last));
    }

    pub fn receive_delivery(&mut self, from: NodeId, id: u64) -> Input {
        let Transfers { offers, delivered, .. } = &mut self.process.transfers;
        if let Some((key, position)) = offers.remove(&(from, id)) {
            let latest = delivered.entry((from, key)).or_default();
            *latest = position.max(*latest);
        }
        Input::Other
    }

    pub fn is_delivered(&self, to: NodeId, key: u32, position: Position) -> bool {
        self.process.transfers.delivered.get(&(to, key)) >= Some(&position)
    }

    /// Judges the removal of a hint, or its replacement by a cell. Only a hint that counts as a copy must not be lost.
    pub fn judge_end_of_hint(&mut self, home: NodeId, key: u32, replacement: Option<&Cell>) {
        if self.cluster.system.settings.hints != Hints::Count {
            return;
        }
        let Some(hint) = self.process.written.hints.get(&(key, home)) else { return };

        let me = self.step.host.me;
        let is_passed_on =
            |node: NodeId| node != home && self.holder_of(key, &hint.version, (node != me).then_some(node)).is_some();
        let is_kept = match replacement {
            Some(cell) => Version::of(cell).covers(&hint.version),
            None if self.is_delivered(home, key, hint.position) => true,
            None => self.groups(key).iter().all(|group| group.iter().all(is_passed_on)),
        };
        let name = self.step.host.name(home);
        require!(self.step, TRANSFERS, is_kept, "dropped a write of key {key} for {name} before it was delivered");
    }

    // Changes of the ring.

    pub fn judge_view(&mut self, view: &View) {
        let earlier = &self.process.written.view;
        let number = view.number();
        require!(self.step, TRANSFERS, view.version > earlier.version, "went back to view {number}");
        self.process.transfers.has_missed_view = number > earlier.number() + 1;

        let rings = [Some(&view.members), view.next.as_ref()];
        require!(
            self.step,
            TRANSFERS,
            self.server.rings.iter().map(|ring| &ring.machines).eq(rings.into_iter().flatten()),
            "uses other rings than those of view {number}"
        );

        if view.next.is_some() {
            self.cluster
                .handovers
                .entry(view.version)
                .or_insert(Handover { view: view.clone(), ready: NodeSet::default() });
        } else {
            require!(
                self.step,
                TRANSFERS,
                self.cluster.handovers.values().any(|handover| self.leads_to(handover, view)),
                "moved to the ring of {} before enough old members had handed over their data",
                self.step.host.names(&view.members)
            );
        }

        let members = view.all();
        self.process.transfers.awaited.retain(|(node, _)| members.contains(node));
        self.process.transfers.delivered.clear();
        self.process.spreading.clear();
        self.discard_answers(|_| true);
        self.judge_fresh_start();
    }

    /// Each write quorum of the old ring must include a node that has handed over its data.
    fn leads_to(&self, Handover { view: both, ready }: &Handover, view: &View) -> bool {
        let absent = both.members.iter().filter(|node| !ready.contains(**node)).count();
        both.number() + 1 == view.number()
            && both.next.as_ref() == Some(&view.members)
            && absent < both.members.len().min(self.cluster.system.settings.writes.into())
    }

    /// Judges an answer to the operator.
    pub fn judge_readiness(&mut self, is_ready: bool, promise: &mut Promise) {
        promise.relies_on(self.process.written.last, "its earlier records");
        let me = self.step.host.me;
        let (true, Some(handover)) = (is_ready, self.cluster.handovers.get_mut(&self.server.view.version)) else {
            return;
        };
        handover.ready.insert(me);
        require!(self.step, TRANSFERS, self.has_its_data(), "reported its handover done before it had its data back");

        for (key, held) in &self.process.written.cells {
            let [old, new] = self.groups(*key)[..] else { continue };
            // With fewer replicas, a quorum can consist of old ones that have missed a write.
            let recipients = if new.len() < old.len() { new } else { new.without(old) };
            let missed = recipients.iter().find(|node| *node != me && !self.is_delivered(*node, *key, held.position));
            if let (true, Some(node)) = (old.contains(me), missed) {
                let name = self.step.host.name(node);
                let fact =
                    format_args!("reported its handover done before {name} had acknowledged its copy of key {key}");
                return self.step.breaks(&TRANSFERS, fact);
            }
        }
    }

    // Lost disks. Any other member may hold the only remaining copy of a write.

    pub fn begin_disk(&mut self) {
        let me = self.step.host.me;
        let others = self.process.written.view.all().into_iter().filter(|node| *node != me);
        let ranges = others.flat_map(|node| Range::ALL.parts().into_iter().map(move |range| (node, range)));
        self.process.transfers.awaited = ranges.collect();
        self.process.transfers.has_missed_view = false;
        self.process.duties = Duties::default();

        self.discard_answers(|node| node == me);
        self.judge_lacking(&self.process.written.lacking.clone());
    }

    pub fn judge_lacking(&mut self, lacking: &BTreeSet<(NodeId, Range)>) {
        if let Some((node, _)) = self.process.transfers.awaited.difference(lacking).next() {
            let name = self.step.host.name(*node);
            self.step.breaks(&TRANSFERS, format_args!("stopped waiting for data that {name} has not returned"));
        }
    }

    /// A power failure may keep the record that a range is complete, and lose all later ones.
    pub fn judge_refilled(&mut self, cells: &[(u32, Version)]) {
        for (key, version) in cells {
            let is_recorded = self.holder_of(*key, version, None).is_some();
            require!(
                self.step,
                TRANSFERS,
                is_recorded,
                "recorded that it had its data back before it recorded key {key}"
            );
        }
    }

    pub fn receive_refill(&mut self, from: NodeId, range: Range, cells: &[(u32, Cell)]) -> Input {
        if !self.process.transfers.awaited.remove(&(from, range)) {
            return Input::Other;
        }
        Input::Cells(cells.iter().map(|(key, cell)| (*key, Version::of(cell))).collect(), None)
    }

    pub fn judge_refill(&mut self, to: NodeId, range: Range, cells: &[(u32, Cell)], promise: &mut Promise) {
        promise.relies_on(self.process.written.last, "its earlier records");
        let host = self.step.host;
        for (key, cell) in cells {
            require!(
                self.step,
                TRANSFERS,
                self.is_own_copy(*key, Some(cell)),
                "returned another version of key {key} than it has stored"
            );
        }

        let returned: BTreeSet<u32> = cells.iter().map(|(key, _)| *key).collect();

        let mut omitted =
            self.process.written.cells.keys().filter(|key| range.has(token(**key)) && !returned.contains(key));
        if let Some(key) = omitted.find(|key| self.is_replica(to, **key) && self.is_replica(host.me, **key)) {
            self.step.breaks(&TRANSFERS, format_args!("returned the data of {} without key {key}", host.name(to)));
        }
    }
}
