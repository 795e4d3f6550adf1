//! The messages between nodes: reads and writes of single copies, comparisons of data, and acknowledgements.

use super::super::cell::{self, Cell};
use super::super::defects::Bug;
use super::super::epoch::Epochs;
use super::super::message::{By, Envelope, How, Message, Packet, Seen};
use super::super::operation::{OperationContext, Time};
use super::super::record::Record;
use super::super::ring::NodeId;
use super::super::{Caching, Hints as Hinting, Holds};
use super::{CacheEvent, Open, Output, Server, Stamp};
use crate::runtime::decide;

impl Server {
    /// Handles a message from another node.
    pub fn receive(&mut self, from: NodeId, envelope: Envelope, time: Time, out: &mut Vec<Output>) {
        let Envelope { epochs, view, message } = envelope;
        let (sent, latest) = (epochs.of(from), self.epochs.of(from));
        if sent < latest {
            let is_taken = match self.bug {
                Some(Bug::AckOfLostDisk) => !sent.is_on_disk_of(latest),
                Some(Bug::LateStoreRevives) => sent.is_on_disk_of(latest),
                _ => false,
            };
            if !is_taken {
                return;
            }
            // Planted defect: the message was correct when it was sent, but may be outdated.
            if matches!(message, Message::Store { .. } | Message::Stored { .. }) {
                out.push(Output::Tell(CacheEvent::DefectBit));
            }
        }
        self.merge_epochs(&epochs, out);
        if !self.lacking.is_empty() {
            // Only responses to requests made after the loss of the disk are accepted.
            let is_answer = epochs.of(self.me) == self.epochs.of(self.me);
            // Two nodes without their disks would wait for each other. Each also asks all others, so a partial answer is safe.
            if !(matches!(message, Message::View(_) | Message::Refill(_))
                || is_answer && matches!(message, Message::Refilled(..)))
            {
                return;
            }
        }
        // Quorums of different rings may not intersect, so nodes cooperate only if they have the same view.
        if view != self.view.version && !matches!(message, Message::View(_)) {
            return self.send(from, Message::View(self.view.clone()), out);
        }
        self.handle(from, message, time, out);
        self.settle(time, out);
    }

    /// The key of the operation that a packet belongs to.
    pub(crate) fn key_of(&self, packet: &Packet) -> Option<u32> {
        match packet {
            Packet::Request(request) => Some(request.key),
            Packet::Node(envelope) => match envelope.message {
                Message::Look { key, .. } | Message::Store { key, .. } => Some(key),
                Message::Seen { id, .. } | Message::Stored { id, .. } => {
                    Some(self.operations.get(&id)?.operation.key())
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// Merges another node's knowledge of epochs.
    fn merge_epochs(&mut self, epochs: &Epochs, out: &mut Vec<Output>) {
        if self.epochs.include(epochs) {
            return;
        }
        let replaced = self.epochs.join(epochs);
        for node in replaced.iter().copied() {
            if node == self.me {
                // Another machine replaced this one, and was lost as well.
                self.discard_data(out);
            }
            if self.bug == Some(Bug::AckOfLostDisk) {
                // Planted defect: the copy that the node acknowledged no longer exists.
                out.push(Output::Tell(CacheEvent::DefectBit));
                continue;
            }
            self.operations.iter_mut().for_each(|(_, open)| open.operation.lost(node));
        }
        // Other changes of epochs matter only when a tombstone is collected, and are written at that time.
        if !replaced.is_empty() {
            out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));
        }
    }

    pub(super) fn handle(&mut self, from: NodeId, message: Message, time: Time, out: &mut Vec<Output>) {
        match message {
            Message::Look { id, key, how } => self.send(from, Message::Seen { id, seen: self.look(key, how) }, out),
            Message::Store { id, key, cell, home: Some(home), .. } if home != self.me => {
                self.store_hint(home, key, cell, time, out);
                self.send(from, Message::Stored { id, home: Some(home) }, out);
            }
            Message::Store { id, key, cell, home, by } => {
                if self.join(key, cell, by == By::Repair, time, out) && by == By::Repair {
                    out.push(Output::Tell(CacheEvent::Repaired(key)));
                }
                self.send(from, Message::Stored { id, home }, out);
            }
            Message::Seen { id, seen } => {
                let Some(Open { operation, .. }) = self.operations.get_mut(&id).map(Box::as_mut) else { return };
                let (mut steps, key) = (Vec::new(), operation.key());
                let context = OperationContext::new(time, self.epochs.collected(), &mut self.mint);
                operation.seen(from, seen, context, &mut steps);
                self.carry_out_steps(id, key, steps, time, out);
            }
            Message::Stored { id, home } if home == Some(from) => self.delivered(from, id, out),
            Message::Stored { id, home } => {
                let Some(Open { operation, .. }) = self.operations.get_mut(&id).map(Box::as_mut) else { return };
                let (mut steps, key) = (Vec::new(), operation.key());
                operation.stored(from, home, &mut steps);
                self.carry_out_steps(id, key, steps, time, out);
            }
            Message::Compare(ranges) => {
                let answers = self.replica.compared(ranges, &self.shared_with(from));
                answers.into_iter().for_each(|answer| self.send(from, answer, out));
            }
            Message::Keys(range, keys) => {
                let answers = self.replica.exchange(range, &keys, &self.shared_with(from));
                answers.into_iter().for_each(|answer| self.send(from, answer, out));
            }
            Message::Want(keys) => self.send(from, self.replica.send(&keys), out),
            Message::Cells(cells) => self.catch_up(cells, time, out),
            Message::Refill(range) => self.send(from, Message::Refilled(range, self.belonging_to(from, range)), out),
            Message::Refilled(range, cells) => self.refill(from, range, cells, time, out),
            Message::View(view) if view.version < self.view.version => {
                self.send(from, Message::View(self.view.clone()), out)
            }
            Message::View(view) => self.install_view(view, time, out),
            Message::Invalidate { life, nth, keys } => {
                self.report_invalidated_reads(&keys, out);
                if self.cache.invalidate(from, (life, nth), &keys, time.now)
                    && self.settings.caching == Caching::Invalidated
                {
                    out.push(Output::Tell(CacheEvent::CacheEmptied(from)));
                }
            }
            Message::Confirm { id, key, stamp, is_last } => {
                if !self.confirm(key, stamp, is_last, time, out) {
                    return;
                }
                self.send(from, Message::Confirmed(id), out);
            }
            Message::Confirmed(id) => self.collector.confirmed(from, id),
            Message::Forget(key, stamp) => self.forget(key, stamp, out),
        }
    }

    /// Merges the data that a comparison found to be missing.
    fn catch_up(&mut self, cells: Vec<(u32, Cell)>, time: Time, out: &mut Vec<Output>) {
        for (key, cell) in cells {
            // The sender may still hold a tombstone that this node has collected.
            let is_forgotten = cell.is_tombstone()
                && self.replica.get(key).is_none()
                && cell.stamp().is_some_and(|stamp| stamp.time <= self.epochs.collected());
            if !is_forgotten && self.join(key, cell, true, time, out) {
                out.push(Output::Tell(CacheEvent::CaughtUp(key)));
            }
        }
    }

    /// Stores a tombstone, and returns true if it can be collected. `is_last` is true in the second round.
    fn confirm(&mut self, key: u32, stamp: Stamp, is_last: bool, time: Time, out: &mut Vec<Output>) -> bool {
        // Planted defect: if this request told the node of a delete that it missed, the defect would have no effect.
        let learns_of_deletes = self.bug != Some(Bug::TreeBlindToDeletes);
        if learns_of_deletes && self.homes(key).contains(self.me) {
            self.join(key, Cell::Register(stamp, None), false, time, out);
        }
        let may_forget = self.may_forget(key, stamp);
        if may_forget && is_last {
            self.epochs.advance(self.me);
            out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));
        }
        may_forget
    }

