//! The periodic work of a node: anti-entropy, delivery of hints, and collection of tombstones.

use smallvec::SmallVec;

use super::super::collector::Need;
use super::super::message::By;
use super::super::{Holds, hints};
use super::*;
use crate::runtime::decide;

/// The interval between comparisons with other nodes.
pub(crate) const COMPARE_INTERVAL: Duration = Duration::from_millis(60);
/// The interval between deliveries of hints.
pub(crate) const HINT_INTERVAL: Duration = Duration::from_millis(50);

/// The ids of the operations that are due in one tick. Up to eight need no allocation.
type DueOperations = SmallVec<u64, 8>;

impl Server {
    /// Handles expired timers: the retries of operations, anti-entropy with the collection of tombstones, and the
    /// delivery of hints.
    pub fn tick(&mut self, time: Time, out: &mut Vec<Output>) {
        for id in self.due_operations(time.now) {
            self.tick_operation(id, time, out);
        }

        if time.now >= self.compare_at {
            self.compare_at = time.now + COMPARE_INTERVAL;
            if !self.is_refilling() {
                self.compare_with_next_peer(out);
                self.collect_tombstones(time, out);
            }
            if self.settings.caching == Caching::Invalidated {
                // An invalidation without keys repeats the latest number, so that a cache notices if it missed one.
                self.invalidate_caches(Vec::new(), time, out);
            }
        }

        if time.now >= self.offer_at {
            self.offer_at = time.now + HINT_INTERVAL;
            self.expire_hints(time, out);
            self.offer_hints_and_handover(out);
            self.request_refills(out);
        }

        self.finish_step(time, out);
    }

    fn due_operations(&self, now: Duration) -> DueOperations {
        let due = self.operations.iter().filter(|(_, open)| open.operation.due() <= now);
        due.map(|(id, _)| *id).collect()
    }

    fn tick_operation(&mut self, id: u64, time: Time, out: &mut Vec<Output>) {
        let Some(open) = self.operations.get_mut(&id) else { return };
        let key = open.operation.key();

        let mut steps = Vec::new();
        let is_complete = open.operation.tick(time.now, &mut steps);
        self.carry_out_steps(id, key, steps, time, out);

        if is_complete {
            self.operations.remove(&id);
        }
    }

    /// Starts anti-entropy with the next other node, in round-robin order.
    fn compare_with_next_peer(&mut self, out: &mut Vec<Output>) {
        let mut in_turn = (1..=self.nodes).map(|step| (self.last_compared + step) % self.nodes);
        let Some(peer) = in_turn.find(|node| *node != self.me) else { return };
        self.last_compared = peer;

        let compare = self.replica.compare(&self.shared_with(peer));
        self.send(peer, compare, out);
    }

    /// Removes old hints, which could otherwise bring back a value after its tombstone was collected.
    fn expire_hints(&mut self, time: Time, out: &mut Vec<Output>) {
        if self.bug == Some(Bug::HintOutlivesTombstone) {
            // Planted defect: old hints stay, although they may be older than a collected tombstone.
            let has_old_hint = self.hints.all().any(|(_, _, _, since)| time.now > since + hints::LIFE);
            if has_old_hint {
                out.push(Output::Tell(CacheEvent::DefectTriggered));
            }
            return;
        }

        // Only registers have tombstones that are collected.
        if self.settings.holds == Holds::Register {
            for (home, key) in self.hints.expire(time.now, hints::LIFE) {
                out.push(Output::Write(decide::write(Record::HintGone(home, key))));
                out.push(Output::Tell(CacheEvent::HintExpired(home, key)));
            }
        }
    }

    /// Sends each cell that is kept for another node: the hints, and the data that a change of the ring moves to new
    /// replicas (the handover). A cell is kept until its recipient acknowledges it.
    fn offer_hints_and_handover(&mut self, out: &mut Vec<Output>) {
        let offers = self.hints.offer().into_iter().chain(self.handover.offer());
        for (id, home, key, cell) in offers {
            self.send(home, Message::Store { id, key, cell, home: Some(home), by: By::Hint }, out);
        }
    }

    /// Advances the collection of each tombstone that this node holds: asks all nodes to confirm that it is obsolete,
    /// and after two rounds of confirmations tells them to delete it.
    fn collect_tombstones(&mut self, time: Time, out: &mut Vec<Output>) {
        // This call also records the age of each tombstone, which the planted defect below relies on.
        let actions = self.collector.look(time.now, self.nodes, self.tombstones());

        if self.bug == Some(Bug::TombstoneReapedEarly) {
            // Planted defect: tombstones are deleted by age, although a replica may still hold the deleted value.
            for (key, stamp) in self.collector.old(time.now) {
                out.push(Output::Tell(CacheEvent::DefectTriggered));
                self.forget(key, stamp, out);
            }
            return;
        }

        for action in actions {
            match action {
                Need::Confirm(node, confirm) => self.send(node, confirm, out),
                Need::Forget(key, stamp) => {
                    for node in 0..self.nodes {
                        self.send(node, Message::Forget(key, stamp), out);
                    }
                }
            }
        }
    }

    /// This node's tombstones: the key, the stamp, and the node's position among the replicas of the key.
    fn tombstones(&self) -> Vec<(u32, Stamp, u32)> {
        let mut tombstones = Vec::new();
        for (key, cell) in self.replica.cells() {
            if let Cell::Register(stamp, None) = cell {
                tombstones.push((key, *stamp, self.position_among_replicas(key)));
            }
        }
        tombstones
    }

    /// This node's position among the replicas of a key in the current ring, or 0 if it is not one of them.
    fn position_among_replicas(&self, key: u32) -> u32 {
        let replicas = self.replicas(key);
        let current_group = &replicas.groups[0];
        current_group.iter().position(|node| *node == self.me).unwrap_or(0) as u32
    }

    /// Returns true if this node agrees to collect the tombstone with this stamp, because nothing on the node could
    /// bring back the deleted value.
    pub(super) fn may_collect_tombstone(&self, key: u32, stamp: Stamp) -> bool {
        // The value may still be in transit: to this node after a lost disk, or to the replicas of the next ring.
        let is_ring_changing = self.view.next.is_some();
        if self.is_refilling() || is_ring_changing {
            return false;
        }

        // A replica of the key must hold the tombstone. Any other node must hold the tombstone or nothing.
        let is_copy_deleted = match self.replica.get(key) {
            Some(cell) => cell.stamp() == Some(stamp),
            None => !self.is_replica_of(key),
        };
        // An open operation may still store the value, and so may a hint. The planted defect ignores hints.
        let has_open_operation = self.operations.values().any(|open| open.operation.key() == key);
        let has_older_hint = self.hints.has_older(key, stamp) && self.bug != Some(Bug::HintOutlivesTombstone);

        is_copy_deleted && !has_open_operation && !has_older_hint
    }

    /// Deletes a tombstone, unless the key has been written since.
    pub(super) fn forget(&mut self, key: u32, stamp: Stamp, out: &mut Vec<Output>) {
        // The epochs replace the tombstone as the protection against late messages with the deleted value. They are
        // written first, because a power failure may keep only the first of the two records.
        self.epochs.collect(stamp.time);
        out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));

        let tombstone = Cell::Register(stamp, None);
        if self.replica.get(key) == Some(&tombstone) {
            self.replica.forget(key);
            out.push(Output::Write(decide::write(Record::Gone(key))));
            out.push(Output::Tell(CacheEvent::TombstoneCollected(key, stamp.time)));
        }
    }
}
