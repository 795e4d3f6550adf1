//! Bounds the time at which each transaction took effect, and each version was current.

use super::Schedule;
use crate::History;
use crate::history::{NEVER, OperationId, Outcome};
use crate::transactions::NONE;
use crate::transactions::polygraph::shape::Time;
use crate::transactions::polygraph::versions::INITIAL;

/// Rounds in which time bounds are propagated between transactions.
const ROUNDS: usize = 3;

impl Schedule<'_> {
    /// Computes when each transaction took effect at the earliest and at the latest, and sorts the versions of each
    /// key.
    pub(super) fn bound_times(&mut self, took_effect: &[bool]) {
        let versions = self.versions;
        let rows = 0..versions.rows;
        let mut earliest: Vec<u32> = rows.clone().map(|row| self.begun(row)).collect();
        let mut latest: Vec<u32> = rows.clone().map(|row| self.ended(row)).collect();
        self.seen = vec![(NONE, 0); versions.slots()];
        self.by_end = vec![Vec::new(); versions.keys.len()];
        self.gone_by_end = vec![0; versions.keys.len()];
        for round in 0..ROUNDS {
            let sources = |row: u32| versions.reads_of(row).iter().filter_map(|read| versions.source(read));
            // Rows are in the order of their beginnings.
            for row in rows.clone().filter(|&row| took_effect[row as usize]) {
                let sources = sources(row).filter(|source| *source != INITIAL).map(|source| earliest[source as usize]);
                earliest[row as usize] = sources.fold(earliest[row as usize], u32::max);
            }
            for &row in self.due.iter().rev() {
                for source in sources(row).filter(|source| *source != INITIAL) {
                    latest[source as usize] = latest[source as usize].min(latest[row as usize]);
                }
            }
            for (key, of_key) in (0..).zip(&versions.keys) {
                let mut ordered = std::mem::take(&mut self.by_end[key as usize]);
                ordered.clear();
                for &row in &of_key.writers {
                    let Some(slot) = versions.slot(row, key) else { continue };
                    let around = self.readers_of(slot).iter().chain([&row]);
                    let seen = around.fold((NONE, 0), |(first, last), &row| {
                        (first.min(latest[row as usize]), last.max(earliest[row as usize]))
                    });
                    self.seen[slot] = seen;
                    ordered.push((seen.0, row));
                }
                ordered.sort_unstable();
                if round + 1 < ROUNDS {
                    for pair in ordered.windows(2) {
                        let (first, second) = (pair[0].1, pair[1].1);
                        let slots = versions.slot(first, key).zip(versions.slot(second, key));
                        let is_first = |&(slot, next): &(usize, usize)| self.seen[slot].0 < self.seen[next].1;
                        let Some((slot, _)) = slots.filter(is_first) else { continue };
                        for &row in self.readers_of(slot).iter().chain([&first]).filter(|row| **row != second) {
                            latest[row as usize] = latest[row as usize].min(latest[second as usize]);
                            earliest[second as usize] = earliest[second as usize].max(earliest[row as usize]);
                        }
                    }
                }
                self.by_end[key as usize] = ordered;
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
