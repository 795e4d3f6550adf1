//! **Versions:** identifiers that tell whether one value is newer than another or concurrent with it.
//!
//! [`Stamp`]s are totally ordered, and the value with the greatest one wins (last writer wins). A [`Dot`] identifies a
//! single write, and a [`Context`] is a set of dots: the writes that a client had seen. Values with dots form *dotted
//! version vectors* (Preguiça et al., arXiv 1011.5808): a write replaces the values whose dots are in its context, and
//! leaves all others as siblings.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;
use serde::{Deserialize, Deserializer, Serialize};

use crate::consensus::raft::NodeId;

/// The source of identifiers for writes: the disk of a node or, for stamps, its process. A machine that has lost its
/// disk counts from 1 again, so it must be a new actor (basho/riak_kv#679).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor {
    /// The node.
    pub node: NodeId,
    /// A number that identifies the disk or process among all those of the node.
    pub life: u32,
}

/// The position of a write in a total order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stamp {
    /// A counter or a wall-clock time in microseconds, depending on the mode.
    pub time: u64,
    /// The actor that created the stamp. It breaks ties.
    pub actor: Actor,
    /// The number of the stamp among those of the actor, which makes it unique.
    pub nth: u32,
}

/// The identifier of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// The actor that created the dot.
    pub actor: Actor,
    /// The number of the actor's write to the key, from 1.
    pub nth: u32,
}

/// A set of dots: a version vector, and the dots after gaps in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Context {
    pub(crate) vector: BTreeMap<Actor, u32>,
    pub(crate) beyond: BTreeSet<Dot>,
}

impl Context {
    /// Returns true if the set contains the dot.
    pub fn has(&self, dot: Dot) -> bool {
        self.vector.get(&dot.actor).is_some_and(|upto| dot.nth <= *upto) || self.beyond.contains(&dot)
    }

    /// The greatest number among an actor's dots.
    pub fn greatest(&self, actor: Actor) -> u32 {
        let beyond = self.beyond.iter().filter(|dot| dot.actor == actor).map(|dot| dot.nth).max();
        self.vector.get(&actor).copied().max(beyond).unwrap_or(0)
    }

    /// Adds a dot.
    pub fn insert(&mut self, dot: Dot) {
        self.beyond.insert(dot);
        self.close_gaps();
    }

    /// Adds all dots of another set. Returns true if any of them is new.
    pub fn join(&mut self, other: &Context) -> bool {
        let mut grew = false;
        for (actor, upto) in &other.vector {
            let own = self.vector.entry(*actor).or_default();
            grew |= *own < *upto;
            *own = (*own).max(*upto);
        }
        for dot in &other.beyond {
            grew |= !self.has(*dot);
            self.beyond.insert(*dot);
        }
        self.close_gaps();
        grew
    }

    /// Returns those of `dots` that are in the set, in order. The cost depends on the size of the result, not on the
    /// number of `dots`.
    fn among<V>(&self, dots: &BTreeMap<Dot, V>) -> Vec<Dot> {
        let up_to = |(actor, upto): (&Actor, &u32)| Dot { actor: *actor, nth: 0 }..=Dot { actor: *actor, nth: *upto };
        let in_vector = self.vector.iter().map(up_to).flat_map(|range| dots.range(range).map(|(dot, _)| *dot));
        let mut among: Vec<Dot> = in_vector.collect();
        among.extend(self.beyond.iter().filter(|dot| dots.contains_key(dot)));
        among.sort();
        among
    }

    fn close_gaps(&mut self) {
        // The set is sorted, so each actor's dots are visited in ascending order.
        self.beyond.retain(|dot| {
            let upto = self.vector.get(&dot.actor).copied().unwrap_or(0);
            if dot.nth == upto + 1 {
                self.vector.insert(dot.actor, dot.nth);
            }
            dot.nth > upto + 1
        });
    }
}

/// The result of a merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Joined {
    /// True if the merge added information.
    pub changed: bool,
    /// True if a planted defect changed the result.
    pub defect_triggered: bool,
}

/// Concurrent values, and the writes that are known to have happened.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Dotted<V> {
    /// The values that have not been replaced.
    #[serde(deserialize_with = "at_once", bound(deserialize = "V: Deserialize<'de>"))]
    pub live: BTreeMap<Dot, V>,
    /// All writes that have contributed, including replaced ones.
    pub seen: Context,
}

/// Builds a map from all its entries at once. serde inserts them one by one, which is slow for large sets.
fn at_once<'de, D: Deserializer<'de>, V: Deserialize<'de>>(deserializer: D) -> Result<BTreeMap<Dot, V>, D::Error> {
    LiteMap::<Dot, V>::deserialize(deserializer).map(BTreeMap::from_iter)
}

impl<V> Default for Dotted<V> {
    fn default() -> Dotted<V> {
        Dotted { live: BTreeMap::new(), seen: Context::default() }
    }
}

