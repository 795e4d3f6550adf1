//! The operations that a node coordinates: which answers they may count, and when those suffice (Dynamo §4.5; Attiya,
//! Bar-Noy & Dolev 1995).

use std::time::Duration;

use smallvec::SmallVec;

use super::lemmas::{CURRENT_ANSWERS, STABLE_ANSWERS, VERSIONS};
use super::merged::Merged;
use super::version::Version;
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{DUTIES, Position, Promise, require};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::message::{By, CellAnswer, Reply, Seen};
use crate::stores::quorum_cache::operation::{CoordinatedOperation, FALLBACK_AFTER, Phase};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;
use crate::stores::quorum_cache::{Hints, Holds, Repair, Stamps};
use crate::system::Address;
use crate::system::paths::Quorum;

/// An operation without a reply, and the answers that are still valid.
#[derive(Clone)]
pub struct Operation {
    request: (Address, u64),
    key: u32,
    began: Duration,
    /// The first record that can concern it.
    first_record: Position,
    /// The time of a stamp that a write must exceed.
    floor: u64,
    /// True for a read of the node's own copy.
    is_local: bool,
    /// True once the first phase is judged.
    has_queried: bool,
    /// The node's own stamp at the start. Its messages to itself are not visible.
    own: Option<Stamp>,
    copies: SmallVec<[(NodeId, Option<Stamp>); 4]>,
    /// Present for a read of a cell without a stamp, until one of its answers becomes void.
    pub merged: Option<Box<Merged>>,
    /// The senders of acknowledgements, each with the replica for which it holds the cell.
    stored: SmallVec<[(NodeId, NodeId); 8]>,
}

impl Operation {
    pub fn discard_answers(&mut self, is_void: impl Fn(NodeId) -> bool, me: NodeId) {
        if is_void(me) || self.copies.iter().any(|(node, _)| is_void(*node)) {
            self.merged = None;
        }
        self.copies.retain(|(node, _)| !is_void(*node));
        self.stored.retain(|(node, _)| !is_void(*node));
        if is_void(me) {
            self.own = None;
        }
    }

    fn nodes_with(&self, accepts: impl Fn(Option<Stamp>) -> bool) -> NodeSet {
        self.copies.iter().filter(|(_, stamp)| accepts(*stamp)).map(|(node, _)| *node).collect()
    }
}

