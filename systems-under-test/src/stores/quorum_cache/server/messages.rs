//! The messages between nodes: reads and writes of single copies, comparisons of data, and acknowledgements.

use super::super::cell::{self, Cell};
use super::super::defects::Bug;
use super::super::epoch::{Epoch, Epochs};
use super::super::message::{By, Envelope, How, Message, Packet, Seen};
use super::super::operation::{OperationContext, Time};
use super::super::record::Record;
use super::super::replica::NO_DIGEST;
use super::super::ring::{NodeId, View};
use super::super::{Caching, Hints as Hinting, Holds};
use super::{CacheEvent, Output, Server, Stamp};
use crate::runtime::decide;

impl Server {
    /// Handles a message from another node, unless the message is outdated, this node is still recovering its data, or
    /// the two nodes differ in their views of the ring or in the lost disks that they know of.
    pub fn receive(&mut self, from: NodeId, envelope: Envelope, time: Time, out: &mut Vec<Output>) {
        let Envelope { epochs, view, message } = envelope;

        // A node starts a new epoch when it loses its disk or agrees to collect a tombstone. Its earlier messages may
        // acknowledge lost data or carry the deleted value, so they are dropped.
        let sent_in = epochs.of(from);
        let latest = self.epochs.of(from);
        if sent_in < latest {
            if !self.defect_accepts_old_epoch(sent_in, latest) {
                return;
            }
            // Planted defect: an outdated write or acknowledgement takes effect.
            if matches!(message, Message::Store { .. } | Message::Stored { .. }) {
                out.push(Output::Tell(CacheEvent::DefectTriggered));
            }
        }
        self.merge_epochs(&epochs, time, out);

        if self.is_refilling() && !is_accepted_while_refilling(&message) {
            return;
        }

        // Quorums of different rings may not intersect, and a response may rest on a disk that is lost. So nodes cooperate
        // only in the same configuration. Sending this node's view, with its epochs, makes the other one catch up.
        let has_same_disks = self.epochs.has_same_disks(&epochs) || self.bug == Some(Bug::AckOfLostDisk);
        let is_same_configuration = view == self.view.version && has_same_disks;
        if !is_same_configuration && !matches!(message, Message::View(_)) {
            return self.send(from, Message::View(self.view.clone()), out);
        }

        self.handle(from, message, time, out);
        self.finish_step(time, out);
    }

    /// Returns true if a planted defect lets a message from an earlier epoch of its sender pass.
    fn defect_accepts_old_epoch(&self, sent_in: Epoch, latest: Epoch) -> bool {
        let has_lost_disk = !sent_in.is_on_disk_of(latest);
        match self.bug {
            Some(Bug::AckOfLostDisk) => has_lost_disk,
            // On the same disk, only the last confirmation of a tombstone ends an epoch.
            Some(Bug::LateStoreRevives) => !has_lost_disk,
            _ => false,
        }
    }

