//! The failures at the top of a campaign's page: an entry for each cause, linked to its reduced run.

use std::cmp::Reverse;

use litemap::LiteMap;
use shakedown_checkers::sorting::SharedSort;

use crate::page::failures::{CauseKey, Failure, Reductions, cause, folder_of};
use crate::record::tally::{Group, Tally};
use crate::record::{RunRecord, VerdictWord};
use crate::text::{counted, visible};

pub(crate) struct CauseRow {
    pub class: &'static str,
    pub headline: String,
    pub sentence: Option<String>,
    pub harm: Option<String>,
    /// Example: `3 runs of the workload set, such as`; the seed follows.
    pub runs: String,
    pub seed: u64,
    /// The directory of the run with that seed.
    pub original: Option<String>,
    /// The directory of its reduction, and the size of that plan.
    pub reduced: Option<(String, String)>,
}

impl CauseRow {
    /// The directory of the page to read first.
    pub(crate) fn best(&self) -> Option<&String> {
        self.reduced.as_ref().map(|(folder, _)| folder).or(self.original.as_ref())
    }
}

/// Returns the reduced causes, the other failures, and the undecided runs, each with the most frequent first.
pub(crate) fn rows(tally: &Tally, reduced: &[RunRecord]) -> Vec<CauseRow> {
    let reductions = Reductions::new(tally.listed(), reduced);
    let mut causes: LiteMap<CauseKey<'_>, Group<'_>> = LiteMap::new();
    for (run, runs) in tally.weighted().filter(|(run, _)| run.effect() != VerdictWord::Valid) {
        causes.entry(cause(run)).or_default().0.push((run, runs));
    }
    let mut failures: Vec<(Failure<'_>, usize)> =
        causes.values().map(|group| (reductions.failure(group.first()).representative(), group.runs())).collect();
    failures.shared_sort_by_key(|(failure, runs)| Reverse((failure.run.verdict, failure.reduction.is_some(), *runs)));
    failures.iter().map(|(failure, runs)| row(failure, *runs)).collect()
}

fn row(failure: &Failure<'_>, runs: usize) -> CauseRow {
    let run = failure.run;
    let defect = run.defect.as_ref().map(|defect| format!(" with {defect}")).unwrap_or_default();
    let joint = if runs == 1 { ":" } else { ", such as" };
    let linked = |reduced: &RunRecord| {
        let shrunk = reduced.shrunk.as_ref()?;
        let [operations, faults] = [shrunk.operations[1], shrunk.faults[1]].map(|count| count as u64);
        let size = format!("{} and {}", counted(operations, "operation"), counted(faults, "fault"));
        Some((folder_of(reduced)?.to_owned(), size))
    };
    CauseRow {
        class: run.verdict.as_str(),
        headline: failure.headline(),
        sentence: failure.sentence(),
        harm: failure.harm(),
        runs: visible(&format!("{} of the workload {}{defect}{joint}", counted(runs as u64, "run"), run.workload)),
        seed: run.seed,
        original: folder_of(run).map(str::to_owned),
        reduced: failure.reduced().and_then(linked),
    }
}
