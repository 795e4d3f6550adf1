//! The operations that a node coordinates: which answers they may count, and when those suffice (Dynamo §4.5; Attiya,
//! Bar-Noy & Dolev 1995).

mod quorums;
mod replies;

use std::time::Duration;

use smallvec::SmallVec;

use super::lemmas::{CURRENT_ANSWERS, STABLE_ANSWERS, VERSIONS};
use super::merged::Merged;
use super::version::Version;
use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Position, require};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::message::{By, Seen};
use crate::stores::quorum_cache::operation::{CoordinatedOperation, Phase};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::Stamp;
use crate::stores::quorum_cache::{Holds, Stamps};
use crate::system::Address;

/// An operation without a reply, and the answers that are still valid.
#[derive(Clone)]
pub(crate) struct Operation {
    client: Address,
    /// The client's number of the request.
    number: u64,
    key: u32,
    began: Duration,
    /// The first record that can concern it.
    first_record: Position,
    /// The time of the latest stamp that the client has seen.
    seen_by_client: u64,
    /// True for a read of the node's own copy.
    is_local: bool,
    /// True once the operation has begun to store a cell, and its first phase is judged.
    is_storing: bool,
    /// The node's own stamp at the start. Its messages to itself are not visible.
    own_stamp_at_start: Option<Stamp>,
    /// The stamp of the latest write that had been acknowledged at the start.
    latest_at_start: Option<Stamp>,
    /// The number of disks that had been lost by then.
    losses: u32,
    copies: SmallVec<ReportedCopy, 4>,
    /// Present for a read of a cell without a stamp, until one of its answers becomes void.
    pub merged: Option<Box<Merged>>,
    acknowledgements: SmallVec<Acknowledgement, 8>,
}

/// A node's answer to a query.
#[derive(Clone, Copy)]
struct ReportedCopy {
    from: NodeId,
    stamp: Option<Stamp>,
}

#[derive(Clone, Copy)]
struct Acknowledgement {
    from: NodeId,
    /// The replica for which the sender holds the cell: itself, or the home of a hint.
    home: NodeId,
}

impl Operation {
    /// Discards all answers. The coordinator's own copy is one too.
    pub(crate) fn discard_answers(&mut self) {
        self.merged = None;
        self.copies.clear();
        self.acknowledgements.clear();
        self.own_stamp_at_start = None;
    }

    /// The nodes that have answered the query.
    fn responders(&self) -> NodeSet {
        self.copies.iter().map(|copy| copy.from).collect()
    }

    /// The nodes that have answered the query with a stamp for which `accepts` is true.
    fn responders_with(&self, accepts: impl Fn(Option<Stamp>) -> bool) -> NodeSet {
        self.copies.iter().filter(|copy| accepts(copy.stamp)).map(|copy| copy.from).collect()
    }

    /// The replicas for which an answer shows that the cell is stored, on the replica itself or as a hint for it. `by`
    /// says why the cell is being stored.
    fn confirmed_homes(&self, cell: &Cell, by: By) -> NodeSet {
        // A repair need not store the cell on the replicas that have reported it, or a newer one.
        let mut homes =
            if by == By::Repair { self.responders_with(|stamp| stamp >= cell.stamp()) } else { NodeSet::default() };
        for acknowledgement in &self.acknowledgements {
            homes.insert(acknowledgement.home);
        }
        homes
    }
}

