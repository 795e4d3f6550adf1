//! Data on its way to another node: as a hint (Dynamo §4.6), or back to a node that has lost its disk.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::lemmas::{CURRENT_ANSWERS, DELETIONS, TRANSFERS};
use super::version::{Version, is_version_of};
use super::written::{Slot, includes};
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Duties, PERSISTENT_STATE, Position, Promise, require};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::epoch::Epochs;
use crate::stores::quorum_cache::merkle::Range;
use crate::stores::quorum_cache::ring::{NodeId, token};

#[derive(Clone, Default)]
pub(crate) struct Transfers {
    /// The ranges of a lost disk that other nodes have returned in this view.
    returned: BTreeSet<(NodeId, Range)>,
    /// By recipient and id.
    offers: FxHashMap<(NodeId, u64), Offer>,
    /// By recipient and key, the last record before an offer that was acknowledged in this view.
    delivered: BTreeMap<(NodeId, u32), Position>,
    /// The epochs that the message of this step has carried, if they differ from the node's.
    heard: Option<Epochs>,
    /// True from the loss of the node's disk until it records a new one.
    needs_new_disk: bool,
    /// True if the message of this step has shown a lost disk.
    pub has_heard_of_loss: bool,
    /// True if this step has made some answers void.
    pub has_voided_answers: bool,
}

/// A hint that was sent to its home.
#[derive(Clone, Copy)]
struct Offer {
    key: u32,
    /// The last record before the offer.
    position: Position,
}

/// True if the epochs in a message, `heard`, show a node on a newer disk than the `known` ones do: it has lost its
/// disk.
pub(crate) fn has_later_disk(heard: &Epochs, known: &Epochs, node: NodeId) -> bool {
    heard.of(node) > known.of(node) && !heard.of(node).is_on_disk_of(known.of(node))
}

impl Judge<'_, '_> {
    /// False from the loss of this node's disk until the other nodes have returned all its ranges.
    pub(crate) fn has_its_data(&self) -> bool {
        !self.written.is_refilling
    }

    /// Notes the start of a process on a disk that replaces a lost one.
    pub(crate) fn begin_process(&mut self, input: &Input) {
        if let Input::Recovery { lost_disk: Some(lost) } = input {
            self.lose_disk(lost);
            self.process.transfers.needs_new_disk = true;
        }
    }

    /// Discards the answers of all operations.
    fn discard_answers(&mut self) {
        for (_, operation) in self.process.operations.iter_mut() {
            operation.discard_answers();
        }
        self.process.transfers.has_voided_answers = true;
    }

    /// Notes the epochs in a received message. `judge_transfers` checks after the step that the node has adopted them.
    pub(crate) fn learn_epochs(&mut self, heard: &Epochs) {
        let known = &self.server.epochs;
        self.process.transfers.heard = Some(heard.clone());

        // Any answer may rest on the lost disk: data moves between the nodes.
        if (0..self.step.host.nodes()).any(|node| has_later_disk(heard, known, node)) {
            self.process.transfers.returned.clear();
            self.process.transfers.has_heard_of_loss = true;
            self.discard_answers();

            // The handover begins again before the message is handled. A write in that message has a next quorum of its own.
            self.process.handover = None;
            self.note_handover();
        }

        // The node has had a later disk than this one, so a fault has taken that.
        if has_later_disk(heard, known, self.step.host.me) {
            self.lose_disk(&self.written.clone());
            self.process.transfers.needs_new_disk = true;
        }
    }

    /// Judges what a node has done about new epochs, at the end of a step.
    pub(crate) fn judge_transfers(&mut self) {
        self.process.transfers.has_heard_of_loss = false;
        if let Some(heard) = self.process.transfers.heard.take() {
            self.judge_learnt_epochs(&heard);
        }
    }

