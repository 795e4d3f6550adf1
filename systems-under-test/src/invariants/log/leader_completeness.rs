//! The invariant on the log of a new leader.

use shakedown_checkers::Claim;

use crate::invariants::events::numbers_of;
use crate::stores::store::logs::Logs;
use crate::system::{Invariant, Observation, Violation};

use super::{WRITES_KEPT, term_won};

/// **Leader completeness:** a leader's log contains all entries committed in earlier terms. A leader elected after the
/// leader of a newer term is not checked, since it need not have the newer leader's commits.
#[derive(Default)]
pub(crate) struct LeaderCompleteness {
    committed: Committed,
    /// The newest term that had a leader.
    newest_term: u64,
    judged: u64,
    logs: Logs,
}

/// The latest entry that is known to be committed, because a node has applied it.
#[derive(Clone, Copy, Default)]
struct Committed {
    /// 0 until a node has applied an entry.
    index: u64,
    /// The digest of the log up to the entry.
    chain: u64,
}

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leader-completeness"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        self.logs.observe(observation);
        if let Some([index, chain]) = numbers_of(observation, "applied", ["index", "chain"])
            && index > self.committed.index
        {
            self.committed = Committed { index, chain };
        }

        let Some(term) = term_won(observation) else { return Ok(()) };
        self.judged += 1;

        // Delayed votes can elect a leader after a newer term already had one. That late leader need not have the
        // entries that were committed in the newer term.
        if term <= self.newest_term {
            return Ok(());
        }
        self.newest_term = term;

        let Some(end) = observation.number("end") else { return Ok(()) };
        self.check_leader(observation.node(), term, end)
    }
}

impl LeaderCompleteness {
    /// Checks that the log of a new leader, which ends at index `end`, contains the committed log.
    fn check_leader(&self, node: &str, term: u64, end: u64) -> Result<(), Violation> {
        let Committed { index, chain } = self.committed;
        if index == 0 {
            return Ok(());
        }

        if end < index {
            return Err(Violation(format!(
                "{node} became leader in term {term} with a log that ends at index {end}, although index {index} was committed"
            )));
        }
        // `chain` is a digest of the log up to an entry, so one comparison covers all committed entries.
        if let Some(held) = self.logs.at(node, index)
            && held.chain != chain
        {
            return Err(Violation(format!(
                "{node} became leader in term {term}, but its log differs from the committed one at or before index {index}"
            )));
        }
        Ok(())
    }
}