impl<'a> Judge<'a, '_> {
    /// The node's own state of an operation. It is `None` once the operation has ended.
    fn coordinated(&self, id: u64) -> Option<&'a CoordinatedOperation> {
        self.server.operations.get(&id).map(|open| &open.operation)
    }

    /// Starts to track the operation that the node has begun in this step for a client's request, if any.
    pub(crate) fn begin_operation(&mut self, input: &Input) {
        let Input::Request { ref from, client, number, key, seen_by_client, is_local, id } = *input else { return };
        let Some(coordinated) = self.coordinated(id) else { return };
        let me = self.step.host.me;

        let is_write = coordinated.change.is_some();
        if is_write {
            let is_first = self.cluster.changes.insert((me, client, number));
            require!(self.step, VERSIONS, is_first, "began a second write for one request on key {key}");
        }
        self.judge_id_not_reused_after_restart(id);

        // A read of a register picks the latest stamp. A read of any other cell merges the copies.
        let merges_copies = !is_write && self.cluster.system.settings.holds != Holds::Register;
        let operation = Operation {
            client: from.clone(),
            number,
            key,
            began: self.step.now,
            first_record: self.written.last + 1,
            seen_by_client,
            is_local: is_local && self.is_replica(me, key),
            is_storing: false,
            own_stamp_at_start: self.version(key).and_then(Version::stamp),
            latest_at_start: self.cluster.acknowledged.latest_stamp(key),
            losses: self.cluster.acknowledged.losses,
            copies: SmallVec::new(),
            merged: if merges_copies { Some(self.begin_merge(key)) } else { None },
            acknowledgements: SmallVec::new(),
        };
        self.process.operations.insert(id, Box::new(operation));
    }

    /// Notes a replica's answer to the query of the operation `id`.
    pub(crate) fn receive_copy(&mut self, from: NodeId, id: u64, reported: &Seen) -> Input {
        self.merge_copy(from, id, reported);

        let stamp = self.stamp_of(reported);
        let Some(operation) = self.process.operations.get_mut(&id) else { return Input::Other };
        operation.copies.push(ReportedCopy { from, stamp });
        Input::Answer(id)
    }

    /// Notes that a node has stored the cell of the operation `id`: for the replica `home`, or else for itself.
    pub(crate) fn receive_acknowledgement(&mut self, from: NodeId, id: u64, home: Option<NodeId>) -> Input {
        self.note_acknowledgement(from, id);

        let Some(operation) = self.process.operations.get_mut(&id) else { return Input::Other };
        operation.acknowledgements.push(Acknowledgement { from, home: home.unwrap_or(from) });
        Input::Answer(id)
    }

    /// Judges the operations that the step may have changed.
    pub(crate) fn judge_operations(&mut self, input: &Input) {
        // A request or an answer concerns one operation. A timer, an ignored message or void answers may concern any.
        let has_voided_answers = std::mem::take(&mut self.process.transfers.has_voided_answers);
        let may_concern_all = has_voided_answers || matches!(input, Input::Timer | Input::Void(..));

        // The operations are taken out for a moment, because judging one also borrows the rest of the process.
        let mut operations = std::mem::take(&mut self.process.operations);
        if may_concern_all {
            for (id, operation) in operations.iter_mut() {
                self.judge_operation(*id, operation);
            }
        } else if let Input::Answer(id) | Input::Request { id, .. } = *input
            && let Some(operation) = operations.get_mut(&id)
        {
            self.judge_operation(id, operation);
        }
        self.process.operations = operations;
    }

    /// An operation may count towards its quorum only the nodes whose answers are still valid. This compares the node's
    /// own state of the operation with the answers that the proof has tracked in `operation`.
    fn judge_operation(&mut self, id: u64, operation: &mut Operation) {
        let Some(coordinated) = self.coordinated(id) else { return };
        let me = self.step.host.me;

        let mut counted_without_answer = match &coordinated.phase {
            Phase::Look(responses) => {
                let counted: NodeSet = responses.answers.keys().copied().collect();
                counted.without(operation.responders())
            }
            Phase::Store { cell, by, holders, stand_ins, .. } => {
                if !operation.is_storing {
                    operation.is_storing = true;
                    self.judge_first_phase(id, operation, cell, *by);
                }

                // If this node is itself the fallback for a replica, it stores the hint without a visible message.
                let mut confirmed = operation.confirmed_homes(cell, *by);
                if let Some(&home) = stand_ins.get(&me) {
                    confirmed.insert(home);
                }
                holders.without(confirmed)
            }
        };

        // The node's answers to itself are not visible to the proof, so it may always count itself.
        counted_without_answer.remove(me);
        if let Some(node) = counted_without_answer.iter().next() {
            self.report_count_without_answer(node, operation.key);
        }
    }

    /// Right after a change of the view, no operation may count any answer, not even the node's own.
    pub(crate) fn judge_answers_were_discarded(&mut self) {
        for id in Vec::from_iter(self.process.operations.keys().copied()) {
            let Some(coordinated) = self.coordinated(id) else { continue };
            let first_counted = match &coordinated.phase {
                Phase::Look(responses) => responses.answers.keys().next().copied(),
                Phase::Store { holders, .. } => holders.iter().next(),
            };
            if let Some(node) = first_counted {
                self.report_count_without_answer(node, coordinated.key());
            }
        }
    }

    /// Reports that an operation counts a node towards its quorum without a valid answer from that node.
    fn report_count_without_answer(&mut self, node: NodeId, key: u32) {
        let name = self.step.host.name(node);
        let view = self.server.view.version;
        let fact = format_args!(
            "counts {name} towards a quorum for key {key}, without an answer from its present disk in view {view}"
        );
        self.step.breaks(&CURRENT_ANSWERS, fact);
    }

    /// Judges how an operation has chosen the cell that it has begun to store.
    fn judge_first_phase(&mut self, id: u64, operation: &mut Operation, cell: &Cell, by: By) {
        match by {
            By::Write => {
                self.expect_hints(id, operation.key, operation.began);
                if let Some(stamp) = cell.stamp() {
                    self.judge_stamp_of_write(operation, stamp);
                }
            }
            // A read is writing its result back.
            By::Repair | By::Hint => {
                // The result of the read is fixed now, and later copies are no part of it.
                operation.merged = None;
                if let Some(stamp) = cell.stamp() {
                    self.judge_query(operation, Some(stamp));
                }
            }
        }
    }

    /// A write needs a later stamp than those that it must replace. The mode says which those are.
    fn judge_stamp_of_write(&mut self, operation: &Operation, stamp: Stamp) {
        let key = operation.key;
        // Replicas may still hold a tombstone that others have collected, and that no read shows any more.
        let collected = self.hidden_tombstone(key).map_or(0, |tombstone| tombstone.time);

        // The time that the new stamp must exceed.
        let floor = match self.cluster.system.settings.stamps {
            Stamps::Clock => return,
            Stamps::PastSeen => operation.seen_by_client.max(collected),
            Stamps::Quorum => {
                require!(
                    self.step,
                    VERSIONS,
                    self.has_read_quorum(operation, |other| other < Some(stamp)),
                    "gave a write of key {key} version {} before a quorum had reported older ones",
                    stamp.time
                );
                collected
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

    /// The result of a read, whose stamp is `found`, must be at least as new as the answers of a quorum.
    fn judge_query(&mut self, operation: &Operation, found: Option<Stamp>) {
        require!(
            self.step,
            STABLE_ANSWERS,
            self.has_read_quorum(operation, |other| other <= found),
            "chose the result of a read of key {} without a quorum of answers that are at most as new",
            operation.key
        );
    }

    /// True if a quorum has answered the query with stamps for which `accepts` is true.
    fn has_read_quorum(&self, operation: &Operation, accepts: impl Fn(Option<Stamp>) -> bool) -> bool {
        let mut nodes = operation.responders_with(&accepts);

        // The node's answer to itself is not visible to the proof. So the node counts if either its stamp at the start
        // of the operation or its present stamp is accepted.
        let present = self.version(operation.key).and_then(Version::stamp);
        if self.has_its_data() && (accepts(operation.own_stamp_at_start) || accepts(present)) {
            nodes.insert(self.step.host.me);
        }
        self.is_read_quorum(nodes, operation.key)
    }
}
