//! Counts the work of all runs between a failure and its report. The unit is that of [`work_of`], so the result is the
//! same on any machine.

use std::cell::Cell;

use super::{Effort, work_of};
use crate::catalogue::JudgedRun;

/// The steps of programs that each of [`Effort::runs`] allows.
const STEPS_PER_RUN: u64 = 1_000;

pub(super) struct Meter {
    used: Cell<u64>,
    /// The search ends at this work. The rest of `for_all` is for the explanation.
    for_search: u64,
    for_all: u64,
    /// True if the work suffices for only a few runs of the whole plan.
    pub is_tight: bool,
}

impl Meter {
    pub(super) fn new(failing: &JudgedRun, effort: Effort) -> Meter {
        let used = Cell::new(0);
        if failing.has_programs() {
            // Programs get no experiments.
            let steps = effort.runs as u64 * STEPS_PER_RUN;
            return Meter { used, for_search: steps, for_all: steps, is_tight: true };
        }
        let Some(limit) = effort.work else {
            return Meter { used, for_search: u64::MAX, for_all: u64::MAX, is_tight: false };
        };

        let proportional = limit.failing_runs * work_of(failing);
        let for_all = proportional.max(limit.least);
        Meter { used, for_search: for_all / 4 * 3, for_all, is_tight: proportional > limit.least }
    }

    pub(super) fn add(&self, work: u64) {
        self.used.update(|used| used + work);
    }

    /// Leaves at least half of the work to a search that has to begin again.
    pub(super) fn restore_half(&self) {
        self.used.update(|used| used.min(self.for_search / 2));
    }

    /// The work that the search may still do.
    pub(super) fn left(&self) -> u64 {
        self.for_search.saturating_sub(self.used.get())
    }

    /// The number of runs like this one that the search can still afford.
    pub(super) fn runs_left(&self, run: &JudgedRun) -> usize {
        usize::try_from(self.left() / work_of(run).max(1)).unwrap_or(usize::MAX)
    }

    /// The share of its work that the search has done, up to 100.
    pub(super) fn percent(&self) -> u64 {
        (100 * self.used.get() / self.for_search.max(1)).min(100)
    }

    /// Books some runs like this one after the search. Returns false if they would exceed the limit.
    pub(super) fn try_book(&self, runs: usize, run: &JudgedRun) -> bool {
        let work = runs as u64 * work_of(run);
        let fits = self.used.get() + work <= self.for_all;
        if fits {
            self.add(work);
        }
        fits
    }
}
