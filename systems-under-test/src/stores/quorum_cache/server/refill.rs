//! The refill of a node that has lost its disk. It is no replica until all other members of one view have returned
//! what they hold of its keys. Then it has each write again that it had stored and that another disk has. The
//! [epochs](super::super::epoch) cover the writes that are still under way.

use std::collections::BTreeSet;

use super::super::cell::Cell;
use super::super::merkle::Range;
use super::super::message::Message;
use super::super::operation::Time;
use super::super::record::Record;
use super::super::ring::{NodeId, token};
use super::{CacheEvent, Output, Server};
use crate::runtime::decide;

impl Server {
    /// Returns true if this node has lost its data, and the others have not returned all of it yet.
    pub(super) fn is_refilling(&self) -> bool {
        self.lacking.is_some()
    }

    /// The number of ranges that other nodes have yet to return, or `None` if this node has all its data.
    pub(crate) fn missing_ranges(&self) -> Option<usize> {
        self.lacking.as_ref().map(BTreeSet::len)
    }

    /// Returns true if this node waits for that node to return this range.
    pub(crate) fn is_asking_for(&self, node: NodeId, range: Range) -> bool {
        self.lacking.as_ref().is_some_and(|lacking| lacking.contains(&(node, range)))
    }

    /// Begins to wait for each top-level range of keys from each source. It begins again in each view, in each
    /// process, and when another node loses its disk.
    pub(super) fn begin_refill(&mut self, out: &mut Vec<Output>) {
        let mut lacking = BTreeSet::new();
        for node in self.sources_of_refill() {
            if node != self.me {
                lacking.extend(Range::ALL.parts().into_iter().map(|range| (node, range)));
            }
        }

        // A node without peers has nothing to wait for.
        if lacking.is_empty() {
            self.end_refill(out);
        } else {
            self.lacking = Some(lacking);
        }
    }

    /// The nodes that must answer in this node's view. Former members may be dead, and are usually not needed.
    fn sources_of_refill(&self) -> BTreeSet<NodeId> {
        // This node has lost the latest view with its disk, so its present view may be outdated. A ring of N members has
        // one that knows better: fewer than a quorum stay behind, and a quorum keeps its disks. A smaller ring may not.
        let has_small_ring = self.view.rings().any(|members| members.len() < self.copies);
        if has_small_ring { (0..self.nodes).collect() } else { self.view.rings().flatten().copied().collect() }
    }

    /// Copies the hints that belong to the refill of a node into hints for that node. Otherwise, one could move to a
    /// replica that has answered already, and be gone when this node answers.
    pub(super) fn keep_hints_for_refill(&mut self, node: NodeId, time: Time, out: &mut Vec<Output>) {
        let needed = self.hints.all().filter(|(home, key, ..)| *home != node && self.replica_set(*key).contains(node));
        let needed: Vec<(u32, Cell)> = needed.map(|(_, key, cell, _)| (key, cell.clone())).collect();

        for (key, cell) in needed {
            self.keep_for(node, key, cell, time, out);
        }
    }

    /// Asks for the ranges that are still missing.
    pub(super) fn request_refills(&mut self, out: &mut Vec<Output>) {
        for (node, range) in self.lacking.clone().unwrap_or_default() {
            self.send(node, Message::Refill(range), out);
        }
    }

    /// Returns all that this node holds of the keys in a range of which `peer` is a replica.
    pub(super) fn answer_refill(&mut self, peer: NodeId, range: Range, out: &mut Vec<Output>) {
        let cells = self.holdings(|key| range.has(token(key)) && self.replica_set(key).contains(peer));
        self.send(peer, Message::Refilled(range, cells.into_iter().collect()), out);
    }

    /// Stores a range that another node has returned.
    pub(super) fn refill(
        &mut self,
        from: NodeId,
        range: Range,
        cells: Vec<(u32, Cell)>,
        time: Time,
        out: &mut Vec<Output>,
    ) {
        let Some(lacking) = &mut self.lacking else { return };
        let was_lacking = lacking.remove(&(from, range));
        if !was_lacking {
            return;
        }
        let is_last = lacking.is_empty();

        let is_repair = true;
        for (key, cell) in cells {
            self.join(key, cell, is_repair, out);
        }

        // The end is recorded after the cells, because a power failure may keep only the first records.
        if is_last {
            self.end_refill(out);
            self.begin_handover(time, out);
        }
    }

    fn end_refill(&mut self, out: &mut Vec<Output>) {
        // The epochs that this node has learnt stand for the tombstones that were collected before it lost its disk.
        out.push(Output::Write(decide::write(Record::Epochs(self.epochs.clone()))));

        self.lacking = None;
        out.push(Output::Write(decide::write(Record::Refilling(false))));
        out.push(Output::Tell(CacheEvent::Refilled));
    }
}
