//! The known facts about a few transactions on their own: the dependencies among them, and time.
//!
//! Proofs are reduced by removing transactions. If a transaction is removed, so are the reads from it, and everything
//! else is inferred again from the remaining ones. Each smaller set is therefore a history of its own, and if it has no
//! order, neither has the whole.

use crate::History;
use crate::history::OperationId;
use crate::transactions::dependencies::{Dependency, Kind};
use crate::transactions::{NONE, order};

use super::saturation::Problem;
use super::shape::{Shape, Time};
use super::versions::{INITIAL, Key, Versions};

/// Some transactions of a history, as a history of their own.
pub(super) struct Subset {
    pub history: History,
    /// The original row of each transaction, ascending.
    pub rows: Vec<u32>,
    pub versions: Versions,
    guaranteed: Vec<Dependency>,
    time: Time,
    writes: Vec<bool>,
    known: Vec<Dependency>,
    nodes: u32,
}

impl Subset {
    /// Selects the given rows, with the guaranteed version orders among them.
    pub(crate) fn new(
        history: &History,
        versions: &Versions,
        rows: &[u32],
        guaranteed: &[Dependency],
        time: Time,
    ) -> Subset {
        assert!(rows.is_sorted(), "the rows are sorted");

        let keeps = |row: u32| rows.binary_search(&row).is_ok();
        let place = |row: u32| rows.binary_search(&row).ok().map(|place| place as u32);
        let renumbered = |edge: &Dependency| Some(Dependency { from: place(edge.from)?, to: place(edge.to)?, ..*edge });
        let guaranteed: Vec<Dependency> = guaranteed.iter().filter_map(renumbered).collect();
        let versions = versions.restricted_to(keeps).renumbered(rows);
        let history = history.restricted_to(|id: OperationId| keeps(id.0));

        let took_effect = vec![true; rows.len()];
        let count = rows.len() as u32;
        let (times, nodes) = match time {
            Time::None => (Vec::new(), count),
            Time::Sessions => order::process(&history, &took_effect, count),
            Time::Real => order::real_time(&history, &took_effect, count),
        };
        let mut known = among(&versions);
        known.extend(&guaranteed);
        known.extend(times);

        let writes = (0..count).map(|row| !versions.writes_of(row).is_empty()).collect();
        Subset { history, rows: rows.to_vec(), versions, guaranteed, time, writes, known, nodes }
    }

    /// Removes one transaction.
    pub(crate) fn without(&self, place: usize) -> Subset {
        let kept: Vec<u32> = (0..self.rows.len() as u32).filter(|&at| at as usize != place).collect();
        let less = Subset::new(&self.history, &self.versions, &kept, &self.guaranteed, self.time);
        Subset { rows: kept.iter().map(|&at| self.rows[at as usize]).collect(), ..less }
    }

    pub(crate) fn problem(&self, shape: Shape) -> Problem<'_> {
        Problem {
            shape,
            versions: &self.versions,
            writes: &self.writes,
            known: &self.known,
            instants: self.rows.len() as u32,
            nodes: self.nodes,
        }
    }
}

/// Returns the dependencies that follow from reads with one source, and from known orders of writers.
fn among(versions: &Versions) -> Vec<Dependency> {
    let mut known = Vec::new();
    let edge = |from, to, kind, key| Dependency { from, to, kind, key };
    for read in versions.reads() {
        let Some(source) = versions.source(read).filter(|_| !read.is_repeated) else { continue };
        if source != INITIAL {
            known.push(edge(source, read.row, Kind::WriteRead, read.key));
        }
        let of_key = &versions.keys[read.key as usize];
        let place = if source == INITIAL { None } else { of_key.place(source) };
        for (at, &other) in of_key.writers.iter().enumerate() {
            let is_later = source == INITIAL || place.and_then(|place| of_key.before(place, at)) == Some(true);
            if is_later && other != read.row && other != source {
                known.push(edge(read.row, other, Kind::ReadWrite, read.key));
            }
        }
    }
    for (key, of_key) in (0..).zip(&versions.keys) {
        for (one, other) in ordered(of_key) {
            known.push(edge(of_key.writers[one], of_key.writers[other], Kind::WriteWrite, key));
        }
    }
    known
}

/// Iterates over all pairs of writers whose order is known, the earlier one first.
fn ordered(of_key: &Key) -> impl Iterator<Item = (usize, usize)> + '_ {
    let all = 0..of_key.writers.len();
    all.clone().flat_map(move |one| all.clone().map(move |other| (one, other))).filter(|&(one, other)| {
        of_key.ranks.get(one).is_some_and(|rank| *rank != NONE) && of_key.before(one, other) == Some(true)
    })
}
