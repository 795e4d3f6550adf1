//! The handover before a change of the ring: a node sends all that it holds to all replicas of the next ring (Dynamo
//! §4.9). The file `membership` says why that suffices.

use std::collections::BTreeMap;

use super::super::cell::Cell;
use super::super::defects::Bug;
use super::super::operation::Time;
use super::super::record::Record;
use super::super::ring::NodeId;
use super::{CacheEvent, Output, Server};
use crate::consensus::node_set::NodeSet;
use crate::runtime::decide;

impl Server {
    /// Queues the data for the next ring, if there is one. Later writes need no handover, since they need a quorum of
    /// that ring. A node that has lost its disk begins once it has its data again.
    pub(super) fn begin_handover(&mut self, time: Time, out: &mut Vec<Output>) {
        self.handover.clear();
        if self.view.next.is_none() || self.is_refilling() {
            return;
        }

        for (key, cell) in self.data_to_hand_over(out) {
            for recipient in self.recipients(key, out).iter() {
                self.handover.keep(recipient, key, cell.clone(), time.now);
            }
        }
    }

    fn data_to_hand_over(&self, out: &mut Vec<Output>) -> BTreeMap<u32, Cell> {
        if self.bug == Some(Bug::HintsNotHandedOver) && !self.hints.is_empty() {
            // Planted defect: the hints stay behind, although they counted as copies.
            out.push(Output::Tell(CacheEvent::DefectTriggered));
            return self.replica.cells().map(|(key, cell)| (key, cell.clone())).collect();
        }

        self.holdings(|_| true)
    }

    /// The replicas of a key in the next ring. Those that are replicas already may have missed a write, and may be a
    /// quorum by themselves afterwards.
    fn recipients(&self, key: u32, out: &mut Vec<Output>) -> NodeSet {
        let current: NodeSet = self.replicas_in(&self.rings[0], key).collect();
        let next: NodeSet = self.replicas_in(&self.rings[1], key).collect();

        if self.bug == Some(Bug::ZoneShrinksUnfilled) && next.len() >= current.len() {
            // Planted defect: the replicas that stay get the data only if the key has fewer replicas afterwards. But a
            // single zone may have fewer.
            out.push(Output::Tell(CacheEvent::DefectTriggered));
            return next.without(current);
        }
        next
    }

    /// Removes the hint or the handed-over cell that the replica `home` has acknowledged. `id` belongs to only one of
    /// the two queues.
    pub(super) fn on_delivered(&mut self, home: NodeId, id: u64, out: &mut Vec<Output>) {
        if let Some(key) = self.handover.delivered(home, id) {
            out.push(Output::Tell(CacheEvent::HandedOver(home, key)));
            return;
        }

        // The handover has no records: a restart computes it again from the copies and the hints. So a delivered
        // hint stays until the handover is complete.
        if self.handover.is_empty()
            && let Some(key) = self.hints.delivered(home, id)
        {
            out.push(Output::Write(decide::write(Record::HintGone(home, key))));
            out.push(Output::Tell(CacheEvent::HintReplayed(home, key)));
        }
    }

    /// All that this node holds of the selected keys: its own copy of each, merged with its hints for other nodes.
    pub(super) fn holdings(&self, is_selected: impl Fn(u32) -> bool) -> BTreeMap<u32, Cell> {
        let hints = self.hints.all().map(|(_, key, cell, _)| (key, cell));

        let mut holdings: BTreeMap<u32, Cell> = BTreeMap::new();
        for (key, cell) in self.replica.cells().chain(hints).filter(|(key, _)| is_selected(*key)) {
            holdings.entry(key).and_modify(|held| _ = held.join(cell.clone(), None)).or_insert_with(|| cell.clone());
        }
        holdings
    }
}
