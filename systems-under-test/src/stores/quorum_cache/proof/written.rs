//! The result of a node's records. Its memory must match that after each step and after a restart, and so must each
//! checkpoint.

use std::collections::BTreeMap;

use smallvec::SmallVec;

use super::duties::CacheDuty;
use super::lemmas::MERGES;
use super::version::{Version, is_version_of};
use super::{Input, Judge};
use crate::runtime::proof::{PERSISTENT_STATE, Position, require};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::epoch::{Epoch, Epochs};
use crate::stores::quorum_cache::mint::Given;
use crate::stores::quorum_cache::record::Record;
use crate::stores::quorum_cache::ring::{NodeId, View};

#[derive(Clone)]
pub(crate) struct Written {
    pub cells: BTreeMap<u32, Held>,
    /// By key and recipient.
    pub hints: BTreeMap<(u32, NodeId), Held>,
    pub counters: BTreeMap<u32, Counter>,
    pub view: View,
    pub is_refilling: bool,
    pub epochs: Epochs,
    pub last: Position,
    /// The last position that was durable at the node's last step.
    pub synced: Position,
    /// The last record of a new epoch of the node itself. A restart must not use that epoch again.
    pub own_epoch: Position,
    /// The keys that this step has changed.
    pub changed: SmallVec<u32, 4>,
    /// True if this step has recorded a new epoch of the node itself.
    pub has_new_epoch: bool,
}

#[derive(Clone)]
pub(crate) struct Held {
    pub version: Version,
    /// The last record that has changed it.
    pub position: Position,
}

/// Where a node keeps a cell.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Slot {
    /// As its own copy.
    Own,
    /// As a hint for another node.
    HintFor(NodeId),
}

/// The identifiers that the node has given to its writes of a key.
#[derive(Clone, Copy)]
pub(crate) struct Counter {
    pub given: Given,
    pub position: Position,
}

impl Held {
    fn new(cell: &Cell, position: Position) -> Held {
        Held { version: Version::new(cell), position }
    }
}

/// Compares only the versions, because a checkpoint gives each cell a new position.
impl PartialEq for Held {
    fn eq(&self, other: &Held) -> bool {
        self.version.covers(&other.version) && other.version.covers(&self.version)
    }
}

impl Written {
    /// Replays the records of a disk or a checkpoint. All of them get the same `position`.
    pub(crate) fn new(records: &[Record], position: Position, nodes: NodeId) -> Written {
        let mut written = Written {
            cells: BTreeMap::new(),
            hints: BTreeMap::new(),
            counters: BTreeMap::new(),
            view: View::first(nodes),
            is_refilling: false,
            epochs: Epochs::default(),
            last: position,
            synced: 0,
            own_epoch: 0,
            changed: SmallVec::new(),
            has_new_epoch: false,
        };
        for record in records {
            written.apply(record, position, nodes);
        }
        written
    }

    fn apply(&mut self, record: &Record, position: Position, nodes: NodeId) {
        match record {
            Record::Cell(key, cell) => self.merge_cell(*key, cell, position),
            Record::Gone(key) => {
                self.cells.remove(key);
            }
            Record::Hint(home, key, cell, _) => {
                self.hints.insert((*key, *home), Held::new(cell, position));
            }
            Record::HintGone(home, key) => {
                self.hints.remove(&(*key, *home));
            }
            Record::Given(key, given) => {
                self.counters.insert(*key, Counter { given: *given, position });
            }
            Record::View(view) => self.view = view.clone(),
            Record::Refilling(is_refilling) => self.is_refilling = *is_refilling,
            Record::Epochs(epochs) => self.epochs = epochs.clone(),
            Record::All(records) => *self = Written::new(records, position, nodes),
        }
        self.last = position;
    }

    fn merge_cell(&mut self, key: u32, cell: &Cell, position: Position) {
        if let Some(held) = self.cells.get_mut(&key) {
            held.version.join(&Version::new(cell));
            held.position = position;
        } else {
            self.cells.insert(key, Held::new(cell, position));
        }
    }

    pub(crate) fn hints_of(&self, key: u32) -> impl Iterator<Item = &Held> {
        self.hints.range((key, 0)..=(key, NodeId::MAX)).map(|(_, hint)| hint)
    }

    /// Names the first part in which a summary of these records differs from them.
    fn difference(&self, summary: &Written, nodes: NodeId) -> Option<&'static str> {
        if self.cells != summary.cells {
            Some("cells")
        } else if self.hints != summary.hints {
            Some("hints")
        } else if !self.given_by_key().eq(summary.given_by_key()) {
            Some("counters of writes")
        } else if self.view != summary.view {
            Some("members")
        } else if self.is_refilling != summary.is_refilling {
            Some("claims to have its data")
        } else if !includes(&summary.epochs, &self.epochs, nodes) {
            // A node does not record every epoch that it learns, so a summary may have later ones.
            Some("epochs")
        } else {
            None
        }
    }

    fn given_by_key(&self) -> impl Iterator<Item = (u32, Given)> {
        self.counters.iter().map(|(key, counter)| (*key, counter.given))
    }
}

/// True if `epochs` is at least as recent as `others`, for each node and for the collected tombstones.
pub(crate) fn includes(epochs: &Epochs, others: &Epochs, nodes: NodeId) -> bool {
    epochs.collected() >= others.collected() && (0..nodes).all(|node| epochs.of(node) >= others.of(node))
}

