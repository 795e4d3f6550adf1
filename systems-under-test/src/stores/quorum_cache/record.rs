//! The records in a node's journal.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cell::Cell;
use super::epoch::Epochs;
use super::mint::Given;
use super::ring::{NodeId, View};

/// A record. Later records supersede earlier ones.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record {
    /// A cell was merged into the value of a key.
    Cell(u32, Cell),
    /// A key was deleted, including its tombstone.
    Gone(u32),
    /// A hint for a node, with the monotonic time of its oldest write.
    Hint(NodeId, u32, Cell, Duration),
    /// The hint for a node and key was removed.
    HintGone(NodeId, u32),
    /// The view of the ring.
    View(View),
    /// True if the node has lost its disk, and false once the others have returned its data.
    Refilling(bool),
    /// The known epochs.
    Epochs(Epochs),
    /// The counters of this node's identifiers for writes of a key.
    Given(u32, Given),
    /// A summary that replaces all earlier records.
    All(Vec<Record>),
}

impl Record {
    /// The key, if the record concerns only one.
    pub(super) fn key(&self) -> Option<u32> {
        match *self {
            Record::Cell(key, _) | Record::Gone(key) | Record::Given(key, _) => Some(key),
            Record::Hint(_, key, ..) | Record::HintGone(_, key) => Some(key),
            Record::View(_) | Record::Refilling(_) | Record::Epochs(_) | Record::All(_) => None,
        }
    }
}

/// The combined content of all records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Remembered {
    /// The view of the ring.
    pub view: Option<View>,
    /// The cells by key.
    pub cells: BTreeMap<u32, Cell>,
    /// The hints, with the time of the oldest write in each.
    pub hints: BTreeMap<(NodeId, u32), (Cell, Duration)>,
    /// See [`Record::Refilling`].
    pub is_refilling: bool,
    /// The known epochs.
    pub epochs: Epochs,
    /// The counters of identifiers for writes, by key.
    pub given: BTreeMap<u32, Given>,
}

impl Remembered {
    /// Combines records in order.
    pub(crate) fn new(records: Vec<Record>) -> Remembered {
        let mut remembered = Remembered::default();
        for record in records {
            remembered.apply(record);
        }
        remembered
    }

    fn apply(&mut self, record: Record) {
        match record {
            Record::Cell(key, cell) => self.merge_cell(key, cell),
            Record::Gone(key) => {
                self.cells.remove(&key);
            }
            Record::Hint(home, key, cell, since) => {
                self.hints.insert((home, key), (cell, since));
            }
            Record::HintGone(home, key) => {
                self.hints.remove(&(home, key));
            }
            Record::View(view) => self.view = Some(view),
            Record::Refilling(is_refilling) => self.is_refilling = is_refilling,
            Record::Epochs(epochs) => self.epochs = epochs,
            Record::Given(key, given) => {
                self.given.insert(key, given);
            }
            Record::All(records) => *self = Remembered::new(records),
        }
    }

    /// A record holds the cell that the node received, not the result of the merge. The merge is therefore repeated.
    fn merge_cell(&mut self, key: u32, cell: Cell) {
        match self.cells.entry(key) {
            Entry::Vacant(entry) => {
                entry.insert(cell);
            }
            Entry::Occupied(mut entry) => {
                entry.get_mut().join(cell, None);
            }
        }
    }

    /// Converts the content to a snapshot: a single record that replaces all earlier ones.
    pub(crate) fn record(self) -> Record {
        let mut records = vec![Record::Refilling(self.is_refilling), Record::Epochs(self.epochs)];
        if let Some(view) = self.view {
            records.push(Record::View(view));
        }

        let cells = self.cells.into_iter().map(|(key, cell)| Record::Cell(key, cell));
        let counters = self.given.into_iter().map(|(key, counters)| Record::Given(key, counters));
        let hints = self.hints.into_iter().map(|((home, key), (cell, since))| Record::Hint(home, key, cell, since));
        records.extend(cells);
        records.extend(counters);
        records.extend(hints);

        Record::All(records)
    }
}

#[cfg(test)]
mod tests {
    use super::super::version::{Actor, Stamp};
    use super::*;

    #[test]
    fn a_summary_record_replaces_all_earlier_ones() {
        let tombstone = |time| Cell::Register(Stamp { time, actor: Actor { node: 0, life: 0 }, nth: 0 }, None);
        let records = vec![
            Record::View(View::first(3)),
            Record::Cell(1, tombstone(4)),
            Record::Cell(2, tombstone(5)),
            Record::Hint(2, 9, tombstone(6), Duration::ZERO),
            Record::Gone(1),
        ];
        let all = Remembered::new(records.clone());
        assert!(all.cells.len() == 1 && all.hints.len() == 1);
        let short = Remembered::new(vec![Record::Cell(8, tombstone(1)), all.clone().record()]);
        assert_eq!(short, all);
    }
}
