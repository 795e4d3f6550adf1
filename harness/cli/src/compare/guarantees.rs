//! The guarantees that held in the runs of a mode, and those that did not.

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Claim, Level};
use shakedown_results::comparison::{ExampleRecord, GuaranteeRecord};
use shakedown_results::{AnomalyRecord, RunRecord, VerdictWord};
use shakedown_system::{ModeInfo, SystemInfo};

/// One row of the matrix of guarantees.
pub struct Guarantees {
    columns: Vec<(&'static str, &'static str)>,
    /// True if the mode claims anything under the faults of the comparison.
    promises: bool,
    records: Vec<GuaranteeRecord>,
}

impl Guarantees {
    pub fn new(system: &SystemInfo, mode: Option<&ModeInfo>, promises: bool) -> Guarantees {
        Guarantees { columns: columns(system, mode), promises, records: Vec::new() }
    }

    /// Counts the guarantees that held in this run and those that did not.
    pub fn add(&mut self, record: &RunRecord) {
        let is_of_transactions = is_of_transactions(record);
        let level = |name: &String| Level::from_name(name);
        let held: Vec<Level> = record.fingerprint.iter().filter_map(level).collect();
        // The last operation is usually the read that is wrong.
        let shown = record.anomalies.iter().map(|anomaly| {
            let last = anomaly.operations.iter().rfind(|operation| !anomaly.sources.contains(operation));
            (&anomaly.breaks, &anomaly.name, &anomaly.sentence, last)
        });
        let ruled_out =
            record.ruled_out_by.iter().map(|out| (&out.level, &out.anomaly, &out.sentence, out.operations.last()));
        let broken: Vec<(&String, &String, &String, Option<&u64>)> = shown.chain(ruled_out).collect();
        for (name, summary) in self.columns.clone() {
            let column = Level::from_name(name);
            if column.is_some_and(|level| level.is_transactional() != is_of_transactions) {
                continue;
            }
            let breaks = |of: &&(&String, &String, &String, Option<&u64>)| match (column, level(of.0)) {
                (Some(column), Some(broken)) => column.implies(broken),
                _ => of.0 == name,
            };
            let holds = || match column {
                Some(column) => held.iter().any(|held| held.implies(column)),
                None => record.claims.iter().any(|claim| claim.claim == name && claim.verdict == VerdictWord::Valid),
            };
            let claimed = record.claims.iter().any(|claim| match (column, level(&claim.claim)) {
                (Some(column), Some(promised)) => promised.implies(column),
                _ => claim.claim == name,
            });
            let found = broken.iter().find(breaks);
            if found.is_none() && !holds() {
                continue;
            }
            let claimed = claimed && self.promises;
            let guarantee = self.guarantee(name, summary);
            guarantee.claimed |= claimed;
            match found {
                None => guarantee.held += 1,
                Some((_, anomaly, sentence, operation)) => {
                    guarantee.add_broken(example(record, anomaly, sentence, operation.copied()));
                }
            }
        }
        // A rule without a column, such as an invariant, is shown only if it is broken. It explains why the mode
        // failed.
        let has_column = |name: &str| self.columns.iter().any(|(known, _)| *known == name);
        let other = record.anomalies.iter().find(|anomaly| anomaly.claimed && !has_column(&anomaly.breaks));
        if let Some(AnomalyRecord { breaks, name, sentence, operations, .. }) = other.filter(|_| self.promises) {
            let guarantee = self.guarantee(breaks, "");
            guarantee.claimed = true;
            guarantee.add_broken(example(record, name, sentence, operations.last().copied()));
        }
    }

    fn guarantee(&mut self, name: &str, summary: &str) -> &mut GuaranteeRecord {
        let guarantees = &mut self.records;
        let at = guarantees.iter().position(|known| known.name == name).unwrap_or_else(|| {
            let (name, summary) = (name.to_owned(), summary.to_owned());
            guarantees.push(GuaranteeRecord { name, summary, ..GuaranteeRecord::default() });
            guarantees.len() - 1
        });
        &mut guarantees[at]
    }

    /// Returns the guarantees, strongest first.
    pub fn finish(mut self) -> Vec<GuaranteeRecord> {
        self.records.shared_sort_by_key(|guarantee| self.columns.iter().position(|(name, _)| *name == guarantee.name));
        self.records
    }
}

/// Returns true if the run was judged by levels for transactions. If nothing held, only the broken levels show it.
fn is_of_transactions(record: &RunRecord) -> bool {
    let ruled_out = record.ruled_out_by.iter().map(|out| &out.level);
    let levels = record.fingerprint.iter().chain(record.claims.iter().map(|claim| &claim.claim)).chain(ruled_out);
    levels.filter_map(|name| Level::from_name(name)).any(Level::is_transactional)
}

fn example(record: &RunRecord, anomaly: &str, sentence: &str, operation: Option<u64>) -> ExampleRecord {
    let (anomaly, sentence) = (anomaly.to_owned(), sentence.to_owned());
    ExampleRecord { seed: record.seed, anomaly, sentence, operation, run: None }
}

/// The consistency guarantees in the table, the strongest first.
const CONSISTENCY: &[&str] = &[
    "strict-serializable",
    "serializable",
    "snapshot-isolation",
    "prefix",
    "read-atomic",
    "cursor-stability",
    "read-committed",
    "keys-read-committed",
    "linearizable",
    "sequential",
    "prefix-reads",
    "causal-convergence",
    "monotonic-reads",
    "read-your-writes",
    "staleness-bounded",
    "eventual",
    "writes-kept",
];

/// Lists the guarantees in the table with their meanings: those of consistency, then the other rules of the mode, then
/// those that only other modes of the system claim.
fn columns(system: &SystemInfo, mode: Option<&ModeInfo>) -> Vec<(&'static str, &'static str)> {
    let meaning = |name| Level::from_name(name).map_or("", Level::summary);
    let mut columns: Vec<(&str, &str)> = CONSISTENCY.iter().map(|name| (*name, meaning(name))).collect();
    for claim in mode.into_iter().chain(&system.modes).flat_map(|mode| &mode.claims) {
        let Claim::Rule(rule) = claim else { continue };
        match columns.iter_mut().find(|(name, _)| *name == rule.name) {
            Some((_, summary)) => *summary = rule.summary,
            None => columns.push((rule.name, rule.summary)),
        }
    }
    columns
}
