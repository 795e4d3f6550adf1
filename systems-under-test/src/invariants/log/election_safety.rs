//! The invariant on the number of leaders in a term.

use std::collections::BTreeMap;

use crate::system::{Invariant, Observation, Violation};

use super::sole_voters::SoleVoters;
use super::term_won;

/// **Election safety:** a term has at most one leader.
#[derive(Default)]
pub(crate) struct ElectionSafety {
    /// The first leader of each term.
    leaders: BTreeMap<u64, String>,
    sole_voters: SoleVoters,
}

impl Invariant for ElectionSafety {
    fn name(&self) -> &'static str {
        "election-safety"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        vec![("leaders", self.leaders.len() as u64)]
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        // A cluster's only voter can win a term and lose it in a restart before any other node has learned of it. A
        // later election may then use the term again.
        if let Some(term) = self.sole_voters.lost_term(observation) {
            self.leaders.remove(&term);
        }

        let Some(term) = term_won(observation) else { return Ok(()) };
        let first_leader = self.leaders.entry(term).or_insert_with(|| observation.node().to_owned());
        if first_leader == observation.node() {
            return Ok(());
        }
        Err(Violation(format!("{first_leader} and {} both led in term {term}", observation.node())))
    }
}
