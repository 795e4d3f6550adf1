//! **One total order of all operations**, built greedily without a search.
//!
//! ```text
//!   ready:   all predecessors are done                a ready read runs at once: the version it reads is kept until then
//!   free:    all reads of the old version are done    of the free writes, the one with the earliest due time runs first
//! ```
//!
//! *Method:* the schedule respects every edge that [saturation](super::saturation) inferred. The due time of a write is
//! a guess based on real time. Two kinds are tried: the first is right if operations took effect in order of
//! completion, the second if the history is linearizable. If both fail, they are tried again with a look-ahead before
//! each write. The look-ahead collects the operations that must run before the readers of the write can run. These
//! operations may overwrite other versions, whose readers must then run first, too, and so on. If another write of the
//! same key is among the collected operations, it runs first. The resulting order is checked against the definition.
//! Failure to find an order proves nothing.
//!
//! *Cost:* O(n log n), and O(k) for each read of each write.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::ControlFlow;

use rustc_hash::FxHashMap;

use super::clocks::join;
use super::limits::{Exhausted, Limits};
use super::order::Relation;
use super::saturation::Saturated;
use super::sessions::{NONE, Node, Sessions};
use crate::history::EventPosition;

/// Returns an order of all operations, if one is found.
pub(super) fn order(
    sessions: &Sessions,
    saturated: &Saturated,
    limits: &Limits,
) -> Result<Option<Vec<Node>>, Exhausted> {
    let instants = instants(sessions);
    // Look-ahead costs more than everything else, and is not needed if a heuristic is right.
    for (due, looks_ahead) in [(&saturated.due, false), (&instants, false), (&saturated.due, true), (&instants, true)] {
        let order = attempt(sessions, saturated, due, looks_ahead, limits)?;
        if order.is_some() {
            return Ok(order);
        }
    }
    Ok(None)
}

/// Returns for each write an instant at which it can take effect if the history is linearizable. It is the earlier of
/// two times: the first completion and the last invocation among the operations that wrote or read its value (a zone,
/// see `linearizability/zones.rs`).
fn instants(sessions: &Sessions) -> Vec<EventPosition> {
    let mut zones: Vec<(EventPosition, EventPosition)> = vec![(EventPosition::MAX, 0); sessions.write_slots()];
    let mut include = |slot: usize, node: Node| {
        let (ended, begun) = &mut zones[slot];
        *ended = (*ended).min(sessions.ended[node as usize]);
        *begun = (*begun).max(sessions.begun[node as usize]);
    };
    for node in 0..sessions.len() as Node {
        sessions.writes(node).iter().for_each(|&key| include(sessions.write_slot(node, key), node));
        for read in sessions.reads(node).iter().filter(|read| read.source != NONE) {
            include(sessions.write_slot(read.source, read.key), node);
        }
    }
    let instant = |node: Node| {
        let zones = sessions.writes(node).iter().map(|&key| zones[sessions.write_slot(node, key)]);
        zones.map(|(ended, begun)| ended.min(begun)).min().unwrap_or(0)
    };
    (0..sessions.len() as Node).map(instant).collect()
}

fn attempt(
    sessions: &Sessions,
    saturated: &Saturated,
    due: &[EventPosition],
    looks_ahead: bool,
    limits: &Limits,
) -> Result<Option<Vec<Node>>, Exhausted> {
    let mut schedule = Schedule::new(sessions, saturated, due);
    let mut progress = limits.start_phase("scheduling the operations", sessions.len());
    for session in 0..sessions.count() {
        let first = sessions.starts[session];
        if first < sessions.starts[session + 1] && schedule.waits_for[first as usize] == 0 {
            schedule.ready(first);
        }
    }
    loop {
        while let Some(node) = schedule.reads.pop() {
            progress.step()?;
            schedule.run(node);
        }
        let Some(Reverse((_, node))) = schedule.writes.pop() else { break };
        if let Some((key, own)) = schedule.blocked_on(node) {
            let blocked = schedule.blocked.entry(key).or_default();
            blocked.nodes.push(node);
            blocked.own = blocked.own.max(own);
            continue;
        }
        match if looks_ahead { schedule.must_go_first(node) } else { None } {
            Some(other) => schedule.deferred.entry(other).or_default().push(node),
            None => {
                progress.step()?;
                schedule.run(node);
            }
        }
    }
    let order = schedule.order;
    Ok(Some(order).filter(|order| is_legal(sessions, order)))
}

