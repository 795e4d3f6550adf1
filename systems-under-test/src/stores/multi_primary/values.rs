//! The data of a primary. Writes of different primaries can arrive in any order, and lead to the same data.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::consensus::raft::NodeId;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::stores::cells::cell::{Cell, Value};
use crate::stores::cells::version::{Actor, Context, Dot, Dotted};

use super::Bug;
use super::message::{Update, VersionVector, Write, WriteId};

/// The values of all keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Values(BTreeMap<u32, Held>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Held {
    cell: Cell,
    /// The write that the register shows, or the latest one of a set or counter.
    latest: WriteId,
    /// The writes that the primary of `latest` had applied before.
    after: VersionVector,
}

/// The effect of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Effect {
    /// A concurrent write of another primary, if there is one.
    pub concurrent: Option<WriteId>,
    /// True if the value shows the write.
    pub wins: bool,
    /// True if a planted defect changed the result.
    pub defect_triggered: bool,
}

/// The source of dots and counts. Sets and counters remember it, so it stays the same when the node restarts.
fn actor(node: NodeId) -> Actor {
    Actor { node, life: 0 }
}

impl Values {
    /// The value of a key.
    pub(crate) fn get(&self, key: u32) -> Option<&Cell> {
        self.0.get(&key).map(|held| &held.cell)
    }

    /// Applies a write of a node.
    pub(crate) fn apply(&mut self, node: NodeId, write: &Write, bug: Option<Bug>) -> Effect {
        decide::here();
        let id = write.id(node);
        let Some(held) = self.0.get_mut(&write.key) else {
            let mut cell = match &write.update {
                Update::Merge(cell) => cell.clone(),
                Update::Count(_) => Cell::Counter(BTreeMap::new()),
            };
            count(&mut cell, node, &write.update);
            self.0.insert(write.key, Held { cell, latest: id, after: write.after.clone() });
            return Effect { wins: true, ..Effect::default() };
        };
        let is_concurrent = !write.after.has(held.latest) && !held.after.has(id);
        let mut effect =
            Effect { concurrent: is_concurrent.then_some(held.latest), wins: true, defect_triggered: false };
        match (&held.cell, &write.update) {
            (Cell::Register(stamp, old), Update::Merge(Cell::Register(newer, new)))
                if bug == Some(Bug::OneSideWins) && is_concurrent && old.is_none() != new.is_none() =>
            {
                effect.defect_triggered = newer < stamp;
                held.cell = Cell::Register(*newer, new.clone());
            }
            (_, Update::Merge(cell)) => effect.wins = held.cell.join(cell.clone(), None).changed,
            (_, Update::Count(_)) => count(&mut held.cell, node, &write.update),
        }
        if effect.wins && !held.after.has(id) {
            (held.latest, held.after) = (id, write.after.clone());
        }
        effect
    }

    /// Creates the change that adds an element to a set.
    pub(crate) fn insertion(&self, key: u32, element: i64, node: NodeId) -> Cell {
        let actor = actor(node);
        let last = if let Some(Cell::Siblings(set)) = self.get(key) { set.seen.greatest(actor) } else { 0 };
        Cell::Siblings(Dotted::write(Dot { actor, nth: last + 1 }, Value::Int(element), Context::default()))
    }

    /// Creates the change that removes an element from a set. Returns `None` if the element is not there.
    pub(crate) fn removal(&self, key: u32, element: i64) -> Option<Cell> {
        let Some(Cell::Siblings(set)) = self.get(key) else { return None };
        let value = Value::Int(element);
        set.live.values().any(|held| *held == value).then(|| Cell::Siblings(set.removal(&value)))
    }

    /// A digest of all values.
    pub(crate) fn digest(&self) -> u64 {
        let digests: Vec<(u32, u64)> = self.0.iter().map(|(key, held)| (*key, held.cell.digest())).collect();
        digest(&digests)
    }
}

