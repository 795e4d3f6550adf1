//! Bounds the time at which each transaction took effect, and each version was current.

use super::{Schedule, certain_writer};
use crate::History;
use crate::history::{NEVER, OperationId, Outcome};
use crate::transactions::NONE;
use crate::transactions::polygraph::shape::Time;
use crate::transactions::polygraph::versions::Versions;

/// Rounds in which time bounds are propagated between transactions.
const ROUNDS: usize = 3;

/// For each transaction: the events between which it took effect.
struct Bounds {
    earliest: Vec<u32>,
    latest: Vec<u32>,
}

impl Schedule<'_> {
    /// Computes when each transaction took effect at the earliest and at the latest, and sorts the versions of each
    /// key.
    pub(super) fn bound_times(&mut self, took_effect: &[bool]) {
        let versions = self.versions;
        let mut bounds = Bounds {
            earliest: (0..versions.rows).map(|row| self.begun(row)).collect(),
            latest: (0..versions.rows).map(|row| self.ended(row)).collect(),
        };
        self.seen = vec![(NONE, 0); versions.slots()];
        self.by_end = vec![Vec::new(); versions.keys.len()];
        self.gone_by_end = vec![0; versions.keys.len()];

        for round in 0..ROUNDS {
            self.narrow_by_reads(&mut bounds, took_effect);
            for key in 0..versions.keys.len() as u32 {
                self.sort_versions(key, &bounds);
                if round + 1 < ROUNDS {
                    self.narrow_by_overwrites(&mut bounds, key);
                }
            }
        }
    }

    /// A transaction took effect after those from which it read.
    fn narrow_by_reads(&self, Bounds { earliest, latest }: &mut Bounds, took_effect: &[bool]) {
        // Rows are in the order of their beginnings.
        for row in (0..self.versions.rows).filter(|&row| took_effect[row as usize]) {
            for source in certain_sources(self.versions, row) {
                earliest[row as usize] = earliest[row as usize].max(earliest[source as usize]);
            }
        }

        for &row in self.due.iter().rev() {
            for source in certain_sources(self.versions, row) {
                latest[source as usize] = latest[source as usize].min(latest[row as usize]);
            }
        }
    }

    /// Bounds the first and the last access to each version of a key, and sorts its writers by the first access.
    fn sort_versions(&mut self, key: u32, bounds: &Bounds) {
        let versions = self.versions;
        self.by_end[key as usize].clear();
        for &writer in &versions.keys[key as usize].writers {
            let Some(slot) = versions.slot(writer, key) else { continue };
            let mut first_access = bounds.latest[writer as usize];
            let mut last_access = bounds.earliest[writer as usize];
            for &reader in self.readers_of(slot) {
                first_access = first_access.min(bounds.latest[reader as usize]);
                last_access = last_access.max(bounds.earliest[reader as usize]);
            }

            self.seen[slot] = (first_access, last_access);
            self.by_end[key as usize].push((first_access, writer));
        }
        self.by_end[key as usize].sort_unstable();
    }

    /// The writer and the readers of a version took effect before the writer of a later version.
    fn narrow_by_overwrites(&self, Bounds { earliest, latest }: &mut Bounds, key: u32) {
        for &[(_, first), (_, second)] in self.by_end[key as usize].array_windows() {
            let Some(slot) = self.versions.slot(first, key) else { continue };
            let Some(next_slot) = self.versions.slot(second, key) else { continue };

            // A version is only known to be earlier if it was accessed before the last access to the other one.
            let (first_access, _) = self.seen[slot];
            let (_, last_access_to_next) = self.seen[next_slot];
            if first_access >= last_access_to_next {
                continue;
            }

            for &row in self.readers_of(slot).iter().chain([&first]).filter(|row| **row != second) {
                latest[row as usize] = latest[row as usize].min(latest[second as usize]);
                earliest[second as usize] = earliest[second as usize].max(earliest[row as usize]);
            }
        }
    }

    pub(super) fn begun(&self, row: u32) -> u32 {
        self.history.operation(OperationId(row)).invoked()
    }

    pub(super) fn ended(&self, row: u32) -> u32 {
        ended(self.history, row)
    }
}

/// Returns the transactions from which one certainly read.
fn certain_sources(versions: &Versions, row: u32) -> impl Iterator<Item = u32> {
    versions.reads_of(row).iter().filter_map(|read| certain_writer(versions, read))
}

/// The event by which a transaction must have committed.
fn ended(history: &History, row: u32) -> u32 {
    let operation = history.operation(OperationId(row));
    if operation.outcome() == Outcome::Ok { operation.completed() } else { NEVER }
}

/// Returns the transactions that took effect in the order of their ends.
///
/// A transaction of unknown outcome may take effect last, but most do before their client gives up. Without real time, nothing else
/// says where its writes belong among the others, so that is the guess.
pub(super) fn in_order_of_ends(history: &History, took_effect: &[bool], time: Time) -> Vec<u32> {
    let mut ending = vec![NONE; history.event_count() as usize];
    let mut unfinished = Vec::new();
    for row in (0..history.len() as u32).filter(|&row| took_effect[row as usize]) {
        let operation = history.operation(OperationId(row));
        let end = match operation.completed() {
            _ if time == Time::Real => ended(history, row),
            NEVER => operation.invoked(),
            completed => completed,
        };
        match ending.get_mut(end as usize) {
            Some(place) => *place = row,
            None => unfinished.push(row),
        }
    }
    ending.retain(|row| *row != NONE);
    ending.append(&mut unfinished);
    ending
}