impl<V: Clone + PartialEq> Dotted<V> {
    /// Creates the result of a write by a client that had seen `seen`. Merging it replaces the values in that context.
    pub fn write(dot: Dot, value: V, mut seen: Context) -> Dotted<V> {
        seen.insert(dot);
        Dotted { live: BTreeMap::from([(dot, value)]), seen }
    }

    /// Creates the removal of a value. Merging it removes the copies that this replica has seen.
    pub(crate) fn removal(&self, value: &V) -> Dotted<V> {
        let mut removed = Dotted::default();
        let dots = self.live.iter().filter(|(_, held)| *held == value);
        dots.for_each(|(dot, _)| removed.seen.insert(*dot));
        removed
    }

    /// Merges the state of another replica. A value is kept if both replicas have it, or if one has it and the other
    /// has never seen its write.
    ///
    /// `keeps_common` is a planted defect: a value that both replicas hold is kept, although each has seen the other's
    /// write removed.
    pub fn join(&mut self, other: Dotted<V>, keeps_common: bool) -> Joined {
        let mut joined = Joined::default();
        if *self == other {
            return joined;
        }
        let mine = if keeps_common { self.live.clone() } else { BTreeMap::new() };
        // Removes the values that the other replica has seen replaced.
        let mut kept = other.live.keys().peekable();
        for dot in other.seen.among(&self.live) {
            while kept.next_if(|kept| **kept < dot).is_some() {}
            if kept.peek() == Some(&&dot) {
                continue;
            }
            if keeps_common && self.live.get(&dot).is_some_and(|own| other.live.values().any(|held| held == own)) {
                joined.defect_triggered = true;
                continue;
            }
            self.live.remove(&dot);
            joined.changed = true;
        }
        // Adds the values whose writes are new to this replica.
        for (dot, value) in other.live {
            let is_common = keeps_common && !self.live.contains_key(&dot) && mine.values().any(|held| *held == value);
            if !self.seen.has(dot) || is_common {
                joined.defect_triggered |= self.seen.has(dot);
                joined.changed = true;
                self.live.insert(dot, value);
            }
        }
        joined.changed |= self.seen.join(&other.seen);
        joined
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn dot(node: NodeId, nth: u32) -> Dot {
        Dot { actor: Actor { node, life: 0 }, nth }
    }

    fn joined(a: &Dotted<i64>, b: &Dotted<i64>) -> Dotted<i64> {
        let mut joined = a.clone();
        joined.join(b.clone(), false);
        joined
    }

    #[test]
    fn concurrent_writes_leave_siblings_until_a_write_that_has_seen_both() {
        let first = Dotted::write(dot(0, 1), 5, Context::default());
        let (left, right) =
            (Dotted::write(dot(0, 2), 6, first.seen.clone()), Dotted::write(dot(1, 1), 7, first.seen.clone()));
        let both = joined(&joined(&first, &left), &right);
        assert_eq!(both.live.values().copied().collect::<Vec<_>>(), [6, 7]);
        let last = joined(&both, &Dotted::write(dot(1, 2), 8, both.seen.clone()));
        assert_eq!(last.live.into_values().collect::<Vec<_>>(), [8]);
    }

    #[test]
    fn dots_after_a_gap_are_kept_until_it_closes() {
        let mut context = Context::default();
        context.insert(dot(0, 3));
        assert!(context.has(dot(0, 3)) && !context.has(dot(0, 2)) && context.greatest(dot(0, 1).actor) == 3);
        context.insert(dot(0, 2));
        context.insert(dot(0, 1));
        assert_eq!(context.vector, BTreeMap::from([(dot(0, 1).actor, 3)]));
        assert!(context.beyond.is_empty());
    }

    /// The states of three replicas after some writes, each based on the state of one of them.
    fn replicas() -> impl Strategy<Value = Vec<Dotted<i64>>> {
        prop::collection::vec((0..3usize, 0..3usize, any::<bool>()), 0..12).prop_map(|writes| {
            let mut replicas = vec![Dotted::default(); 3];
            let mut counts = [0; 3];
            for (at, from, removes) in writes {
                let other = replicas[from].clone();
                replicas[at].join(other, false);
                counts[at] += 1;
                let mut write = Dotted::write(dot(at as NodeId, counts[at]), 0, replicas[at].seen.clone());
                if removes {
                    write.live.clear();
                }
                replicas[at].join(write, false);
            }
            replicas
        })
    }

    proptest! {
        #[test]
        fn join_is_commutative_associative_and_idempotent(replicas in replicas()) {
            let [a, b, c] = [&replicas[0], &replicas[1], &replicas[2]];
            prop_assert_eq!(joined(a, b), joined(b, a));
            prop_assert_eq!(joined(&joined(a, b), c), joined(a, &joined(b, c)));
            prop_assert_eq!(&joined(a, a), a);
        }
    }
}