    /// The node must adopt the newer epochs that it has `heard` in a message, and record each new disk among them.
    fn judge_learnt_epochs(&mut self, heard: &Epochs) {
        let nodes = self.step.host.nodes();
        let known = &self.server.epochs;
        require!(self.step, CURRENT_ANSWERS, includes(known, heard, nodes), "ignored a newer epoch in a message");

        // Only a new disk needs a record at once. A later epoch on the same disk does not.
        let recorded = &self.written.epochs;
        let has_recorded_disks = (0..nodes).all(|node| known.of(node).is_on_disk_of(recorded.of(node)));
        require!(self.step, PERSISTENT_STATE, has_recorded_disks, "learnt of a lost disk without a record of it");
    }

    // Hints.

    /// Notes that the node has sent a cell that it keeps for `to`, as a hint or for a handover.
    pub(crate) fn note_offer(&mut self, to: NodeId, id: u64, key: u32) {
        self.judge_id_not_reused_after_restart(id);

        // An offer is repeated under the same id, and the acknowledgement may answer any of those messages. So it
        // proves only the delivery of what was recorded before the first one.
        let offer = Offer { key, position: self.written.last };
        self.process.transfers.offers.entry((to, id)).or_insert(offer);
    }

    /// Notes that a node has acknowledged the offer `id`, and so has received the key as it was recorded before that
    /// offer.
    pub(crate) fn receive_delivery(&mut self, from: NodeId, id: u64) -> Input {
        let Transfers { offers, delivered, .. } = &mut self.process.transfers;
        if let Some(Offer { key, position }) = offers.remove(&(from, id)) {
            let latest = delivered.entry((from, key)).or_default();
            *latest = position.max(*latest);
        }
        Input::Other
    }

    /// True if a node has acknowledged an offer of a key that was made after the record at `position`.
    pub(crate) fn is_delivered(&self, to: NodeId, key: u32, position: Position) -> bool {
        self.process.transfers.delivered.get(&(to, key)).is_some_and(|delivered| *delivered >= position)
    }

    /// Judges the removal of a hint for the replica `home`, or its `replacement` by another cell. In a sloppy quorum, a
    /// hint counts as a copy, so its write must not be lost.
    pub(crate) fn judge_end_of_hint(&mut self, home: NodeId, key: u32, replacement: Option<&Cell>) {
        if !self.is_sloppy() {
            return;
        }
        let Some(hint) = self.written.hints.get(&(key, home)) else { return };

        let is_delivered = replacement.is_none() && self.is_delivered(home, key, hint.position);
        let is_kept = match replacement {
            Some(cell) => Version::new(cell).covers(&hint.version),
            None => is_delivered || self.is_passed_on(home, key, &hint.version),
        };
        let name = self.step.host.name(home);
        require!(self.step, TRANSFERS, is_kept, "dropped a write of key {key} for {name} before it was delivered");

        // The home may have completed its own handover before the hint arrived.
        if is_delivered {
            self.judge_handover_is_complete("dropped a hint");
        }
    }

    /// True if `home` is no longer a replica of the key, and this node keeps the version for each present replica.
    pub(crate) fn is_passed_on(&self, home: NodeId, key: u32, version: &Version) -> bool {
        for replica in self.replica_groups(key).into_iter().flat_map(NodeSet::iter) {
            if replica == home || self.held_covering(key, version, self.slot_for(replica)).is_none() {
                return false;
            }
        }
        true
    }

    /// Answers and deliveries count only in their own view.
    pub(crate) fn forget_answers(&mut self) {
        self.process.transfers.returned.clear();
        self.process.transfers.delivered.clear();
        self.process.spreading.clear();
        self.process.duties = Duties::default();
        self.discard_answers();
    }

    // Lost disks. Any other member may hold the only remaining copy of a write.

