//! The answers of replicas to a read: when they suffice, what the client gets, and which replicas are repaired.

use std::time::Duration;

use super::{CoordinatedOperation, OperationContext, Phase, RETRY_INTERVAL, Step};
use crate::runtime::decide;
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::defects::Bug;
use crate::stores::quorum_cache::message::{By, CellAnswer, How, Message, Seen};
use crate::stores::quorum_cache::replicas::Responses;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::{Hints, Repair};

/// The id of a repair whose acknowledgement nothing waits for. No operation has this id.
const NO_OPERATION: u64 = 0;

impl CoordinatedOperation {
    /// Handles [`Message::Seen`], a replica's response to a read request. Once the responses suffice, a read produces
    /// its result, and a write that had to read first starts to store its change.
    pub(crate) fn seen(&mut self, from: NodeId, response: Seen, mut cx: OperationContext<'_>, out: &mut Vec<Step>) {
        // The response is obsolete if the operation has left its read phase.
        let Phase::Look(responses) = &mut self.phase else { return };
        responses.record(from, response);

        if self.is_answered {
            return self.repair_late_responder(from, out);
        }
        if !self.has_read_enough(cx.now) {
            return self.ask_for_unknown_values(out);
        }

        if self.is_write() {
            self.write(&mut cx, out);
        } else {
            self.finish_read(&mut cx, out);
        }
    }

    /// Returns true if the read phase can end: a read quorum has responded, and no further value is worth waiting for.
    fn has_read_enough(&self, now: Duration) -> bool {
        let Phase::Look(responses) = &self.phase else { return false };
        if !self.is_read_quorum(responses) {
            return false;
        }

        // A replica with a different digest may have the newest value. Wait for that value, but no longer than until
        // the first retry.
        let knows_all_values = responses.with_unknown_value().is_empty();
        knows_all_values || now >= self.began + RETRY_INTERVAL
    }

    /// Returns true if the values of a read quorum are known. A digest counts only once its value has been received.
    fn is_read_quorum(&self, responses: &Responses) -> bool {
        let is_sloppy = self.settings.hints == Hints::Count;
        if is_sloppy {
            // In a sloppy quorum, any node counts, also a fallback node.
            let needed = usize::from(self.settings.reads).min(self.replicas.nodes().len());
            let known = responses.answers.keys().filter(|node| responses.has_value_of(**node)).count();
            return known >= needed;
        }

        match &self.zoned {
            Some(zoned) => self.replicas.have_level(zoned, zoned.levels.read, |node| responses.has_value_of(node)),
            None => self.replicas.have_quorum(self.settings.reads, |node| responses.has_value_of(node)),
        }
    }

    /// Asks each replica whose digest matches no received value for its cell, once.
    fn ask_for_unknown_values(&mut self, out: &mut Vec<Step>) {
        let Phase::Look(responses) = &mut self.phase else { return };
        if responses.known.is_empty() {
            // The first value is still to come, and may match all digests.
            return;
        }

        let not_asked_yet = responses.with_unknown_value().without(responses.asked_for_value);
        for node in not_asked_yet.iter() {
            responses.asked_for_value.insert(node);
            decide::here();
            out.push(Step::Send(node, Message::Look { id: self.id, key: self.key, how: How::Cell }));
        }
    }

    /// Completes a read once enough replicas have responded, and repairs the outdated ones if the mode says so.
    fn finish_read(&mut self, cx: &mut OperationContext<'_>, out: &mut Vec<Step>) {
        let Phase::Look(responses) = &self.phase else { return };
        let answer = read_result(responses.newest.as_ref(), cx.collected);

        let newest = match &responses.newest {
            Some(newest) if self.settings.repair != Repair::None => newest,
            // The key has no cell, or the mode does not repair.
            _ => return self.answer(answer, out),
        };
        let cell = self.cell_for_repair(newest, responses.first.as_ref(), out);
        let holders = responses.with_digest(newest.digest());

        // Until the value is on a write quorum, a later read could miss it and return an older one. A majority is not
        // enough in a ring of fewer than N nodes: a change of the ring could leave all its holders behind.
        let needs_write_back = self.settings.repair == Repair::Before && !self.is_write_quorum(holders);
        if needs_write_back {
            if self.bug == Some(Bug::NoWriteBack) {
                out.push(Step::DefectTriggered);
                return self.answer(answer, out);
            }
            // The client gets `answer` only once a write quorum has stored the cell.
            return self.begin_storing(cell, By::Repair, holders, answer, cx, out);
        }

        // The client does not wait for these repairs.
        let outdated = responses.senders().without(holders);
        for node in outdated.iter() {
            decide::here();
            out.push(Step::Send(node, self.repair_message(cell.clone())));
        }
        self.answer(answer, out);
    }

    /// The cell sent to outdated replicas: the newest one, unless a defect is planted.
    fn cell_for_repair(&self, newest: &Cell, first: Option<&Cell>, out: &mut Vec<Step>) -> Cell {
        if self.bug == Some(Bug::RepairWithFirstAnswer)
            && let Cell::Register(newest_stamp, newest_value) = newest
            && let Some(Cell::Register(_, first_value)) = first
            && first_value != newest_value
        {
            // Planted defect: combines the newest stamp with the first value received.
            out.push(Step::DefectTriggered);
            return Cell::Register(*newest_stamp, first_value.clone());
        }

        newest.clone()
    }

    /// Repairs a replica that responds after the client was answered.
    fn repair_late_responder(&self, from: NodeId, out: &mut Vec<Step>) {
        if self.settings.repair == Repair::None || self.bug == Some(Bug::NoWriteBack) {
            return;
        }
        let Phase::Look(responses) = &self.phase else { return };
        let Some(newest) = &responses.newest else { return };

        let is_outdated = responses.answers.get(&from) != Some(&newest.digest());
        if is_outdated {
            decide::here();
            out.push(Step::Send(from, self.repair_message(newest.clone())));
        }
    }

    fn repair_message(&self, cell: Cell) -> Message {
        Message::Store { id: NO_OPERATION, key: self.key, cell, home: None, by: By::Repair }
    }
}

/// The answer to a read that has found this cell, or none. `collected` is the time of the latest collected tombstone,
/// which tells the client how recently a missing value may have been deleted.
fn read_result(newest: Option<&Cell>, collected: u64) -> CellAnswer {
    CellAnswer::Found {
        values: newest.map(Cell::values).unwrap_or_default(),
        context: newest.map(Cell::context).unwrap_or_default(),
        stamp: newest.and_then(Cell::stamp),
        collected,
    }
}
