//! **Lost updates**: no other write may come between the version that a transaction read and the one that it wrote.

use super::super::shape::Updates;
use super::super::versions::INITIAL;
use super::{Because, End, Order, Path, Reach, Saturation, Update};

/// The most implications about updates that are stored.
const MAX_UPDATES: usize = 20_000_000;

impl Saturation<'_> {
    /// Finds the orders that would lose updates, for known sources.
    pub(super) fn find_updates(&mut self) -> Result<(), End> {
        for read in 0..self.sources.len() as u32 {
            self.find_updates_of(read);
            if self.updates.len() > MAX_UPDATES {
                return Err(End::GaveUp("there are too many possible lost updates to check them all".to_owned()));
            }
        }
        Ok(())
    }

    pub(super) fn find_updates_of(&mut self, read: u32) {
        let Some(source) = self.sources[read as usize] else { return };
        let (key, update) =
            (self.problem.versions.reads()[read as usize].key, self.problem.versions.reads()[read as usize].row);
        let more = self.possibly_lost(read).into_iter().filter(|unseen| *unseen != source);
        let more: Vec<Update> = more.map(|unseen| Update { key, unseen, update, source }).collect();
        self.updates.extend(more);
    }

    /// Returns the writers of the key whose writes the reading transaction could lose. For each of them, it must be
    /// decided whether the transaction came later.
    pub(crate) fn possibly_lost(&self, at: u32) -> Vec<u32> {
        let versions = self.problem.versions;
        let read = versions.reads()[at as usize];
        let writers = || versions.keys[read.key as usize].writers.iter().copied().filter(|&other| other != read.row);
        let written = versions.writes_of(read.row);
        match self.problem.shape.updates {
            Updates::Any => Vec::new(),
            Updates::OfTheKey if written.contains(&read.key) => writers().collect(),
            Updates::OfTheKey => Vec::new(),
            updates => {
                // The transaction also sees the sources of its reads.
                let first = versions.first_read_of(read.row);
                let count = match updates {
                    Updates::OfWhatWasSeen => at as usize - first,
                    _ => versions.reads_of(read.row).len(),
                };
                let mut seen: Vec<u32> = self.sources[first..first + count].iter().flatten().copied().collect();
                seen.retain(|&other| other != INITIAL && versions.slot(other, read.key).is_some());
                if updates != Updates::OfAllKeys {
                    seen.sort_unstable();
                    seen.dedup();
                    return seen;
                }
                let seen = |other: u32| seen.contains(&other);
                let shares = |other: u32| written.iter().any(|&key| versions.slot(other, key).is_some());
                writers().filter(|&other| shares(other) || seen(other)).collect()
            }
        }
    }

    /// Derives orders from the rule that updates are not lost.
    pub(super) fn follow_updates(&mut self, reach: &Reach) {
        let shape = self.problem.shape;
        for at in 0..self.updates.len() {
            let Update { key, unseen, update, source } = self.updates[at];
            let by = self.edges.len() as u32;
            let path = |from: u32, to: u32| Path { from: shape.overwrites(from), to: shape.commit(to), by };
            let leads = |from: u32, to: u32| reach.leads(shape.overwrites(from), shape.commit(to));
            if leads(unseen, update) && (source == INITIAL || !leads(unseen, source)) {
                let because = Because::Update { update, path: path(unseen, update) };
                if source == INITIAL {
                    // Nothing comes before the initial version, so the other order is forced, and closes a cycle.
                    self.add_order(Order { key, first: update, second: unseen, because }, reach);
                } else {
                    self.add_order(Order { key, first: unseen, second: source, because }, reach);
                }
            }
            if (source == INITIAL || leads(source, unseen)) && !leads(update, unseen) {
                let from = if source == INITIAL { update } else { source };
                let because = Because::Behind { path: path(from, unseen) };
                self.add_order(Order { key, first: update, second: unseen, because }, reach);
            }
        }
    }
}
