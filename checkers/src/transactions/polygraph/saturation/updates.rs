//! **Lost updates**: no other write may come between the version that a transaction read and the one that it wrote.

use super::super::shape::{Shape, Updates};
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
        let written = versions.writes_of(read.row);
        let other_writers = versions.keys[read.key as usize].writers.iter().copied().filter(|&other| other != read.row);

        match self.problem.shape.updates {
            Updates::OfTheKey if written.contains(&read.key) => other_writers.collect(),
            Updates::OfTheKey | Updates::Any => Vec::new(),
            Updates::OfWhatIsSeen | Updates::OfWhatWasSeen => {
                let mut seen = self.seen_writers(at);
                seen.sort_unstable();
                seen.dedup();
                seen
            }
            Updates::OfAllKeys => {
                let seen = self.seen_writers(at);
                let shares_a_key = |other: u32| written.iter().any(|&key| versions.slot(other, key).is_some());
                other_writers.filter(|&other| shares_a_key(other) || seen.contains(&other)).collect()
            }
        }
    }

    /// Returns the writers of the key that the reading transaction sees because they are sources of its reads.
    fn seen_writers(&self, at: u32) -> Vec<u32> {
        let versions = self.problem.versions;
        let read = versions.reads()[at as usize];
        let first = versions.first_read_of(read.row);
        let end = match self.problem.shape.updates {
            Updates::OfWhatWasSeen => at as usize,
            _ => first + versions.reads_of(read.row).len(),
        };

        let sources = self.sources[first..end].iter().flatten().copied();
        sources.filter(|&source| source != INITIAL && versions.slot(source, read.key).is_some()).collect()
    }

    /// Derives orders from the rule that updates are not lost.
    pub(super) fn follow_updates(&mut self, reach: &Reach) {
        for at in 0..self.updates.len() {
            self.follow_update(self.updates[at], reach);
        }
    }

    fn follow_update(&mut self, Update { key, unseen, update, source }: Update, reach: &Reach) {
        let shape = self.problem.shape;
        let known_edges = self.edges.len() as u32;
        let precedes = |from: u32, to: u32| reach.leads(shape.overwrites(from), shape.commit(to));

        // A writer before the update also comes before the version that the update read.
        if precedes(unseen, update) && (source == INITIAL || !precedes(unseen, source)) {
            let because = Because::Update { update, path: path_between(shape, unseen, update, known_edges) };
            if source == INITIAL {
                // Nothing comes before the initial version, so the other order is forced, and closes a cycle.
                self.add_order(Order { key, first: update, second: unseen, because }, reach);
            } else {
                self.add_order(Order { key, first: unseen, second: source, because }, reach);
            }
        }

        // A writer after that version also comes after the update.
        if (source == INITIAL || precedes(source, unseen)) && !precedes(update, unseen) {
            let from = if source == INITIAL { update } else { source };
            let because = Because::Behind { path: path_between(shape, from, unseen, known_edges) };
            self.add_order(Order { key, first: update, second: unseen, because }, reach);
        }
    }
}

/// The path that puts one writer before another. It uses only the edges in `..by`.
fn path_between(shape: Shape, first: u32, second: u32, by: u32) -> Path {
    Path { from: shape.overwrites(first), to: shape.commit(second), by }
}
