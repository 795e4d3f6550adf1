//! The experiments that a search would make with an endless budget.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{MAX_KINDS, Search};
use crate::probes::script::{Act, Step};

/// The time for the recovery after a stop, on top of that for background work.
pub(super) const RECOVERY: Duration = Duration::from_secs(5);
/// The number of places at which two different writes overlap.
const HOLDS_OF_PAIR: usize = 2;

/// A cut within the only transaction of a write rarely tears it, so some cuts of the other writes come first.
const RANK_OF_ONE_TRANSACTION: usize = 2;

/// Experiments that can share a batch.
pub(super) struct Family {
    /// Those that have not been made, each with its rank among those of its write.
    pub open: Vec<(usize, Step)>,
    /// The steps that its batches have taken.
    pub cost: u64,
    /// True if it gets a batch even without a budget.
    pub is_owed_batch: bool,
}

impl Search<'_> {
    pub(super) fn families(&self) -> [Family; 4] {
        let family = |open, is_owed_batch| Family { open, cost: 0, is_owed_batch };
        [
            family(self.copies(), true),
            family(self.cuts(), true),
            family(self.stops(), true),
            family(self.pairs(), false),
        ]
    }

    /// Reads are most of the cost of an experiment, so it has only those that have shown its write.
    fn focused_step(&self, write: usize) -> Step {
        let step = self.plain_step(write, write);
        let changes = self.controls[&write].changes();

        let skipped = (0..step.reads.len()).filter(|reader| changes.iter().all(|place| place.reader != *reader));
        Step { skipped_readers: skipped.collect(), ..step }
    }

    fn overlaps(&self, request: usize, other: usize) -> Vec<(usize, Step)> {
        let step = if request == other { self.focused_step(request) } else { self.plain_step(request, other) };
        let hold = self.choice.hold_for(other);

        let holds = self.choice.holds(request).into_iter();
        holds.map(|before| Step { act: Act::Overlap { before, hold }, ..step.clone() }).enumerate().collect()
    }

    fn copies(&self) -> Vec<(usize, Step)> {
        self.controls.keys().flat_map(|write| self.overlaps(*write, *write)).collect()
    }

    fn pairs(&self) -> Vec<(usize, Step)> {
        let seen = BTreeSet::from_iter(self.controls.keys().map(|write| self.choice.exchange(*write).route()));
        let pairs =
            self.choice.pairs().into_iter().filter(|[one, _]| seen.contains(self.choice.exchange(*one).route()));
        pairs
            .take(MAX_KINDS)
            .flat_map(|[one, other]| self.overlaps(one, other).into_iter().take(HOLDS_OF_PAIR))
            .collect()
    }

    fn stopping(&self, write: usize, act: Act) -> Step {
        let step = self.focused_step(write);
        Step { act, wait: step.wait + RECOVERY, ..step }
    }

    fn cuts(&self) -> Vec<(usize, Step)> {
        let stoppable = self.names(&self.stoppable);
        let mut all = Vec::new();

        for write in self.controls.keys().copied() {
            let cuts = self.choice.cuts(write).into_iter().filter(|cut| stoppable.contains(&cut.node));
            let first_rank = if self.choice.has_several_transactions(write) { 0 } else { RANK_OF_ONE_TRANSACTION };
            all.extend((first_rank..).zip(cuts.map(|cut| self.stopping(write, Act::Cut(cut)))));
        }
        all
    }

    /// Writes that make the same statements share their fate, so one of them comes first.
    fn stops(&self) -> Vec<(usize, Step)> {
        if self.stoppable.is_empty() || self.may_lose_writes {
            return Vec::new();
        }

        let mut seen = BTreeSet::new();
        let stops = self.controls.keys().map(|write| {
            let statements = self.choice.exchange(*write).statements.iter().filter(|statement| statement.writes());
            let names = BTreeSet::from_iter(statements.map(|statement| (statement.node, &statement.name)));
            let is_repetition = !names.is_empty() && !seen.insert(names);
            (usize::from(is_repetition), self.stopping(*write, Act::Stop(self.stoppable.clone())))
        });
        stops.collect()
    }
}
