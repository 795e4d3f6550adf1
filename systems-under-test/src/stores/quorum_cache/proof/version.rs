//! The specification of cells: their order and their least upper bound, without their values (Shapiro et al. 2011;
//! Preguiça et al. 2010).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;
use std::ops::RangeInclusive;

use rustc_hash::FxBuildHasher;

use crate::stores::cells::cell::Cell;
use crate::stores::cells::version::{Actor, Context, Dot, Stamp};

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Version {
    Register {
        stamp: Stamp,
        is_tombstone: bool,
    },
    /// The writes that are known, and those among them that no other has replaced.
    Dots {
        seen: Context,
        live: BTreeSet<Dot>,
    },
    Counter(Counts),
}

/// The total that each actor has added to a counter, and the total that it has taken away.
type Counts = BTreeMap<Actor, (u64, u64)>;

/// A hash of a version, which takes little time even for a large set: its live dots are only counted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outline(u64);

impl Outline {
    pub(crate) const MISSING: Outline = Outline(0);

    pub(crate) fn new(version: Option<&Version>) -> Outline {
        // The hash of zeros alone would be 0, so an empty cell would pass for a missing one.
        const IS_PRESENT: bool = true;

        match version {
            None => Outline::MISSING,
            Some(Version::Register { stamp, .. }) => Outline(FxBuildHasher.hash_one(stamp)),
            Some(Version::Dots { seen, live }) => Outline(FxBuildHasher.hash_one((IS_PRESENT, seen, live.len()))),
            Some(Version::Counter(counts)) => {
                let used = Vec::from_iter(nonzero(counts));
                Outline(FxBuildHasher.hash_one((IS_PRESENT, used)))
            }
        }
    }
}

impl Version {
    pub(crate) fn new(cell: &Cell) -> Version {
        match cell {
            Cell::Register(stamp, value) => Version::Register { stamp: *stamp, is_tombstone: value.is_none() },
            Cell::Siblings(set) => Version::Dots { seen: set.seen.clone(), live: set.live.keys().copied().collect() },
            Cell::Counter(counts) => Version::Counter(counts.clone()),
        }
    }

    pub(crate) fn stamp(&self) -> Option<Stamp> {
        if let Version::Register { stamp, .. } = self { Some(*stamp) } else { None }
    }

    /// Makes this version the least upper bound of both.
    pub(crate) fn join(&mut self, other: &Version) {
        match (&mut *self, other) {
            (Version::Register { stamp, .. }, Version::Register { stamp: their_stamp, .. }) if their_stamp > stamp => {
                *self = other.clone();
            }
            (Version::Dots { seen, live }, Version::Dots { seen: their_seen, live: their_live }) => {
                // A dot identifies a write. If the other version has seen a dot but does not keep it live, a later
                // write has replaced that dot.
                let replaced =
                    Vec::from_iter(dots_in_context(their_seen, live).filter(|dot| !their_live.contains(dot)));
                for dot in &replaced {
                    live.remove(dot);
                }

                // By the same rule, a dot that this version has already seen must not come back.
                let unseen = their_live.iter().filter(|dot| !contains(seen, **dot));
                live.extend(unseen);
                unite(seen, their_seen);
            }
            (Version::Counter(counts), Version::Counter(their_counts)) => {
                for (&actor, &(their_added, their_taken)) in their_counts {
                    let (added, taken) = counts.entry(actor).or_default();
                    *added = their_added.max(*added);
                    *taken = their_taken.max(*taken);
                }
            }
            // A register without a later stamp adds nothing, and cells of different kinds do not merge.
            _ => {}
        }
    }

    /// True if a merge of the other version would change nothing.
    pub(crate) fn covers(&self, other: &Version) -> bool {
        match (self, other) {
            (Version::Register { stamp, .. }, Version::Register { stamp: their_stamp, .. }) => stamp >= their_stamp,
            (Version::Dots { seen, live }, Version::Dots { seen: their_seen, live: their_live }) => {
                // The other version must have no new write, and must not have replaced a write that is live here.
                covers_context(seen, their_seen)
                    && dots_in_context(their_seen, live).all(|dot| their_live.contains(&dot))
            }
            (Version::Counter(counts), Version::Counter(their_counts)) => covers_counts(counts, their_counts),
            // Cells of different kinds do not merge.
            _ => true,
        }
    }

