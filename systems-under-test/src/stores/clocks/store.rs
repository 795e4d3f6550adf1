//! The state of a node, without network and disk: the values, and what the node knows of the writes of others.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Bug;
use super::stamp::{Clock, Kind, Stamp, raise};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// A value with its stamp.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cell {
    /// The value.
    pub value: i64,
    /// The node that accepted the write.
    pub node: usize,
    /// The knowledge of the node after this write.
    pub known: Known,
}

impl Cell {
    /// The order in which cells replace each other. It is total, so that all nodes end up with the same values.
    fn rank(&self) -> ((u64, u64), usize, i64) {
        (self.known.stamp.rank(), self.node, self.value)
    }
}

/// The knowledge of a node or a client. It is part of every message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Known {
    /// The greatest stamp.
    pub stamp: Stamp,
    /// For each node, the number of its writes that may have had an influence. The store ignores it; the rules compare
    /// the stamps with it.
    pub writes: Vec<u64>,
}

impl Known {
    /// Adds what another one knows.
    pub fn include(&mut self, other: &Known) {
        self.stamp.include(&other.stamp);
        raise(&mut self.writes, &other.writes);
    }
}

/// The state of a node.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Store {
    clock: Clock,
    node: usize,
    known: Known,
    cells: BTreeMap<u32, Cell>,
}

impl Store {
    /// Restores a node from the writes on its disk.
    pub(crate) fn new(kind: Kind, bug: Option<Bug>, (node, nodes): (usize, usize), written: Vec<(u32, Cell)>) -> Store {
        let known = Known { stamp: Stamp::default(), writes: vec![0; nodes] };
        let mut store = Store { clock: Clock::new(kind, bug, node, nodes), node, known, cells: BTreeMap::new() };
        for (key, cell) in written {
            store.clock.restore(&cell.known.stamp);
            store.known.include(&cell.known);
            store.keep(key, cell);
        }
        store
    }

    /// Accepts a write of a client. Returns `None` if what the client knows is too far ahead of `now`, in milliseconds.
    pub(crate) fn write(&mut self, key: u32, value: i64, seen: &Known, now: u64) -> Option<Cell> {
        if !self.learn(seen, now) {
            return None;
        }
        self.known.writes[self.node] += 1;
        self.known.stamp = self.clock.tick(now);
        let cell = Cell { value, node: self.node, known: self.known.clone() };
        self.keep(key, cell.clone());
        Some(cell)
    }

    /// Receives the values of another node. Those that are too far ahead are sent again later.
    pub(crate) fn merge(&mut self, cells: Vec<(u32, Cell)>, now: u64) {
        for (key, cell) in cells {
            if self.learn(&cell.known, now) {
                self.keep(key, cell);
            }
        }
    }

    /// Returns a value, and what is known of it.
    pub(crate) fn read(&self, key: u32) -> (Option<i64>, Known) {
        let cell = self.cells.get(&key);
        (cell.map(|cell| cell.value), cell.map(|cell| cell.known.clone()).unwrap_or_default())
    }

    /// All values.
    pub(crate) fn cells(&self) -> Vec<(u32, Cell)> {
        self.cells.iter().map(|(key, cell)| (*key, cell.clone())).collect()
    }

    fn learn(&mut self, known: &Known, now: u64) -> bool {
        let is_accepted = self.clock.receive(&known.stamp, now);
        if is_accepted {
            self.known.include(known);
        }
        is_accepted
    }

    #[track_caller]
    fn keep(&mut self, key: u32, cell: Cell) {
        decide::here();
        if self.cells.get(&key).is_none_or(|known| known.rank() < cell.rank()) {
            self.cells.insert(key, cell);
        }
    }
}

impl ShowState for Store {
    fn show_state(&self, state: &mut ShownState) {
        state.table("data", "key", self.cells.iter().map(|(key, cell)| (key, (cell.value, &cell.known.stamp))));
        self.clock.show_state(state);
        state.field("known_writes", &self.known.writes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(kind: Kind) -> [Store; 2] {
        [0, 1].map(|node| Store::new(kind, None, (node, 2), Vec::new()))
    }

    #[test]
    fn a_write_on_a_slow_machine_loses_only_with_the_wall_clock() {
        for kind in [Kind::Wall, Kind::Lamport, Kind::Vector, Kind::Hybrid] {
            let [mut one, mut other] = pair(kind);
            let first = one.write(7, 1, &Known::default(), 500).unwrap();
            other.merge(vec![(7, first.clone())], 100);
            let second = other.write(7, 2, &Known::default(), 101).unwrap();
            assert_eq!(second.known.writes, [1, 1]);
            one.merge(vec![(7, second)], 501);
            let left = if kind == Kind::Wall { 1 } else { 2 };
            assert_eq!([one.read(7).0, other.read(7).0], [Some(left); 2], "{kind:?}");
        }
    }

    #[test]
    fn values_converge_in_any_order_and_survive_a_restart() {
        for kind in [Kind::Wall, Kind::Lamport, Kind::Vector, Kind::Hybrid] {
            let [mut one, mut other] = pair(kind);
            let written: Vec<(u32, Cell)> =
                (0..9).map(|nth| (nth % 3, one.write(nth % 3, nth.into(), &Known::default(), 50).unwrap())).collect();
            other.write(1, 99, &Known::default(), 50).unwrap();
            other.merge(written.iter().rev().cloned().collect(), 60);
            one.merge(other.cells(), 60);
            assert_eq!(one.cells(), other.cells(), "{kind:?}");
            let mut again = Store::new(kind, None, (0, 2), written);
            assert_eq!(again.write(0, 100, &Known::default(), 70).unwrap().known.writes[0], 10);
        }
    }

    #[test]
    fn a_client_passes_on_what_it_knows() {
        let [mut one, mut other] = pair(Kind::Lamport);
        for value in 0..5 {
            one.write(7, value, &Known::default(), 0).unwrap();
        }
        let (_, known) = one.read(7);
        let cell = other.write(7, 9, &known, 0).unwrap();
        assert_eq!((cell.known.stamp.count, &cell.known.writes[..]), (6, &[5, 1][..]));
    }
}