/// Checks that an order respects process order and explains every read.
pub(super) fn is_legal(sessions: &Sessions, order: &[Node]) -> bool {
    let mut holds = vec![NONE; sessions.keys()];
    let mut done = vec![false; sessions.len()];
    order.iter().all(|&node| {
        let before = sessions.before(node);
        let fits = !done[node as usize]
            && (before == NONE || done[before as usize])
            && sessions.reads(node).iter().all(|read| holds[read.key as usize] == read.source);
        done[node as usize] = true;
        sessions.writes(node).iter().for_each(|&key| holds[key as usize] = node);
        fits
    }) && order.len() == sessions.len()
}

struct Schedule<'a> {
    sessions: &'a Sessions,
    saturated: &'a Saturated,
    due: &'a [EventPosition],
    /// The direct successors of all nodes; those of a node begin at its entry in `after_starts`.
    after: Vec<Node>,
    after_starts: Vec<u32>,
    /// The number of predecessors of each node that have not run yet.
    waits_for: Vec<u32>,
    /// Next node of each session.
    next: Vec<Node>,
    /// The write of each key's current version.
    holds: Vec<Node>,
    /// The number of reads of each key's current version that have not run yet.
    left: Vec<u32>,
    /// The number of reads of each write.
    reads_of: Vec<u32>,
    /// Ready operations that only read.
    reads: Vec<Node>,
    /// Ready writes by due time.
    writes: BinaryHeap<Reverse<(EventPosition, Node)>>,
    /// Ready writes that would overwrite a version with reads that have not run yet, by key.
    blocked: FxHashMap<u32, Blocked>,
    /// Ready writes that wait for another write, by that write.
    deferred: FxHashMap<Node, Vec<Node>>,
    order: Vec<Node>,
    /// Buffers of `must_go_first`: the operations that must run, as a clock, and the part of them already examined.
    must: Vec<Node>,
    through: Vec<Node>,
}

/// Writes that wait for the readers of the version that they would overwrite.
#[derive(Default)]
struct Blocked {
    nodes: Vec<Node>,
    /// The maximum number of reads of that version by a single one of these writes.
    own: u32,
}

