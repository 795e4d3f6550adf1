//! The result of a node's records. Its memory must match that after each step and after a restart, and so must each
//! checkpoint.

use std::collections::{BTreeMap, BTreeSet};

use smallvec::SmallVec;

use super::duties::CacheDuty;
use super::lemmas::MERGES;
use super::version::Version;
use super::{Input, Judge};
use crate::runtime::proof::{PERSISTENT_STATE, Position, require};
use crate::stores::quorum_cache::cell::Cell;
use crate::stores::quorum_cache::epoch::Epochs;
use crate::stores::quorum_cache::merkle::Range;
use crate::stores::quorum_cache::mint::Given;
use crate::stores::quorum_cache::record::Record;
use crate::stores::quorum_cache::ring::{NodeId, View};

#[derive(Clone)]
pub struct Written {
    pub cells: BTreeMap<u32, Held>,
    /// By key and recipient.
    pub hints: BTreeMap<(u32, NodeId), Held>,
    pub given: BTreeMap<u32, (Given, Position)>,
    pub view: View,
    pub lacking: BTreeSet<(NodeId, Range)>,
    pub epochs: Epochs,
    pub last: Position,
    /// The keys that this step has changed.
    pub changed: SmallVec<[u32; 4]>,
    /// True if this step has recorded a new epoch of the node itself.
    pub has_new_epoch: bool,
}

#[derive(Clone)]
pub struct Held {
    pub version: Version,
    /// The last record that has changed it.
    pub position: Position,
}

impl PartialEq for Held {
    fn eq(&self, other: &Held) -> bool {
        self.version.covers(&other.version) && other.version.covers(&self.version)
    }
}

impl Written {
    pub fn of(records: &[Record], position: Position, nodes: NodeId) -> Written {
        let mut written = Written {
            cells: BTreeMap::new(),
            hints: BTreeMap::new(),
            given: BTreeMap::new(),
            view: View::first(nodes),
            lacking: BTreeSet::new(),
            epochs: Epochs::default(),
            last: position,
            changed: SmallVec::new(),
            has_new_epoch: false,
        };
        records.iter().for_each(|record| written.apply(record, position, nodes));
        written
    }

    fn apply(&mut self, record: &Record, position: Position, nodes: NodeId) {
        let held = |cell: &Cell| Held { version: Version::of(cell), position };
        match record {
            Record::Cell(key, cell) if let Some(held) = self.cells.get_mut(key) => {
                held.version.join(&Version::of(cell));
                held.position = position;
            }
            Record::Cell(key, cell) => _ = self.cells.insert(*key, held(cell)),
            Record::Gone(key) => _ = self.cells.remove(key),
            Record::Hint(home, key, cell, _) => _ = self.hints.insert((*key, *home), held(cell)),
            Record::HintGone(home, key) => _ = self.hints.remove(&(*key, *home)),
            Record::View(view) => self.view = view.clone(),
            Record::Lacking(lacking) => self.lacking.clone_from(lacking),
            Record::Epochs(epochs) => self.epochs = epochs.clone(),
            Record::Given(key, given) => _ = self.given.insert(*key, (*given, position)),
            Record::All(records) => *self = Written::of(records, position, nodes),
        }
        self.last = position;
    }

    pub fn hints_of(&self, key: u32) -> impl Iterator<Item = &Held> {
        self.hints.range((key, 0)..=(key, NodeId::MAX)).map(|(_, hint)| hint)
    }

    /// Names a part in which a summary of these records differs from them.
    fn difference(&self, summary: &Written, nodes: NodeId) -> Option<&'static str> {
        let counters = |written: &Written| Vec::from_iter(written.given.iter().map(|(key, (given, _))| (*key, *given)));
        let parts = [
            ("cells", self.cells == summary.cells),
            ("hints", self.hints == summary.hints),
            ("counters of writes", counters(self) == counters(summary)),
            ("members", self.view == summary.view),
            ("missing ranges", self.lacking == summary.lacking),
            ("epochs", includes(&summary.epochs, &self.epochs, nodes)),
        ];
        parts.into_iter().find(|(_, is_equal)| !is_equal).map(|(part, _)| part)
    }
}

