//! The second phase of an operation: the cell that a change creates, and the acknowledgements of the replicas.

use std::collections::BTreeMap;

use litemap::LiteMap;

use super::{CoordinatedOperation, OperationContext, Phase, Step};
use crate::consensus::node_set::NodeSet;
use crate::stores::quorum_cache::cell::{Cell, Value};
use crate::stores::quorum_cache::defects::Bug;
use crate::stores::quorum_cache::message::{By, CellAnswer, Change};
use crate::stores::quorum_cache::replicas::Responses;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::version::{Context, Dot, Dotted};
use crate::stores::quorum_cache::{Holds, Stamps};

impl CoordinatedOperation {
    /// Turns the client's change into a cell, which replicas merge into their copies, and starts to store that cell.
    pub(super) fn write(&mut self, cx: &mut OperationContext<'_>, out: &mut Vec<Step>) {
        let Some(change) = self.change.clone() else { return };
        let Phase::Look(responses) = &self.phase else { return };

        let cell = match change {
            Change::Put(value, _) if self.settings.holds == Holds::Register => {
                self.new_register(value, responses, cx, out)
            }
            Change::Put(value, context) => replace_siblings(cx.mint.dot(self.key), value, context),
            Change::Cas(expected, new) => {
                // A compare-and-set gets this far only with the defect `CasAsReadThenWrite`.
                if responses.values() != expected.as_slice() {
                    return self.answer(CellAnswer::Refused, out);
                }
                // Planted defect: the value may change between the read and this write.
                out.push(Step::DefectTriggered);
                self.new_register(Some(new), responses, cx, out)
            }
            Change::Add(element) => add_element(cx.mint.dot(self.key), element),
            Change::Remove(element) => remove_element(responses.newest.as_ref(), element),
            Change::Count(amount) => Cell::Counter(BTreeMap::from([cx.mint.count(self.key, amount)])),
        };

        let answer = CellAnswer::Done(cell.stamp());
        self.begin_storing(cell, By::Write, NodeSet::default(), answer, cx, out);
    }

    /// Creates a register, with a stamp from the source that the mode prescribes.
    fn new_register(
        &self,
        value: Option<Value>,
        responses: &Responses,
        cx: &mut OperationContext<'_>,
        out: &mut Vec<Step>,
    ) -> Cell {
        // A read shows no stamp of a collected tombstone, but other replicas may still hold that tombstone. Unless the
        // clock alone decides, the new stamp must exceed it too, or the tombstone would delete this write.
        let time = match self.settings.stamps {
            Stamps::Clock => cx.wall,
            Stamps::PastSeen => cx.wall.max(self.client_seen.max(cx.collected) + 1),
            Stamps::Quorum if self.bug == Some(Bug::StampFromClock) => {
                // Planted defect: with a slow clock, this write loses against an earlier one.
                out.push(Step::DefectTriggered);
                cx.wall
            }
            Stamps::Quorum => {
                let newest = responses.newest_stamp().map_or(0, |stamp| stamp.time);
                newest.max(cx.collected) + 1
            }
        };
        Cell::Register(cx.mint.stamp(time), value)
    }

    /// Enters the store phase: sends `cell` to the replicas, except the `holders` that have it already. `by` is the
    /// reason for storing it. The client gets `answer` once enough replicas have the cell.
    pub(super) fn begin_storing(
        &mut self,
        cell: Cell,
        by: By,
        holders: NodeSet,
        answer: CellAnswer,
        cx: &mut OperationContext<'_>,
        out: &mut Vec<Step>,
    ) {
        self.phase = Phase::Store { cell, by, holders, stand_ins: LiteMap::new(), answer };
        self.phase_began = cx.now;
        self.last_asked = cx.now;
        self.has_used_fallbacks = false;

        self.send_requests(out);
    }

    /// Handles the acknowledgement that `from` has stored the cell. If `from` is a fallback node, `home` is the replica
    /// that it represents. If `from` is a replica itself, `home` is `None`.
    pub fn stored(&mut self, from: NodeId, home: Option<NodeId>, out: &mut Vec<Step>) {
        let Phase::Store { holders, stand_ins, .. } = &mut self.phase else { return };

        if let Some(home) = home {
            // The fallback node may have been freed, and may count for another replica by now.
            let still_represents_home = stand_ins.get(&from) == Some(&home);
            if !still_represents_home {
                return;
            }
            holders.insert(home);
        } else {
            // The replica has the cell itself, so its fallback node, if any, is free to represent another replica.
            stand_ins.retain(|_, represented| *represented != from);
            holders.insert(from);
        }

        self.answer_if_stored(out);
    }

    /// Answers the client if enough replicas have the cell and the client has no answer yet.
    pub(super) fn answer_if_stored(&mut self, out: &mut Vec<Step>) {
        let Phase::Store { holders, answer, .. } = &self.phase else { return };
        if self.is_write_quorum(*holders) && !self.is_answered {
            self.answer(answer.clone(), out);
        }
    }

    pub(super) fn is_write_quorum(&self, holders: NodeSet) -> bool {
        match &self.zoned {
            Some(zoned) => self.replicas.have_level(zoned, zoned.levels.write, |node| holders.contains(node)),
            None => self.replicas.have_quorum(self.settings.writes, |node| holders.contains(node)),
        }
    }
}

/// The cell that replaces the siblings that the client has read (`context`) with `value`. Without a value, the cell
/// only deletes those siblings. `dot` identifies this write.
fn replace_siblings(dot: Dot, value: Option<Value>, mut context: Context) -> Cell {
    match value {
        Some(value) => Cell::Siblings(Dotted::write(dot, value, context)),
        None => {
            context.insert(dot);
            Cell::Siblings(Dotted { live: BTreeMap::new(), seen: context })
        }
    }
}

/// The cell that adds an element to a set. Its context is empty, so it replaces no other element.
fn add_element(dot: Dot, element: i64) -> Cell {
    Cell::Siblings(Dotted::write(dot, Value::Int(element), Context::default()))
}

/// The cell that removes an element from the set that was read. A concurrent addition of the element survives.
fn remove_element(set: Option<&Cell>, element: i64) -> Cell {
    match set {
        Some(Cell::Siblings(set)) => Cell::Siblings(set.removal(&Value::Int(element))),
        _ => Cell::Siblings(Dotted::default()),
    }
}