impl<'a> Schedule<'a> {
    fn new(sessions: &'a Sessions, saturated: &'a Saturated, due: &'a [EventPosition]) -> Schedule<'a> {
        let relation = Relation::causal(sessions).with(&saturated.edges);

        // A counting sort of the edges by their origin. The counts are shifted by two places, so that placing the
        // successors turns each entry into a start.
        let mut after_starts = vec![0_u32; sessions.len() + 2];
        let mut waits_for = vec![0_u32; sessions.len()];
        for node in 0..sessions.len() as Node {
            for (before, _) in relation.edges_into(node) {
                waits_for[node as usize] += 1;
                after_starts[before as usize + 2] += 1;
            }
        }
        for at in 2..after_starts.len() {
            after_starts[at] += after_starts[at - 1];
        }

        let mut after = vec![0; after_starts[sessions.len() + 1] as usize];
        for node in 0..sessions.len() as Node {
            for (before, _) in relation.edges_into(node) {
                let at = &mut after_starts[before as usize + 1];
                after[*at as usize] = node;
                *at += 1;
            }
        }
        after_starts.pop();

        let (reads_of, left) = sessions.readers_of_writes();
        Schedule {
            sessions,
            saturated,
            due,
            after,
            after_starts,
            waits_for,
            next: sessions.starts[..sessions.count()].to_vec(),
            holds: vec![NONE; sessions.keys()],
            left,
            reads_of,
            reads: Vec::new(),
            writes: BinaryHeap::new(),
            blocked: FxHashMap::default(),
            deferred: FxHashMap::default(),
            order: Vec::with_capacity(sessions.len()),
            must: Vec::new(),
            through: Vec::new(),
        }
    }

    /// Queues a node whose predecessors are all done.
    fn ready(&mut self, node: Node) {
        if self.sessions.writes(node).is_empty() {
            self.reads.push(node);
        } else {
            self.writes.push(Reverse((self.due[node as usize], node)));
        }
    }

    /// Returns a key that the node would overwrite although other nodes still have to read its current version. Also
    /// returns the number of the node's own reads of this version.
    fn blocked_on(&self, node: Node) -> Option<(u32, u32)> {
        let reads = self.sessions.reads(node);
        let own = |key: u32| {
            let holds = self.holds[key as usize];
            reads.iter().filter(|read| read.key == key && read.source == holds).count() as u32
        };
        let keys = self.sessions.writes(node).iter().filter(|&&key| self.left[key as usize] > 0);
        keys.map(|&key| (key, own(key))).find(|&(key, own)| self.left[key as usize] != own)
    }

    fn run(&mut self, node: Node) {
        let sessions = self.sessions;
        // Unblock the writes of a key once their own reads may be the only ones left.
        for read in sessions.reads(node) {
            let left = &mut self.left[read.key as usize];
            *left = left.saturating_sub(1);
            let is_free = self.blocked.get(&read.key).is_some_and(|blocked| *left <= blocked.own);
            if is_free && let Some(blocked) = self.blocked.remove(&read.key) {
                blocked.nodes.into_iter().for_each(|node| self.ready(node));
            }
        }

        for &key in sessions.writes(node) {
            self.holds[key as usize] = node;
            self.left[key as usize] = self.reads_of[sessions.write_slot(node, key)];
        }
        self.next[sessions.session(node)] = node + 1;
        self.order.push(node);

        for at in self.after_starts[node as usize]..self.after_starts[node as usize + 1] {
            let after = self.after[at as usize];
            self.waits_for[after as usize] -= 1;
            if self.waits_for[after as usize] == 0 {
                self.ready(after);
            }
        }
        for node in self.deferred.remove(&node).into_iter().flatten() {
            self.ready(node);
        }
    }

    /// Returns another write of one of the node's keys that must run before the node, because the node's readers could
    /// never run otherwise.
    fn must_go_first(&mut self, node: Node) -> Option<Node> {
        let sessions = self.sessions;
        let keys = sessions.writes(node);
        if keys.iter().all(|&key| self.reads_of[sessions.write_slot(node, key)] == 0) {
            return None;
        }

        let mut must = std::mem::take(&mut self.must);
        let mut through = std::mem::take(&mut self.through);
        must.clone_from(&self.next);
        through.clone_from(&self.next);

        // The whole past of the node's readers has to run while its versions are current, or before.
        for &key in keys {
            for &reader in self.saturated.readers.of_version(sessions, key, node) {
                join(&mut must, self.saturated.past(reader));
            }
        }
        let first = self.find_overwriter(node, &mut must, &mut through);

        self.must = must;
        self.through = through;
        first
    }

    /// Examines the operations between the clocks `through` and `must`, which grows meanwhile. Returns the first one
    /// that would overwrite a version of `node` without reading it.
    fn find_overwriter(&self, node: Node, must: &mut [Node], through: &mut [Node]) -> Option<Node> {
        while let Some(session) = (0..must.len()).find(|&session| through[session] < must[session]) {
            while through[session] < must[session] {
                let other = through[session];
                through[session] += 1;
                if other != node && self.examine_writes(other, node, must).is_break() {
                    return Some(other);
                }
            }
        }
        None
    }

    /// Adds to `must` the waiting readers of the versions that `other` would overwrite if `node` ran now, and their
    /// pasts. Breaks at a version of `node` that `other` does not read.
    fn examine_writes(&self, other: Node, node: Node, must: &mut [Node]) -> ControlFlow<()> {
        let sessions = self.sessions;
        let keys = sessions.writes(node);
        for &key in sessions.writes(other) {
            let current = if keys.contains(&key) { node } else { self.holds[key as usize] };
            if current == node && !sessions.reads(other).iter().any(|read| read.key == key && read.source == node) {
                return ControlFlow::Break(());
            }

            for &reader in self.saturated.readers.of_version(sessions, key, current) {
                if reader != other && reader >= self.next[sessions.session(reader)] {
                    join(must, self.saturated.past(reader));
                }
            }
        }
        ControlFlow::Continue(())
    }
}
