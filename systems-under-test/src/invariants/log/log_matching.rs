//! The invariant on entries that several logs contain.

use smallvec::SmallVec;

use crate::invariants::events::numbers_of;
use crate::system::{Invariant, Observation, Violation};

use super::sole_voters::SoleVoters;

/// **Log matching:** if two logs contain an entry with the same index and term, they are identical up to it. Nodes
/// report a digest of the log up to each entry; equal digests mean equal logs.
#[derive(Default)]
pub(crate) struct LogMatching {
    /// For each index, the first report of each term's entry.
    entries: Vec<SmallVec<Report, 1>>,
    sole_voters: SoleVoters,
}

/// A node's report that it has appended an entry.
struct Report {
    term: u64,
    /// The digest of the node's log up to the entry.
    chain: u64,
    node: String,
}

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log-matching"
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        if let Some(term) = self.sole_voters.lost_term(observation) {
            self.forget_term(term);
        }

        if observation.event() == "snapshot-installed" {
            return check_kept_entries(observation);
        }
        match numbers_of(observation, "appended", ["index", "term", "chain"]) {
            Some([index, term, chain]) => self.check_appended(observation.node(), index, term, chain),
            None => Ok(()),
        }
    }
}

impl LogMatching {
    /// Forgets the entries of a term that its only voter has lost. A later leader may use the term again.
    fn forget_term(&mut self, term: u64) {
        for reports in &mut self.entries {
            reports.retain(|report| report.term != term);
        }
    }

    /// Compares a node's log with that of the first node which appended an entry of the same index and term. `chain` is
    /// the digest of the node's log up to that entry.
    fn check_appended(&mut self, node: &str, index: u64, term: u64, chain: u64) -> Result<(), Violation> {
        let at = index as usize;
        if self.entries.len() <= at {
            self.entries.resize_with(at + 1, SmallVec::new);
        }
        let reports = &mut self.entries[at];

        let Some(first) = reports.iter().find(|report| report.term == term) else {
            reports.push(Report { term, chain, node: node.to_owned() });
            return Ok(());
        };
        if first.chain != chain {
            return Err(Violation(format!(
                "the logs of {} and {node} both contain an entry of term {term} at index {index}, but differ at or before it",
                first.node
            )));
        }
        Ok(())
    }
}

/// Checks that the entries which a node keeps after an installed snapshot continue the log of that snapshot.
fn check_kept_entries(observation: &dyn Observation) -> Result<(), Violation> {
    // `chain` is the digest of the snapshot's log, and `follows` that of the log which the kept entries continue.
    // `follows` is absent if the node kept no entries.
    let Some([index, follows, chain]) = numbers_of(observation, "snapshot-installed", ["index", "follows", "chain"])
    else {
        return Ok(());
    };
    if follows != chain {
        return Err(Violation(format!(
            "{} kept entries after a snapshot up to index {index}, although they belong to a different log",
            observation.node()
        )));
    }
    Ok(())
}