impl Judge<'_, '_> {
    /// Judges a record against the earlier ones, and then adds it to them.
    pub(crate) fn judge_record(&mut self, record: &Record, position: Position, input: &Input) {
        if let Record::All(records) = record {
            self.judge_summary(records, position);
            return;
        }

        let changes_data = match record {
            Record::Cell(..) | Record::HintGone(..) => true,
            // The epochs of a void message count, and a lost disk calls for hints.
            Record::Hint(..) => !self.process.transfers.has_heard_of_loss,
            _ => false,
        };
        match *input {
            Input::Void(from, reason) if changes_data => self.report_forbidden_effect(from, reason),
            _ => self.judge_change(record, input),
        }

        self.written.apply(record, position, self.step.host.nodes());
        if let Record::Cell(key, _) | Record::Gone(key) = record {
            self.written.changed.push(*key);
        }

        match *record {
            Record::Gone(key) => self.judge_key(key, "dropped its copy"),
            Record::HintGone(_, key) if self.is_sloppy() => self.judge_spreading_writes(key, "dropped a hint"),
            _ => {}
        }
    }

    /// Judges a record by the rules for its kind, before it is applied to `written`.
    fn judge_change(&mut self, record: &Record, input: &Input) {
        match record {
            Record::Cell(key, cell) => {
                self.judge_new_cell(*key, cell);
                self.expect_invalidation(*key, cell);
            }
            Record::Gone(key) => self.judge_removal(*key, input),
            Record::Hint(home, key, cell, _) => {
                self.note_stamp(cell);
                self.note_hint(*home, *key);
                self.judge_end_of_hint(*home, *key, Some(cell));
            }
            Record::HintGone(home, key) => {
                self.process.duties.fulfil(CacheDuty::Offer(*home, *key));
                self.judge_end_of_hint(*home, *key, None);
            }
            Record::View(view) => self.judge_view(view),
            Record::Refilling(false) => {
                self.judge_end_of_refill();
                if let Input::Cells(cells, _) = input {
                    self.judge_refill_is_recorded(cells);
                }
            }
            Record::Epochs(epochs) => {
                let me = self.step.host.me;
                let written = &mut *self.written;
                if epochs.of(me) > written.epochs.of(me) {
                    written.has_new_epoch = true;
                    written.own_epoch = written.last + 1;
                }
            }
            Record::Refilling(true) | Record::Given(..) | Record::All(_) => {}
        }
    }

    /// Judges records that replace all earlier ones: a checkpoint, or the first state of a new disk.
    pub(crate) fn judge_summary(&mut self, records: &[Record], position: Position) {
        let host = self.step.host;
        let summary = Written::new(records, position, host.nodes());
        let written = &mut *self.written;

        // A node's epoch names its disk. If the summary names another disk, the node has discarded its data.
        let is_checkpoint = summary.epochs.of(host.me).is_on_disk_of(written.epochs.of(host.me));
        if !is_checkpoint {
            *written = summary;
            self.begin_disk();
            return;
        }

        if let Some(part) = written.difference(&summary, host.nodes()) {
            self.step.breaks(&PERSISTENT_STATE, format_args!("made a checkpoint with other {part} than its records"));
        }

        // A checkpoint may have later epochs than the records that it replaces.
        written.epochs = summary.epochs;
        written.last = position;
    }

    /// A process must start with the content of its disk. `is_replaced` is true if that disk is a new, empty one.
    pub(crate) fn judge_recovery(&mut self, is_replaced: bool) {
        let host = self.step.host;
        let memory = Written::new(&[self.server.all()], 0, host.nodes());
        if let Some(part) = self.written.difference(&memory, host.nodes()) {
            self.step.breaks(&PERSISTENT_STATE, format_args!("restarted with other {part} than its disk has"));
        }

        if is_replaced {
            // The default epoch is that of a node's first disk, whose data the other nodes would still count on.
            let claims_first_disk = memory.epochs.of(host.me).is_on_disk_of(Epoch::default());
            require!(self.step, PERSISTENT_STATE, !claims_first_disk, "lost its disk, but started as the same replica");
        }
    }

    /// Compares the node's memory with its records, at the end of a step.
    pub(crate) fn judge_memory(&mut self) {
        for key in std::mem::take(&mut self.written.changed) {
            self.judge_memory_of_key(key);
        }
        self.written.has_new_epoch = false;

        require!(
            self.step,
            PERSISTENT_STATE,
            self.written.view.version == self.server.view.version,
            "uses view {} without a record of it",
            self.server.view.version
        );
    }

    /// The node's cell and its counter of writes for a key must be those that its records yield.
    fn judge_memory_of_key(&mut self, key: u32) {
        require!(
            self.step,
            MERGES,
            self.matches_recorded_copy(key, self.server.replica.get(key)),
            "holds a cell for key {key} that is not the merge of those that it has stored"
        );

        let recorded = self.written.counters.get(&key).map(|counter| &counter.given);
        require!(
            self.step,
            PERSISTENT_STATE,
            recorded == self.server.mint.given().get(&key),
            "has another counter of its writes of key {key} than its records"
        );
    }

    /// True if the records of a key yield this cell.
    pub(crate) fn matches_recorded_copy(&self, key: u32, cell: Option<&Cell>) -> bool {
        is_version_of(self.version(key), cell)
    }
}
