//! The specification of cells: their order and their least upper bound, without their values (Shapiro et al. 2011;
//! Preguiça et al. 2010).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use crate::stores::cells::cell::Cell;
use crate::stores::cells::version::{Actor, Context, Dot, Stamp};

#[derive(Clone, Debug, PartialEq)]
pub enum Version {
    Register {
        stamp: Stamp,
        is_tombstone: bool,
    },
    /// The writes that are known, and those among them that no other has replaced.
    Dots {
        seen: Context,
        live: BTreeSet<Dot>,
    },
    Counter(BTreeMap<Actor, (u64, u64)>),
}

/// A hash of a version, which takes little time even for a large set: its live dots are only counted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Outline(u64);

impl Outline {
    pub const MISSING: Outline = Outline(0);

    pub fn of(version: Option<&Version>) -> Outline {
        match version {
            None => Outline::MISSING,
            Some(Version::Register { stamp, .. }) => Outline(FxBuildHasher.hash_one(stamp)),
            Some(Version::Dots { seen, live }) => Outline(FxBuildHasher.hash_one((true, seen, live.len()))),
            Some(Version::Counter(counts)) => {
                let used = Vec::from_iter(counts.iter().filter(|(_, counts)| **counts != (0, 0)));
                Outline(FxBuildHasher.hash_one((true, used)))
            }
        }
    }
}

impl Version {
    pub fn of(cell: &Cell) -> Version {
        match cell {
            Cell::Register(stamp, value) => Version::Register { stamp: *stamp, is_tombstone: value.is_none() },
            Cell::Siblings(set) => Version::Dots { seen: set.seen.clone(), live: set.live.keys().copied().collect() },
            Cell::Counter(counts) => Version::Counter(counts.clone()),
        }
    }

    pub fn stamp(&self) -> Option<Stamp> {
        if let Version::Register { stamp, .. } = self { Some(*stamp) } else { None }
    }

    pub fn join(&mut self, other: &Version) {
        match (&mut *self, other) {
            (Version::Register { stamp, .. }, Version::Register { stamp: later, .. }) if later > stamp => {
                *self = other.clone();
            }
            (Version::Dots { seen, live }, Version::Dots { seen: their_seen, live: their_live }) => {
                let replaced = Vec::from_iter(among(their_seen, live).filter(|dot| !their_live.contains(dot)));
                replaced.iter().for_each(|dot| _ = live.remove(dot));
                live.extend(their_live.iter().filter(|dot| !contains(seen, **dot)));
                unite(seen, their_seen);
            }
            (Version::Counter(own), Version::Counter(other)) => {
                for (actor, (added, taken)) in other {
                    let counts = own.entry(*actor).or_default();
                    *counts = (counts.0.max(*added), counts.1.max(*taken));
                }
            }
            _ => {}
        }
    }

    /// True if a merge of the other version would change nothing.
    pub fn covers(&self, other: &Version) -> bool {
        match (self, other) {
            (Version::Register { stamp, .. }, Version::Register { stamp: other, .. }) => stamp >= other,
            (Version::Dots { seen, live }, Version::Dots { seen: their_seen, live: their_live }) => {
                their_seen.vector.iter().all(|(actor, last)| seen.vector.get(actor) >= Some(last))
                    && their_seen.beyond.iter().all(|dot| contains(seen, *dot))
                    && among(their_seen, live).all(|dot| their_live.contains(&dot))
            }
            (Version::Counter(own), Version::Counter(other)) => other.iter().all(|(actor, (added, taken))| {
                let counts = own.get(actor).copied().unwrap_or_default();
                counts.0 >= *added && counts.1 >= *taken
            }),
            // Cells of different kinds do not merge.
            _ => true,
        }
    }

    /// True if this is the version of the cell. Sets can be large, so their live dots are only counted.
    pub fn describes(&self, cell: &Cell) -> bool {
        match (self, cell) {
            (Version::Dots { seen, live }, Cell::Siblings(set)) => *seen == set.seen && live.len() == set.live.len(),
            (Version::Counter(own), Cell::Counter(counts)) => {
                let is_used = |(_, counts): &(&Actor, &(u64, u64))| **counts != (0, 0);
                own.iter().filter(is_used).eq(counts.iter().filter(is_used))
            }
            _ => *self == Version::of(cell),
        }
    }
}

fn contains(context: &Context, dot: Dot) -> bool {
    context.vector.get(&dot.actor) >= Some(&dot.nth) || context.beyond.contains(&dot)
}

/// Those of the dots that are in the context.
fn among<'a>(context: &'a Context, dots: &'a BTreeSet<Dot>) -> impl Iterator<Item = Dot> {
    let ranges = context.vector.iter().map(|(&actor, &nth)| Dot { actor, nth: 0 }..=Dot { actor, nth });
    ranges.flat_map(|range| dots.range(range)).chain(context.beyond.intersection(dots)).copied()
}

fn unite(own: &mut Context, other: &Context) {
    own.beyond.extend(&other.beyond);

    let actors = other.vector.keys().copied().chain(other.beyond.iter().map(|dot| dot.actor));
    for actor in actors {
        let mut last = own.vector.get(&actor).max(other.vector.get(&actor)).copied().unwrap_or(0);
        while let Some(&dot) = own.beyond.range(Dot { actor, nth: 0 }..=Dot { actor, nth: last + 1 }).next() {
            own.beyond.remove(&dot);
            last = last.max(dot.nth);
        }
        if last > 0 {
            own.vector.insert(actor, last);
        }
    }
}