    /// Reads this node's copy of a key. With sloppy quorums, this includes hints for other nodes.
    fn look(&self, key: u32, how: How) -> Seen {
        if how == How::Digest && self.settings.hints != Hinting::Count {
            return Seen::Digest(self.replica.digest(key));
        }
        let mut held = self.replica.get(key).cloned();
        if self.settings.hints == Hinting::Count {
            self.hints.of_key(key).for_each(|kept| _ = cell::join(&mut held, kept.clone(), None));
        }
        match how {
            How::Cell => Seen::Cell(held),
            How::Digest => Seen::Digest(held.as_ref().map_or(0, Cell::digest)),
            How::Stamp => Seen::Stamp(held.as_ref().and_then(Cell::stamp)),
        }
    }

    /// Merges a cell into this node's copy and records the change. Returns true if there was one.
    pub(super) fn join(&mut self, key: u32, cell: Cell, is_repair: bool, time: Time, out: &mut Vec<Output>) -> bool {
        let joined = self.replica.join(key, cell.clone(), is_repair);
        if joined.defect_bit {
            out.push(Output::Tell(CacheEvent::DefectBit));
        }
        let (true, Some(held)) = (joined.changed, self.replica.get(key)) else { return false };
        // A planted defect may have merged the cell in another way than a hint would.
        let change = (self.view.next.is_some() && self.bug.is_none()).then(|| cell.clone());
        out.push(Output::Write(decide::write(Record::Cell(key, cell))));
        if let Cell::Register(stamp, _) = held {
            out.push(Output::Tell(CacheEvent::Stored(key, stamp.time)));
        }
        match held {
            Cell::Siblings(dotted) if dotted.live.len() > 1 && self.settings.holds == Holds::Siblings => {
                out.push(Output::Tell(CacheEvent::Siblings(key, dotted.live.len())));
            }
            Cell::Register(stamp, _) if self.settings.caching == Caching::Invalidated => {
                self.changed.push((key, *stamp));
            }
            _ => {}
        }
        if self.view.next.is_some() {
            self.hand_over(key, change.as_ref(), time);
        }
        true
    }

    /// Handles the acknowledgement of a hint or of handed-over data.
    fn delivered(&mut self, home: NodeId, id: u64, out: &mut Vec<Output>) {
        if let Some(key) = self.hints.delivered(home, id) {
            out.push(Output::Write(decide::write(Record::HintGone(home, key))));
            out.push(Output::Tell(CacheEvent::HintReplayed(home, key)));
        } else if let Some(key) = self.handover.delivered(home, id) {
            out.push(Output::Tell(CacheEvent::HandedOver(home, key)));
        }
    }
}
