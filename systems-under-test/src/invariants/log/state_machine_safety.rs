//! The invariant on the entries that nodes apply.

use shakedown_checkers::Claim;

use crate::invariants::events::numbers_of;
use crate::system::{Invariant, Observation, Violation};

use super::WRITES_KEPT;

/// **State machine safety:** no two nodes apply different entries at the same index, or the same entry with different
/// effects. No node truncates entries that it knows to be committed.
#[derive(Default)]
pub(crate) struct StateMachineSafety {
    /// For each index, the first report that a node has applied it.
    applied: Vec<Option<Report>>,
}

struct Report {
    node: String,
    effect: Effect,
}

/// An applied entry, and the change that it made.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Effect {
    term: u64,
    /// The digest of the log up to the entry.
    chain: u64,
    /// The changed key, if any.
    key: Option<u64>,
    /// The digest of that key's new value.
    value: Option<u64>,
}

impl Invariant for StateMachineSafety {
    fn name(&self) -> &'static str {
        "state-machine-safety"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.applied.len() as u64
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        match observation.event() {
            "log-truncated" => check_truncation(observation),
            "snapshot-installed" => check_snapshot(observation),
            "applied" => self.check_applied(observation),
            _ => Ok(()),
        }
    }
}

impl StateMachineSafety {
    /// Compares the effect of an entry with its effect on the first node that applied the same index.
    fn check_applied(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let Some([index, term, chain]) = numbers_of(observation, "applied", ["index", "term", "chain"]) else {
            return Ok(());
        };
        let effect = Effect { term, chain, key: observation.number("key"), value: observation.number("value") };

        let at = index as usize;
        if self.applied.len() <= at {
            self.applied.resize_with(at + 1, || None);
        }
        let first = self.applied[at].get_or_insert_with(|| Report { node: observation.node().to_owned(), effect });
        if first.effect == effect {
            return Ok(());
        }

        let node = observation.node();
        let is_same_entry = first.effect.term == term && first.effect.chain == chain;
        let message = if is_same_entry {
            format!("{} and {node} applied the same entry at index {index} with different effects", first.node)
        } else {
            format!(
                "at index {index}, {} applied an entry of term {} and {node} one of term {term} from a different log",
                first.node, first.effect.term
            )
        };
        Err(Violation(message))
    }
}

/// Checks that a node truncates only entries after its commit index.
fn check_truncation(observation: &dyn Observation) -> Result<(), Violation> {
    let Some([from, commit]) = numbers_of(observation, "log-truncated", ["from", "commit"]) else { return Ok(()) };
    if from > commit {
        return Ok(());
    }

    let node = observation.node();
    Err(Violation(format!(
        "{node} truncated its log from index {from} on, although it was committed up to index {commit}"
    )))
}

/// Checks that a node installs a snapshot only if the snapshot is ahead of the node's commit index.
fn check_snapshot(observation: &dyn Observation) -> Result<(), Violation> {
    let Some([index, commit]) = numbers_of(observation, "snapshot-installed", ["index", "commit"]) else {
        return Ok(());
    };
    if index > commit {
        return Ok(());
    }

    let node = observation.node();
    Err(Violation(format!(
        "{node} replaced its log with a snapshot up to index {index}, although it was committed up to index {commit}"
    )))
}