    /// Adopts the newer epochs that a message carries. A node's epoch identifies its disk, so this is how this node
    /// learns of lost disks.
    fn merge_epochs(&mut self, received: &Epochs, time: Time, out: &mut Vec<Output>) {
        let has_nothing_new = self.epochs.include(received);
        if has_nothing_new {
            return;
        }

        let nodes_with_lost_disk = self.epochs.join(received);
        if nodes_with_lost_disk.is_empty() {
            // The new epochs need to be durable only when this node is without a collected tombstone. `forget` and the
            // end of a refill write them then.
            return;
        }

        for node in nodes_with_lost_disk {
            if node == self.me {
                // Others know of a later disk of this node than the one in use. That disk may have held acknowledged
                // writes, so this node starts again with a refill.
                self.discard_data(out);
            }
            self.keep_hints_for_refill(node, time, out);
        }
        out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));

        // Other disks are another configuration, as other members are, so all that waits for responses begins again.
        self.enter_view(time, out);
        self.move_operations(Bug::AckOfLostDisk, out);
    }

    /// Handles a message that has passed the checks of [`Server::receive`], or that comes from this node itself.
    pub(super) fn handle(&mut self, from: NodeId, message: Message, time: Time, out: &mut Vec<Output>) {
        match message {
            // Reads and writes of a key. If `home` names another replica, this node only keeps a hint for that replica.
            Message::Look { id, key, how } => {
                let seen = self.read_own_copy(key, how);
                self.send(from, Message::Seen { id, seen }, out);
            }
            Message::Store { id, key, cell, home: Some(home), .. } if home != self.me => {
                self.store_hint(home, key, cell, time, out);
                self.send(from, Message::Stored { id, home: Some(home) }, out);
            }
            Message::Store { id, key, cell, home, by } => {
                self.store_own_copy(key, cell, by, out);
                self.send(from, Message::Stored { id, home }, out);
            }

            // Responses to this node. `home` is the sender itself only if it acknowledges a hint or handed-over data.
            Message::Seen { id, seen } => self.on_read_response(from, id, seen, time, out),
            Message::Stored { id, home } if home == Some(from) => self.on_delivered(from, id, out),
            Message::Stored { id, home } => self.on_store_ack(from, id, home, time, out),

            // Anti-entropy.
            Message::Compare(ranges) => {
                let answers = self.replica.compared(ranges, &self.shared_with(from));
                for answer in answers {
                    self.send(from, answer, out);
                }
            }
            Message::Keys(range, keys) => {
                let answers = self.replica.exchange(range, &keys, &self.shared_with(from));
                for answer in answers {
                    self.send(from, answer, out);
                }
            }
            Message::Want(keys) => self.send(from, self.replica.send(&keys), out),
            Message::Cells(cells) => self.catch_up(cells, out),

            // Lost disks, the ring and the caches.
            Message::Refill(range) => self.answer_refill(from, range, out),
            Message::Refilled(range, cells) => self.refill(from, range, cells, time, out),
            Message::View(view) => self.on_view(from, view, time, out),
            Message::Invalidate { life, nth, keys } => self.on_invalidate(from, life, nth, &keys, time, out),

            // The collection of tombstones.
            Message::Confirm { id, key, stamp, is_last } => {
                if self.confirm_tombstone(key, stamp, is_last, out) {
                    self.send(from, Message::Confirmed(id), out);
                }
            }
            Message::Confirmed(id) => self.collector.confirmed(from, id),
            Message::Forget(key, stamp) => self.forget(key, stamp, out),
        }
    }

    /// Reads this node's copy of a key. With sloppy quorums, this includes hints for other nodes.
    fn read_own_copy(&self, key: u32, how: How) -> Seen {
        let includes_hints = self.settings.hints == Hinting::Count;
        if how == How::Digest && !includes_hints {
            // The replica caches this digest, so the cell need not be cloned and hashed.
            return Seen::Digest(self.replica.digest(key));
        }

        let mut held = self.replica.get(key).cloned();
        if includes_hints {
            for hint in self.hints.of_key(key) {
                cell::join(&mut held, hint.clone(), None);
            }
        }

        match how {
            How::Cell => Seen::Cell(held),
            How::Digest => Seen::Digest(held.as_ref().map_or(NO_DIGEST, Cell::digest)),
            How::Stamp => Seen::Stamp(held.as_ref().and_then(Cell::stamp)),
        }
    }

    fn store_own_copy(&mut self, key: u32, cell: Cell, by: By, out: &mut Vec<Output>) {
        let is_repair = by == By::Repair;
        let has_changed = self.join(key, cell, is_repair, out);
        if is_repair && has_changed {
            out.push(Output::Tell(CacheEvent::Repaired(key)));
        }
    }

    /// Passes the response to a read request to its operation, if that is still open.
    fn on_read_response(&mut self, from: NodeId, id: u64, seen: Seen, time: Time, out: &mut Vec<Output>) {
        let Some(open) = self.operations.get_mut(&id) else { return };
        let key = open.operation.key();

        let mut steps = Vec::new();
        let context = OperationContext::new(time, self.epochs.collected(), &mut self.mint);
        open.operation.seen(from, seen, context, &mut steps);
        self.carry_out_steps(id, key, steps, time, out);
    }

    /// Passes an acknowledgement to its operation, if that is still open.
    fn on_store_ack(&mut self, from: NodeId, id: u64, home: Option<NodeId>, time: Time, out: &mut Vec<Output>) {
        let Some(open) = self.operations.get_mut(&id) else { return };
        let key = open.operation.key();

        let mut steps = Vec::new();
        open.operation.stored(from, home, &mut steps);
        self.carry_out_steps(id, key, steps, time, out);
    }

    /// Merges the cells that anti-entropy has sent because this node's copies differ.
    fn catch_up(&mut self, cells: Vec<(u32, Cell)>, out: &mut Vec<Output>) {
        let is_repair = true;
        for (key, cell) in cells {
            // The sender may still hold a tombstone that this node has collected.
            if self.is_collected_tombstone(key, &cell) {
                continue;
            }

            let has_changed = self.join(key, cell, is_repair, out);
            if has_changed {
                out.push(Output::Tell(CacheEvent::CaughtUp(key)));
            }
        }
    }

    /// Returns true if `cell` is a tombstone that this node may have collected already: the node has no cell for the
    /// key, and the tombstone is no newer than the latest collected one.
    fn is_collected_tombstone(&self, key: u32, cell: &Cell) -> bool {
        let Cell::Register(stamp, None) = cell else { return false };
        self.replica.get(key).is_none() && stamp.time <= self.epochs.collected()
    }

    /// Brings the node with the older view, the sender or this one, to the newer view.
    fn on_view(&mut self, from: NodeId, view: View, time: Time, out: &mut Vec<Output>) {
        if view.version < self.view.version {
            self.send(from, Message::View(self.view.clone()), out);
        } else {
            self.install_view(view, time, out);
        }
    }

    /// Removes outdated values of these keys from the cache. `life` identifies the sender's process, and `nth` numbers
    /// its invalidations. If a number stays missing, the whole cache is emptied.
    fn on_invalidate(
        &mut self,
        from: NodeId,
        life: u32,
        nth: u64,
        keys: &[(u32, Stamp)],
        time: Time,
        out: &mut Vec<Output>,
    ) {
        self.report_invalidated_reads(keys, out);
        if self.cache.trusts_by_defect(from) {
            out.push(Output::Tell(CacheEvent::DefectTriggered));
        }

        let was_emptied = self.cache.invalidate(from, (life, nth), keys, time.now);
        if was_emptied && self.settings.caching == Caching::Invalidated {
            out.push(Output::Tell(CacheEvent::CacheEmptied(from)));
        }
    }

    /// Stores a tombstone that a node wants to collect, and returns true if this node agrees to the collection.
    /// All nodes must agree in two rounds. `is_last` is true in the second.
    fn confirm_tombstone(&mut self, key: u32, stamp: Stamp, is_last: bool, out: &mut Vec<Output>) -> bool {
        // The planted defect `TreeBlindToDeletes` makes anti-entropy miss deletes. Storing the tombstone here would
        // deliver them anyway, and hide the defect.
        let stores_tombstone = self.bug != Some(Bug::TreeBlindToDeletes);
        if stores_tombstone && self.is_replica_of(key) {
            let is_repair = false;
            self.join(key, Cell::Register(stamp, None), is_repair, out);
        }

        if !self.may_collect_tombstone(key, stamp) {
            return false;
        }

        if is_last {
            // Earlier messages of this node may carry the deleted value. The new epoch makes other nodes ignore them.
            self.epochs.advance(self.me);
            // Any node may coordinate a write in a later ring, and must give it a later stamp than the tombstone's.
            self.epochs.collect(stamp.time);
            out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));
        }
        true
    }

    /// Merges a cell into this node's copy of a key. If the copy changes, writes the cell to the journal and returns
    /// true. `is_repair` matters only to a planted defect.
    pub(super) fn join(&mut self, key: u32, cell: Cell, is_repair: bool, out: &mut Vec<Output>) -> bool {
        let joined = self.replica.join(key, cell.clone(), is_repair);
        if joined.defect_triggered {
            out.push(Output::Tell(CacheEvent::DefectTriggered));
        }
        if !joined.changed {
            return false;
        }

        out.push(Output::Write(decide::write(Record::Cell(key, cell))));
        self.announce_change(key, out);
        true
    }

    /// Tells observers about a register's new value or a key's conflicting values. If caches are invalidated, a register
    /// is also queued for that.
    fn announce_change(&mut self, key: u32, out: &mut Vec<Output>) {
        match self.replica.get(key) {
            Some(Cell::Register(stamp, _)) => {
                out.push(Output::Tell(CacheEvent::Stored(key, stamp.time)));
                if self.settings.caching == Caching::Invalidated {
                    self.changed.push((key, *stamp));
                }
            }
            // Several live siblings are a conflict, unless they are the elements of a set.
            Some(Cell::Siblings(siblings)) if self.settings.holds == Holds::Siblings && siblings.live.len() > 1 => {
                out.push(Output::Tell(CacheEvent::Siblings(key, siblings.live.len())));
            }
            _ => {}
        }
    }

    /// The key of the operation that a packet belongs to.
    pub(crate) fn key_of(&self, packet: &Packet) -> Option<u32> {
        let message = match packet {
            Packet::Request(request) => return Some(request.key),
            Packet::Node(envelope) => &envelope.message,
            _ => return None,
        };

        match message {
            Message::Look { key, .. } | Message::Store { key, .. } => Some(*key),
            Message::Seen { id, .. } | Message::Stored { id, .. } => {
                self.operations.get(id).map(|open| open.operation.key())
            }
            _ => None,
        }
    }
}

/// Returns true for the few messages that a node handles while the others return the data of its lost disk.
fn is_accepted_while_refilling(message: &Message) -> bool {
    // Two nodes that both need a refill would wait for each other if they did not answer. An incomplete answer is safe,
    // because the sender also asks all other members, and asks again if one of them loses its disk.
    matches!(message, Message::View(_) | Message::Refill(_) | Message::Refilled(..))
}
