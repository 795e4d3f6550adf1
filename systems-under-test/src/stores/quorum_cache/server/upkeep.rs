//! The periodic work of a node: anti-entropy, delivery of hints, and collection of tombstones.

use smallvec::SmallVec;

use super::super::collector::Need;
use super::super::hints;
use super::*;
use crate::runtime::decide;

/// The interval between comparisons with other nodes.
pub(crate) const COMPARE_INTERVAL: Duration = Duration::from_millis(60);
/// The interval between deliveries of hints.
pub(crate) const HINT_INTERVAL: Duration = Duration::from_millis(50);

impl Server {
    /// Handles expired timers.
    pub fn tick(&mut self, time: Time, out: &mut Vec<Output>) {
        let due = self.operations.iter().filter(|(_, open)| open.operation.due() <= time.now);
        for id in due.map(|(id, _)| *id).collect::<SmallVec<[u64; 8]>>() {
            let Some(Open { operation, .. }) = self.operations.get_mut(&id).map(Box::as_mut) else { continue };
            let (mut steps, key) = (Vec::new(), operation.key());
            let is_over = operation.tick(time.now, &mut steps);
            self.carry_out_steps(id, key, steps, time, out);
            if is_over {
                self.operations.remove(&id);
            }
        }
        if time.now >= self.compare_at {
            self.compare_at = time.now + COMPARE_INTERVAL;
            if self.lacking.is_empty() {
                self.compare(out);
                self.collect(time, out);
            }
            if self.settings.caching == Caching::Invalidated {
                // Announces the number of the last invalidation, so that a cache that missed it notices.
                self.invalidate_caches(Vec::new(), time, out);
            }
        }
        if time.now >= self.offer_at {
            self.offer_at = time.now + HINT_INTERVAL;
            self.offer(time, out);
        }
        self.settle(time, out);
    }

    /// Compares data with the next node in turn.
    fn compare(&mut self, out: &mut Vec<Output>) {
        let others = (1..=self.nodes).map(|step| (self.compared + step) % self.nodes).find(|node| *node != self.me);
        if let Some(peer) = others {
            self.compared = peer;
            let compare = self.replica.compare(&self.shared_with(peer));
            self.send(peer, compare, out);
        }
    }

    fn offer(&mut self, time: Time, out: &mut Vec<Output>) {
        // Only registers have tombstones that are collected.
        if self.settings.holds == Holds::Register && self.bug != Some(Bug::HintOutlivesTombstone) {
            for (home, key) in self.hints.expire(time.now, hints::LIFE) {
                out.push(Output::Write(decide::write(Record::HintGone(home, key))));
                out.push(Output::Tell(CacheEvent::HintExpired(home, key)));
            }
        }
        if self.bug == Some(Bug::HintOutlivesTombstone) && self.hints.all().any(|hint| time.now > hint.3 + hints::LIFE)
        {
            // Planted defect: these hints may be older than a collected tombstone.
            out.push(Output::Tell(CacheEvent::DefectBit));
        }
        for (id, home, key, cell) in self.hints.offer().into_iter().chain(self.handover.offer()) {
            self.send(home, Message::Store { id, key, cell, home: Some(home), by: By::Hint }, out);
        }
        for (node, range) in self.lacking.clone() {
            self.send(node, Message::Refill(range), out);
        }
    }

    fn collect(&mut self, time: Time, out: &mut Vec<Output>) {
        let place = |key| self.replicas(key).groups[0].iter().position(|node| *node == self.me).unwrap_or(0) as u32;
        let held = self.replica.cells().filter(|(_, cell)| cell.is_tombstone());
        let held = held.filter_map(|(key, cell)| Some((key, cell.stamp()?, place(key)))).collect();
        let needs = self.collector.look(time.now, self.nodes, held);
        if self.bug == Some(Bug::TombstoneReapedEarly) {
            // Planted defect: a replica may still hold the deleted value.
            for (key, stamp) in self.collector.old(time.now) {
                out.push(Output::Tell(CacheEvent::DefectBit));
                self.forget(key, stamp, out);
            }
            return;
        }
        for need in needs {
            match need {
                Need::Confirm(node, confirm) => self.send(node, confirm, out),
                Need::Forget(key, stamp) => {
                    (0..self.nodes).for_each(|node| self.send(node, Message::Forget(key, stamp), out));
                }
            }
        }
    }

    /// Returns true if this node cannot bring back the value that a tombstone deletes.
    pub(super) fn may_forget(&self, key: u32, stamp: Stamp) -> bool {
        let holds_it = match self.replica.get(key) {
            Some(cell) => cell.stamp() == Some(stamp),
            None => !self.homes(key).contains(self.me),
        };
        let is_written = self.operations.values().any(|open| open.operation.key() == key);
        let keeps_older = self.hints.has_older(key, stamp) && self.bug != Some(Bug::HintOutlivesTombstone);
        holds_it && !is_written && !keeps_older && self.lacking.is_empty() && self.view.next.is_none()
    }

    pub(super) fn forget(&mut self, key: u32, stamp: Stamp, out: &mut Vec<Output>) {
        // A power failure may keep only the first record, and the tombstone must not go without these epochs.
        self.epochs.collect(stamp.time);
        out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));

        let is_it = self.replica.get(key).is_some_and(|cell| cell.is_tombstone() && cell.stamp() == Some(stamp));
        if is_it {
            self.replica.forget(key);
            out.push(Output::Write(decide::write(Record::Gone(key))));
            out.push(Output::Tell(CacheEvent::TombstoneCollected(key, stamp.time)));
        }
    }
}
