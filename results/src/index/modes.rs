//! A row for each mode of a campaign: its runs, the anomalies that it allowed, and what its runs can rule out.

use std::collections::BTreeMap;

use shakedown_checkers::Level;

use crate::bound;
use crate::page::text::{anomaly_words, grouped, visible};
use crate::record::{ONLY_MODE, VerdictWord};
use crate::tally::{Group, Tally};

pub struct ModeRow {
    pub system: String,
    pub mode: String,
    pub runs: String,
    pub failed: usize,
    /// Allowed anomalies, with the number of runs that showed each: `stale read 3`.
    pub allowed: String,
    /// The failures that the runs exclude: `1 run in 34`.
    pub bound: String,
    /// Number of runs if all of them held, otherwise 0.
    pub clean: usize,
}

/// Some anomalies have the name of the guarantee that they break.
fn broken(name: &str) -> String {
    let words = anomaly_words(name);
    if Level::from_name(name).is_some() { format!("{words} broken") } else { words }
}

/// Returns the modes in alphabetical order.
pub fn rows(tally: &Tally) -> Vec<ModeRow> {
    let mut modes: BTreeMap<(&str, &str), Group<'_>> = BTreeMap::new();
    for (run, runs) in tally.weighted() {
        modes.entry((&run.system, &run.mode)).or_default().0.push((run, runs));
    }
    modes.into_iter().map(|((system, mode), group)| row(system, mode, &group)).collect()
}

fn row(system: &str, mode: &str, group: &Group<'_>) -> ModeRow {
    let allowed: Vec<String> = group.allowed().iter().map(|(name, runs)| format!("{} {runs}", broken(name))).collect();
    let runs = group.runs();
    let is_clean = group.with_verdict(VerdictWord::Valid) == runs;
    ModeRow {
        system: visible(system),
        mode: if mode == ONLY_MODE { String::new() } else { visible(mode) },
        runs: grouped(runs as u64),
        failed: group.with_verdict(VerdictWord::Invalid),
        allowed: allowed.join(", "),
        bound: if is_clean { bound::rate(runs) } else { String::new() },
        clean: if is_clean { runs } else { 0 },
    }
}