    /// Judges the first records of a new disk. Only a fault may take the old one, and the new one needs a refill.
    pub(crate) fn begin_disk(&mut self) {
        let is_lost = std::mem::take(&mut self.process.transfers.needs_new_disk);
        require!(self.step, TRANSFERS, is_lost, "discarded its data, although no fault had damaged its disk");
        require!(self.step, TRANSFERS, self.written.is_refilling, "began a new disk without waiting for its data");
        self.judge_all_keys("discarded its data");

        // All that depended on the data is gone with it.
        self.process.transfers.returned.clear();
        self.process.handover = None;
        self.process.duties = Duties::default();
        self.discard_answers();
    }

    /// The ranges that the other members of the view have yet to return.
    pub(crate) fn awaited_ranges(&self) -> Vec<(NodeId, Range)> {
        let me = self.step.host.me;
        let members: NodeSet = self.written.view.rings().flatten().copied().filter(|node| *node != me).collect();

        let all = members.iter().flat_map(|node| Range::ALL.parts().into_iter().map(move |range| (node, range)));
        all.filter(|range| !self.process.transfers.returned.contains(range)).collect()
    }

    /// A node may end its refill only once each other member has returned each range.
    pub(crate) fn judge_end_of_refill(&mut self) {
        if let Some((node, _)) = self.awaited_ranges().first() {
            let name = self.step.host.name(*node);
            self.step.breaks(&TRANSFERS, format_args!("stopped waiting for data that {name} has not returned"));
        }

        let has_recorded_epochs = includes(&self.written.epochs, &self.server.epochs, self.step.host.nodes());
        require!(
            self.step,
            DELETIONS,
            has_recorded_epochs,
            "ended its refill before it had recorded the epochs that void older messages"
        );
    }

    /// The `cells` of the last range must be recorded before the record that the refill is complete. A power failure
    /// may keep that record and lose all later ones.
    pub(crate) fn judge_refill_is_recorded(&mut self, cells: &[(u32, Version)]) {
        for (key, version) in cells {
            let is_recorded = self.held_covering(*key, version, Slot::Own).is_some();
            require!(
                self.step,
                TRANSFERS,
                is_recorded,
                "recorded that it had its data back before it recorded key {key}"
            );
        }
    }

    /// Notes that a node has returned a range of this node's lost disk. The cells must be stored only if the node
    /// still asks for the range.
    pub(crate) fn receive_refill(&mut self, from: NodeId, range: Range, cells: &[(u32, Cell)]) -> Input {
        let begins_again = self.written.is_refilling && self.process.transfers.has_heard_of_loss;
        let is_asked = begins_again || self.server.is_asking_for(from, range);
        if !is_asked || !self.process.transfers.returned.insert((from, range)) {
            return Input::Other;
        }
        Input::Cells(cells.iter().map(|(key, cell)| (*key, Version::new(cell))).collect(), Slot::Own)
    }

    /// Judges the cells of a range that the node returns to one that has lost its disk.
    pub(crate) fn judge_refill(&mut self, to: NodeId, range: Range, cells: &[(u32, Cell)], promise: &mut Promise) {
        promise.relies_on(self.written.last, "its earlier records");

        for (key, cell) in cells {
            require!(
                self.step,
                TRANSFERS,
                is_version_of(self.version_with_hints(*key).as_deref(), Some(cell)),
                "returned another version of key {key} than it has stored"
            );
        }

        if let Some(key) = self.omitted_key(to, range, cells) {
            let name = self.step.host.name(to);
            self.step.breaks(&TRANSFERS, format_args!("returned the data of {name} without key {key}"));
        }
    }

    /// The first key of a range that is missing in a refill, although this node holds it and the other is its replica.
    fn omitted_key(&self, to: NodeId, range: Range, cells: &[(u32, Cell)]) -> Option<u32> {
        let returned: BTreeSet<u32> = cells.iter().map(|(key, _)| *key).collect();

        let mut held = self.written.cells.keys().chain(self.written.hints.keys().map(|(key, _)| key)).copied();
        held.find(|&key| range.has(token(key)) && !returned.contains(&key) && self.is_replica(to, key))
    }
}
