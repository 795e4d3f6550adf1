//! The invariants that only this store has. Its proof judges the properties of the log at each step.

mod features;

use std::collections::BTreeSet;

use crate::invariants::log::term_won;
use crate::system::{Invariant, Observation, Violation};

pub(crate) use features::FeaturesKnown;

/// Counts the terms that had a leader.
#[derive(Default)]
pub(super) struct Leaders {
    terms: BTreeSet<u64>,
}

impl Invariant for Leaders {
    fn name(&self) -> &'static str {
        "leaders"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        vec![("leaders", self.terms.len() as u64)]
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        if let Some(term) = term_won(observation) {
            self.terms.insert(term);
        }
        Ok(())
    }
}