pub fn includes(epochs: &Epochs, others: &Epochs, nodes: NodeId) -> bool {
    epochs.collected() >= others.collected() && (0..nodes).all(|node| epochs.of(node) >= others.of(node))
}

impl Judge<'_, '_> {
    pub fn judge_record(&mut self, record: &Record, position: Position, input: &Input) {
        let me = self.step.host.me;
        match (record, input) {
            (Record::All(records), _) => return self.judge_summary(records, position),
            (Record::Cell(..) | Record::Hint(..) | Record::HintGone(..), Input::Void(from, reason)) => {
                self.report_effect(*from, reason);
            }
            (Record::Cell(key, cell), _) => {
                self.judge_new_cell(*key, cell);
                self.expect_invalidation(*key, cell, input);
            }
            (Record::Gone(key), _) => self.judge_removal(*key, input),
            (Record::Hint(home, key, cell, _), _) => {
                self.note_stamp(cell);
                self.note_hint(*home, *key);
                self.judge_end_of_hint(*home, *key, Some(cell));
            }
            (Record::HintGone(home, key), _) => {
                self.process.duties.fulfil(CacheDuty::Offer(*home, *key));
                self.judge_end_of_hint(*home, *key, None);
            }
            (Record::View(view), _) => self.judge_view(view),
            (Record::Lacking(lacking), _) => {
                self.judge_lacking(lacking);
                if let Input::Cells(cells, _) = input {
                    self.judge_refilled(cells);
                }
            }
            (Record::Epochs(epochs), _) => {
                self.process.written.has_new_epoch |= epochs.of(me) > self.process.written.epochs.of(me);
            }
            (Record::Given(..), _) => {}
        }

        self.process.written.apply(record, position, self.step.host.nodes());
        if let Record::Cell(key, _) | Record::Gone(key) = record {
            self.process.written.changed.push(*key);
        }
    }

    /// Judges records that replace all earlier ones: a checkpoint, or the first state of a new disk.
    pub fn judge_summary(&mut self, records: &[Record], position: Position) {
        let host = self.step.host;
        let summary = Written::of(records, position, host.nodes());
        let written = &mut self.process.written;

        if !summary.epochs.of(host.me).is_on_disk_of(written.epochs.of(host.me)) {
            *written = summary;
            return self.begin_disk();
        }
        if let Some(part) = written.difference(&summary, host.nodes()) {
            self.step.breaks(&PERSISTENT_STATE, format_args!("made a checkpoint with other {part} than its records"));
        }
        written.epochs = summary.epochs;
        written.last = position;
    }

    pub fn judge_recovery(&mut self, is_replaced: bool) {
        let host = self.step.host;
        let memory = Written::of(&[self.server.all()], 0, host.nodes());
        if let Some(part) = self.process.written.difference(&memory, host.nodes()) {
            self.step.breaks(&PERSISTENT_STATE, format_args!("restarted with other {part} than its disk has"));
        }

        require!(
            self.step,
            PERSISTENT_STATE,
            !is_replaced || !memory.epochs.of(host.me).is_on_disk_of(Default::default()),
            "lost its disk, but started as the same replica"
        );
    }

    pub fn judge_memory(&mut self) {
        for key in std::mem::take(&mut self.process.written.changed) {
            require!(
                self.step,
                MERGES,
                self.is_own_copy(key, self.server.replica.get(key)),
                "holds a cell for key {key} that is not the merge of those that it has stored"
            );
            require!(
                self.step,
                PERSISTENT_STATE,
                self.process.written.given.get(&key).map(|(given, _)| given) == self.server.mint.given().get(&key),
                "has another counter of its writes of key {key} than its records"
            );
        }

        let written = &mut self.process.written;
        written.has_new_epoch = false;
        require!(
            self.step,
            PERSISTENT_STATE,
            written.view.version == self.server.view.version,
            "uses view {} without a record of it",
            self.server.view.number()
        );
    }

    pub fn is_own_copy(&self, key: u32, cell: Option<&Cell>) -> bool {
        match (self.version(key), cell) {
            (Some(version), Some(cell)) => version.describes(cell),
            (version, cell) => version.is_none() && cell.is_none(),
        }
    }
}
