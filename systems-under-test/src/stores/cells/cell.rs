//! **Cells:** the replicated value of a key. All kinds have a merge operation that is commutative and idempotent.
//! Writes, read repair, hints and anti-entropy all send cells, which the receiver merges into its own (Shapiro et al.,
//! SSS 2011).
//!
//! | kind | result of two concurrent writes |
//! | --- | --- |
//! | register | the value with the greater stamp |
//! | siblings | both values, until a client that has seen them writes again; sets work the same way for each element |
//! | counter | the sum of both |

use std::collections::BTreeMap;
use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};

use super::Flaw;
use super::version::{Actor, Context, Dotted, Joined, Stamp};
use crate::runtime::decide;
use crate::runtime::packet::bytewise::integers;

/// A value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Value {
    /// An integer.
    Int(i64),
    /// A list of integers.
    List(#[serde(with = "integers")] Vec<i64>),
}

/// The replicated value of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Cell {
    /// A single value, or a tombstone.
    Register(Stamp, Option<Value>),
    /// Concurrent values, or the elements of a set.
    Siblings(Dotted<Value>),
    /// The total increments and decrements by each actor (a PN-counter).
    Counter(BTreeMap<Actor, (u64, u64)>),
}

/// A hash of a cell; 0 for a missing one.
pub type Digest = u64;

impl Cell {
    /// Merges the cell of another replica. Cells of different kinds are left unchanged.
    pub fn join(&mut self, other: Cell, flaw: Option<Flaw>) -> Joined {
        let mut joined = Joined::default();
        match (self, other) {
            (Cell::Register(own, held), Cell::Register(stamp, value)) if *own < stamp => {
                decide::here();
                if flaw == Some(Flaw::TieKeepsLocal) && own.time == stamp.time {
                    return Joined { changed: false, defect_triggered: true };
                }
                (*own, *held) = (stamp, value);
                joined.changed = true;
            }
            (Cell::Siblings(own), Cell::Siblings(other)) => {
                decide::here();
                joined = own.join(other, flaw == Some(Flaw::OrsetKeepsRemoved));
            }
            (Cell::Counter(own), Cell::Counter(other)) => {
                decide::here();
                for (actor, (added, taken)) in other {
                    let counts = own.entry(actor).or_default();
                    joined.changed |= counts.0 < added || counts.1 < taken;
                    *counts = (counts.0.max(added), counts.1.max(taken));
                }
            }
            _ => {}
        }
        joined
    }

    /// The hash of the cell.
    pub fn digest(&self) -> Digest {
        FxBuildHasher.hash_one(self).max(1)
    }

    /// The values that a client reads: none, one, or several siblings.
    pub fn values(&self) -> Vec<Value> {
        match self {
            Cell::Register(_, value) => value.iter().cloned().collect(),
            Cell::Siblings(dotted) => dotted.live.values().cloned().collect(),
            Cell::Counter(counts) => {
                let total = counts.values().map(|(added, taken)| *added as i64 - *taken as i64).sum();
                vec![Value::Int(total)]
            }
        }
    }

    /// The integer in a register.
    pub(crate) fn integer(&self) -> Option<i64> {
        match self {
            Cell::Register(_, Some(Value::Int(value))) => Some(*value),
            _ => None,
        }
    }

    /// Returns true for a deleted register.
    pub(crate) fn is_tombstone(&self) -> bool {
        matches!(self, Cell::Register(_, None))
    }

    /// The stamp, if this is a register.
    pub(crate) fn stamp(&self) -> Option<Stamp> {
        if let Cell::Register(stamp, _) = self { Some(*stamp) } else { None }
    }

    /// The context that a later write needs to replace the values.
    pub fn context(&self) -> Context {
        if let Cell::Siblings(dotted) = self { dotted.seen.clone() } else { Context::default() }
    }
}

/// Merges a cell into one that may be missing.
pub fn join(held: &mut Option<Cell>, other: Cell, flaw: Option<Flaw>) -> Joined {
    match held {
        Some(cell) => cell.join(other, flaw),
        None => {
            *held = Some(other);
            Joined { changed: true, defect_triggered: false }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn register(time: u64, node: u8, value: i64) -> Cell {
        Cell::Register(Stamp { time, actor: Actor { node, life: 0 }, nth: 0 }, Some(Value::Int(value)))
    }

    #[test]
    fn replicas_agree_on_one_of_two_writes_with_equal_time() {
        let (mut a, mut b) = (register(5, 0, 1), register(5, 1, 2));
        assert!(a.join(b.clone(), None).changed && !b.join(register(5, 0, 1), None).changed);
        assert_eq!(a, b);
        let mut local = register(5, 0, 1);
        assert!(local.join(b, Some(Flaw::TieKeepsLocal)).defect_triggered);
        assert_eq!(local, register(5, 0, 1));
    }

    #[test]
    fn merged_counters_count_each_increment_once() {
        let by = |node, added| Cell::Counter(BTreeMap::from([(Actor { node, life: 0 }, (added, 1))]));
        let mut cell = by(0, 3);
        for other in [by(1, 4), by(0, 2), by(1, 4)] {
            cell.join(other, None);
        }
        assert_eq!(cell.values(), [Value::Int(5)]);
    }
}