impl<'a> Judge<'a, '_> {
    fn coordinated(&self, id: u64) -> Option<&'a CoordinatedOperation> {
        self.server.operations.get(&id).map(|open| &open.operation)
    }

    pub fn begin_operation(&mut self, input: &Input) {
        let Input::Request { ref from, client, number, key, seen, is_local, id } = *input else { return };
        let Some(coordinated) = self.coordinated(id) else { return };
        let me = self.step.host.me;

        require!(
            self.step,
            VERSIONS,
            coordinated.change.is_none() || self.cluster.changes.insert((me, client, number)),
            "began a second write for one request on key {key}"
        );

        let merges = coordinated.change.is_none() && self.cluster.system.settings.holds != Holds::Register;
        let operation = Operation {
            request: (from.clone(), number),
            key,
            began: self.step.now,
            first_record: self.process.written.last + 1,
            floor: seen,
            is_local: is_local && self.is_replica(me, key),
            has_queried: false,
            own: self.version(key).and_then(Version::stamp),
            copies: SmallVec::new(),
            merged: merges.then(|| self.begin_merge(key)),
            stored: SmallVec::new(),
        };
        self.judge_id(id);
        self.process.operations.insert(id, Box::new(operation));
    }

    pub fn receive_copy(&mut self, from: NodeId, id: u64, seen: &Seen) -> Input {
        self.merge_copy(from, id, seen);

        let stamp = self.stamp_of(seen);
        let Some(operation) = self.process.operations.get_mut(&id) else { return Input::Other };
        operation.copies.push((from, stamp));
        Input::Answer(id)
    }

    pub fn receive_acknowledgement(&mut self, from: NodeId, id: u64, home: Option<NodeId>) -> Input {
        self.note_acknowledgement(from, id);

        let Some(operation) = self.process.operations.get_mut(&id) else { return Input::Other };
        operation.stored.push((from, home.unwrap_or(from)));
        Input::Answer(id)
    }

    /// Judges the operations that the step may have changed.
    pub fn judge_operations(&mut self, input: &Input) {
        let mut operations = std::mem::take(&mut self.process.operations);
        let has_voided = std::mem::take(&mut self.process.transfers.has_voided_answers);

        if has_voided || matches!(input, Input::Timer | Input::Void(..)) {
            operations.iter_mut().for_each(|(id, operation)| self.judge_operation(*id, operation));
        } else if let Input::Answer(id) | Input::Request { id, .. } = *input
            && let Some(operation) = operations.get_mut(&id)
        {
            self.judge_operation(id, operation);
        }
        self.process.operations = operations;
    }

    fn judge_operation(&mut self, id: u64, operation: &mut Operation) {
        let Some(coordinated) = self.coordinated(id) else { return };
        let me = self.step.host.me;

        let (counted, mut valid) = match &coordinated.phase {
            Phase::Look(responses) => (responses.answers.keys().copied().collect(), operation.nodes_with(|_| true)),
            Phase::Store { cell, by, holders, stand_ins, .. } => {
                self.judge_first_phase(id, operation, cell, *by);
                let mut valid = operation.nodes_with(|stamp| *by == By::Repair && stamp >= cell.stamp());
                let homes = operation.stored.iter().map(|(_, home)| home).chain(stand_ins.get(&me));
                homes.for_each(|home| _ = valid.insert(*home));
                (*holders, valid)
            }
        };

        valid.insert(me);
        if let Some(node) = counted.without(valid).iter().next() {
            self.report_count(node, operation.key);
        }
    }

    /// Right after a change of the view, no answer is valid, not even the node's own.
    pub fn judge_fresh_start(&mut self) {
        for id in Vec::from_iter(self.process.operations.keys().copied()) {
            let Some(coordinated) = self.coordinated(id) else { continue };
            let first = match &coordinated.phase {
                Phase::Look(responses) => responses.answers.keys().next().copied(),
                Phase::Store { holders, .. } => holders.iter().next(),
            };
            if let Some(node) = first {
                self.report_count(node, coordinated.key());
            }
        }
    }

    fn report_count(&mut self, node: NodeId, key: u32) {
        let name = self.step.host.name(node);
        let view = self.server.view.number();
        let fact = format_args!(
            "counts {name} towards a quorum for key {key}, without an answer from its present disk in view {view}"
        );
        self.step.breaks(&CURRENT_ANSWERS, fact);
    }

    /// Judges the cell that an operation has begun to store.
    fn judge_first_phase(&mut self, id: u64, operation: &mut Operation, cell: &Cell, by: By) {
        if operation.has_queried {
            return;
        }
        operation.has_queried = true;
        let key = operation.key;
        if by == By::Write {
            self.begin_spreading(id, key, operation.began);
        } else {
            // The result is fixed now, and later copies are no part of it.
            operation.merged = None;
        }
        let Some(stamp) = cell.stamp() else { return };

        let floor = match (by, self.cluster.system.settings.stamps) {
            (By::Repair | By::Hint, _) => return self.judge_query(operation, Some(stamp)),
            (By::Write, Stamps::Clock) => return,
            (By::Write, Stamps::PastSeen) => operation.floor,
            (By::Write, Stamps::Quorum) => {
                require!(
                    self.step,
                    VERSIONS,
                    self.has_read_quorum(operation, |other| other < Some(stamp)),
                    "gave a write of key {key} version {} before a quorum had reported older ones",
                    stamp.time
                );
                self.server.epochs.collected()
            }
        };
        require!(
            self.step,
            VERSIONS,
            stamp.time > floor,
            "gave a write of key {key} version {}, although it had to follow version {floor}",
            stamp.time
        );
    }

    fn judge_query(&mut self, operation: &Operation, found: Option<Stamp>) {
        require!(
            self.step,
            STABLE_ANSWERS,
            self.has_read_quorum(operation, |other| other <= found),
            "chose the result of a read of key {} without a quorum of answers that are at most as new",
            operation.key
        );
    }

    fn has_read_quorum(&self, operation: &Operation, accepts: impl Fn(Option<Stamp>) -> bool) -> bool {
        let mut nodes = operation.nodes_with(&accepts);
        let present = self.version(operation.key).and_then(Version::stamp);
        if self.has_its_data() && (accepts(operation.own) || accepts(present)) {
            nodes.insert(self.step.host.me);
        }
        self.is_read_quorum(nodes, operation.key)
    }

    fn is_read_quorum(&self, nodes: NodeSet, key: u32) -> bool {
        let settings = self.cluster.system.settings;
        if settings.hints == Hints::Count {
            return self.groups(key).iter().all(|group| nodes.len() >= group.len().min(settings.reads.into()));
        }
        let quorum = self.cluster.system.quorums().read;
        self.groups(key).into_iter().all(|group| self.is_quorum(nodes, group, quorum))
    }

    fn is_quorum(&self, nodes: NodeSet, group: NodeSet, quorum: Quorum) -> bool {
        let zone_of = |node: NodeId| self.step.host.terms.zones.get(usize::from(node));
        let beside = |node: NodeId| group.iter().filter(|other| zone_of(*other) == zone_of(node)).collect::<NodeSet>();
        let local = || Some(beside(self.step.host.me)).filter(|near| !near.is_empty()).unwrap_or(group);
        let has = |needed: usize, of: NodeSet| of.without(nodes).len() <= of.len().saturating_sub(needed);
        let has_majority = |of: NodeSet| has(of.len() / 2 + 1, of);

        match quorum {
            Quorum::Of(needed) => has(needed, group),
            Quorum::LocalOne => has(1, local()),
            Quorum::Local => has_majority(local()),
            Quorum::Each => group.iter().map(beside).all(has_majority),
        }
    }

    pub fn judge_reply(&mut self, client: &Address, reply: &Reply, promise: &mut Promise, input: &Input) {
        // A duplicate of a read starts an operation of its own.
        let is_answered = |id: u64| self.coordinated(id).is_none_or(|operation| operation.is_answered());
        let mut open = self.process.operations.iter();
        let id = open.find(|(id, it)| it.request.1 == reply.number && it.request.0 == *client && is_answered(**id));
        let Some(id) = id.map(|(id, _)| *id) else {
            if let (CellAnswer::Found { .. }, Input::Request { key, .. }) = (&reply.answer, input) {
                self.judge_hit(*key);
            }
            return;
        };

        let Some(mut operation) = self.process.operations.remove(&id) else { return };
        self.judge_operation(id, &mut operation);
        match reply.answer {
            CellAnswer::Found { stamp, ref values, ref context, .. } => {
                self.judge_read(&operation, stamp, promise);
                if let Some(merged) = self.known_merge(&operation) {
                    self.judge_sources(&operation, merged);
                    self.judge_merged_result(operation.key, merged, values, context);
                }
                self.judge_repair(&operation, stamp);
                self.judge_fill(operation.key, id, operation.began);
            }
            CellAnswer::Done(_) => self.judge_write(id, &operation, promise),
            CellAnswer::Refused => require!(
                self.step,
                STABLE_ANSWERS,
                !operation.has_queried,
                "refused an operation on key {} after it had sent the cell to replicas",
                operation.key
            ),
            CellAnswer::Missed | CellAnswer::Conflict | CellAnswer::Greeting => {}
        }
    }

    fn judge_read(&mut self, operation: &Operation, found: Option<Stamp>, promise: &mut Promise) {
        if operation.is_local {
            return;
        }
        if !operation.has_queried {
            self.judge_query(operation, found);
        }

        let (Some(stamp), Repair::Before) = (found, self.cluster.system.settings.repair) else { return };
        let key = operation.key;
        let mut holders = operation.nodes_with(|other| other >= found);
        operation.stored.iter().for_each(|(node, _)| _ = holders.insert(*node));
        if self.holds(key, &Version::Register { stamp, is_tombstone: false }, None, promise) {
            holders.insert(self.step.host.me);
        }
        require!(
            self.step,
            STABLE_ANSWERS,
            self.groups(key).into_iter().all(|group| self.is_quorum(holders, group, Quorum::Of(group.len() / 2 + 1))),
            "answered a read of key {key} with version {} before it knew that a majority of the replicas had it",
            stamp.time
        );
    }

    /// The copies behind the result of a read, if all of them are visible.
    fn known_merge<'o>(&self, operation: &'o Operation) -> Option<&'o Merged> {
        // In a sloppy quorum, a coordinator that is no replica falls back on its own hints, without a message.
        let is_sloppy = self.cluster.system.settings.hints == Hints::Count;
        let may_fall_back = self.step.now >= operation.began + FALLBACK_AFTER;
        if is_sloppy && (operation.is_local || may_fall_back && !self.is_replica(self.step.host.me, operation.key)) {
            return None;
        }
        operation.merged.as_deref()
    }

    fn judge_sources(&mut self, operation: &Operation, merged: &Merged) {
        require!(
            self.step,
            STABLE_ANSWERS,
            operation.is_local || self.is_read_quorum(merged.sources(), operation.key),
            "answered a read of key {} without the copies of a quorum",
            operation.key
        );
    }

    /// A read repairs each replica that has reported only older versions.
    fn judge_repair(&mut self, operation: &Operation, found: Option<Stamp>) {
        if self.cluster.system.settings.repair == Repair::None || operation.has_queried {
            return;
        }

        let outdated = operation.nodes_with(|_| true).without(operation.nodes_with(|stamp| stamp >= found));
        if let Some(node) = outdated.without(self.sent.repaired).iter().next() {
            let name = self.step.host.name(node);
            self.step.breaks(&DUTIES, format_args!("did not repair the older copy of key {} at {name}", operation.key));
        }
    }

    fn judge_write(&mut self, id: u64, operation: &Operation, promise: &mut Promise) {
        let settings = self.cluster.system.settings;
        let key = operation.key;
        let me = self.step.host.me;
        let version = match self.coordinated(id).map(|coordinated| &coordinated.phase) {
            Some(Phase::Store { cell, .. }) => Some(Version::of(cell)),
            _ => None,
        };

        for group in self.groups(key) {
            // A node counts once, for whichever replicas it holds the cell.
            let counts =
                |node: NodeId, home: NodeId| group.contains(home) && (node == home || settings.hints == Hints::Count);
            let acknowledged = operation.stored.iter().filter(|(node, home)| counts(*node, *home));
            let mut holders: NodeSet = acknowledged.map(|(node, _)| *node).collect();

            // If the operation has ended in this step, its cell is unknown.
            let mut own_places = group.iter().filter(|home| counts(me, *home)).map(|home| (home != me).then_some(home));
            if own_places.any(|home| version.as_ref().is_none_or(|version| self.holds(key, version, home, promise))) {
                holders.insert(me);
            }

            let is_enough = match settings.hints {
                Hints::Count => {
                    // The node's own hint may have reached its home already.
                    let delivered = group.iter().filter(|home| self.is_delivered(*home, key, operation.first_record));
                    delivered.for_each(|home| _ = holders.insert(home));
                    holders.len() >= group.len().min(settings.writes.into())
                }
                Hints::None | Hints::Extra => self.is_quorum(holders, group, self.cluster.system.quorums().write),
            };
            require!(
                self.step,
                STABLE_ANSWERS,
                is_enough,
                "acknowledged a write of key {key} when it knew of copies for {} of {} replicas",
                holders.len(),
                group.len()
            );
        }
    }

    /// True if the node itself counts as a holder of a version.
    fn holds(&self, key: u32, version: &Version, home: Option<NodeId>, promise: &mut Promise) -> bool {
        let Some(held) = self.holder_of(key, version, home) else {
            let collected = self.cluster.collected.get(&(self.step.host.me, key));
            return collected.is_some_and(|tombstone| Some(*tombstone) >= version.stamp());
        };
        promise.relies_on(held.position, "its copy of a key");
        self.has_its_data()
    }
}