    /// True if this is the version of the cell. Sets can be large, so their live dots are only counted.
    pub(crate) fn describes(&self, cell: &Cell) -> bool {
        match (self, cell) {
            (Version::Dots { seen, live }, Cell::Siblings(set)) => *seen == set.seen && live.len() == set.live.len(),
            (Version::Counter(own), Cell::Counter(counts)) => nonzero(own).eq(nonzero(counts)),
            _ => *self == Version::new(cell),
        }
    }
}

/// Like [`Version::describes`], but also true if both the version and the cell are missing.
pub(crate) fn is_version_of(version: Option<&Version>, cell: Option<&Cell>) -> bool {
    match (version, cell) {
        (Some(version), Some(cell)) => version.describes(cell),
        (None, None) => true,
        _ => false,
    }
}

/// The actors that have added or taken anything. An actor with two zeros is the same as an absent one.
fn nonzero(counts: &Counts) -> impl Iterator<Item = (&Actor, &(u64, u64))> {
    counts.iter().filter(|(_, totals)| **totals != (0, 0))
}

/// True if no total in `other` exceeds the same total in `own`.
fn covers_counts(own: &Counts, other: &Counts) -> bool {
    other.iter().all(|(actor, &(their_added, their_taken))| {
        let (added, taken) = own.get(actor).copied().unwrap_or_default();
        added >= their_added && taken >= their_taken
    })
}

/// True if `own` has seen every write that `other` has seen.
fn covers_context(own: &Context, other: &Context) -> bool {
    let covers_vector = other.vector.iter().all(|(actor, last)| own.vector.get(actor) >= Some(last));
    covers_vector && other.beyond.iter().all(|dot| contains(own, *dot))
}

/// True if a context has seen a write. Its vector has each actor's dots up to the first gap, and `beyond` has the later
/// ones.
fn contains(context: &Context, dot: Dot) -> bool {
    let is_in_vector = context.vector.get(&dot.actor).is_some_and(|last| dot.nth <= *last);
    is_in_vector || context.beyond.contains(&dot)
}

/// Those of the dots that are in the context: either covered by its version vector, or listed beyond that vector.
fn dots_in_context<'a>(context: &'a Context, dots: &'a BTreeSet<Dot>) -> impl Iterator<Item = Dot> {
    let in_vector = context.vector.iter().flat_map(|(&actor, &last)| dots.range(dots_up_to(actor, last)));
    let beyond_vector = context.beyond.intersection(dots);
    in_vector.chain(beyond_vector).copied()
}

fn dots_up_to(actor: Actor, last: u32) -> RangeInclusive<Dot> {
    Dot { actor, nth: 0 }..=Dot { actor, nth: last }
}

/// Adds the dots of another context, and moves those that no longer follow a gap from `beyond` into the vector.
fn unite(own: &mut Context, other: &Context) {
    own.beyond.extend(&other.beyond);

    for (&actor, &last) in &other.vector {
        advance_vector(own, actor, last);
    }
    for dot in &other.beyond {
        advance_vector(own, dot.actor, 0);
    }
}

/// Raises an actor's entry in the vector to at least `floor`, and then over all dots that follow it without a gap.
fn advance_vector(context: &mut Context, actor: Actor, floor: u32) {
    let mut last = context.vector.get(&actor).copied().unwrap_or(0).max(floor);

    // `beyond` is only for dots after a gap. Remove those that the entry covers, or that directly follow it.
    while let Some(&dot) = context.beyond.range(dots_up_to(actor, last + 1)).next() {
        context.beyond.remove(&dot);
        last = last.max(dot.nth);
    }

    if last > 0 {
        context.vector.insert(actor, last);
    }
}