/// A digest for comparing the state of nodes.
pub(crate) fn digest(state: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}

fn count(cell: &mut Cell, node: NodeId, update: &Update) {
    if let (Cell::Counter(counts), Update::Count(by)) = (cell, update) {
        let (added, taken) = counts.entry(actor(node)).or_default();
        *(if *by >= 0 { added } else { taken }) += by.unsigned_abs();
    }
}

impl ShowState for Values {
    fn show_state(&self, state: &mut ShownState) {
        state.table("data", "key", self.0.iter().map(|(key, held)| (key, &held.cell)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::cells::version::Stamp;

    const NODES: NodeId = 2;

    /// A write of a register by a primary that has applied `after`.
    fn write(node: NodeId, time: u64, value: Option<i64>, after: [u64; 2]) -> Write {
        let mut known = VersionVector::new(NODES);
        (0..NODES).zip(after).for_each(|(node, nth)| known.add(WriteId { node, nth }));
        let cell = Cell::Register(Stamp { time, actor: actor(node), nth: 0 }, value.map(Value::Int));
        Write { key: 1, update: Update::Merge(cell), after: known }
    }

    fn id(node: NodeId, nth: u64) -> WriteId {
        WriteId { node, nth }
    }

    #[test]
    fn only_writes_that_did_not_know_each_other_conflict() {
        let (first, other, later) =
            (write(0, 5, Some(1), [0, 0]), write(1, 6, Some(2), [0, 0]), write(0, 7, Some(3), [1, 1]));
        let mut values = Values::default();
        assert_eq!(values.apply(1, &other, None).concurrent, None);
        let lost = Effect { concurrent: Some(id(1, 1)), ..Effect::default() };
        assert_eq!(values.apply(0, &first, None), lost);
        assert_eq!(values.apply(0, &later, None), Effect { wins: true, ..Effect::default() });
        // A late write that the current one has replaced is no conflict.
        let mut values = Values::default();
        values.apply(0, &later, None);
        assert_eq!(values.apply(1, &other, None), Effect::default());
    }

    #[test]
    fn a_delete_resolved_by_arrival_lets_nodes_diverge() {
        let (written, deleted) = (write(0, 5, Some(1), [0, 0]), write(1, 6, None, [0, 0]));
        let after = |bug, writes: [(NodeId, &Write); 2]| {
            let mut values = Values::default();
            let bits = writes.map(|(node, write)| values.apply(node, write, bug).defect_triggered);
            (values.digest(), bits[1])
        };
        let (one, other) = ([(0, &written), (1, &deleted)], [(1, &deleted), (0, &written)]);
        assert_eq!(after(None, one).0, after(None, other).0);
        let bug = Some(Bug::OneSideWins);
        assert_ne!(after(bug, one).0, after(bug, other).0);
        assert!(after(bug, other).1 && !after(bug, one).1);
    }

    #[test]
    fn sets_and_counters_lose_nothing() {
        let known = VersionVector::new(NODES);
        let mut values = Values::default();
        let mut apply = |node, key, update: Update| {
            values.apply(node, &Write { key, update, after: known.clone() }, None);
        };
        for (node, by) in [(0, 3), (1, -1), (1, 5)] {
            apply(node, 1, Update::Count(by));
        }
        let empty = Values::default();
        let (one, other) = (empty.insertion(2, 10, 0), empty.insertion(2, 20, 1));
        apply(0, 2, Update::Merge(one));
        apply(1, 2, Update::Merge(other));
        let removal = values.removal(2, 10).expect("the element is there");
        values.apply(0, &Write { key: 2, update: Update::Merge(removal), after: known.clone() }, None);
        assert_eq!(values.get(1).map(Cell::values), Some(vec![Value::Int(7)]));
        assert_eq!(values.get(2).map(Cell::values), Some(vec![Value::Int(20)]));
        assert_eq!(values.removal(2, 10), None);
    }
}
