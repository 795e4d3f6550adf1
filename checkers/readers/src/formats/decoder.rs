//! The mapping under which the records of one text are decoded: the user's, or a proposal.

use std::sync::Arc;

use crate::mapping::{Mapping, Tree};
use crate::proposal::{Proposer, Survey};
use crate::records::{Model, Record, Rejection, Scanner, Tally};
use crate::renaming::Renaming;

/// The number of events that show the padding of a text.
const SAMPLED: usize = 128;

#[derive(Clone, Default)]
pub(crate) struct Decoder {
    pub declared: Option<Arc<Mapping>>,
    pub proposer: Proposer,
}

impl Decoder {
    pub(crate) fn new(renaming: &Renaming, has_operations: bool) -> Decoder {
        Decoder { declared: renaming.mapping().cloned(), proposer: Proposer::new(renaming, has_operations) }
    }

    /// Lets the proposal look at the first events of a text, and returns what they show. `is_whole` is false if more text
    /// follows.
    pub(crate) fn settle_by_first_events(&mut self, scanner: &Scanner<'_>, text: &str, is_whole: bool) -> Survey {
        let mut sample =
            Sample { proposer: &mut self.proposer, wanted: if self.declared.is_some() { 0 } else { SAMPLED } };
        scanner.scan(text, 0, &mut sample, &mut Tally::default()).read(scanner.beginning(), !is_whole);

        let is_complete = is_whole && sample.wanted > 0;
        self.proposer.settle(is_complete)
    }

    /// The mapping for the records so far.
    pub(crate) fn mapping(&mut self) -> Arc<Mapping> {
        self.declared.clone().unwrap_or_else(|| self.proposer.mapping())
    }

    /// The mapping for a record. `at` is its place in questions.
    pub(crate) fn mapping_for(&mut self, tree: &mut Tree<'_>, at: usize) -> Result<Arc<Mapping>, Rejection> {
        if self.declared.is_none() {
            self.proposer.observe(tree, at)?;
        }
        Ok(self.mapping())
    }

    /// Accounts for a record once it was decoded and used, or refused.
    pub(crate) fn conclude<T>(
        &mut self,
        used: Result<T, Rejection>,
        tree: &mut Tree<'_>,
        at: usize,
    ) -> Result<T, Rejection> {
        tree.ignored_by_wildcards().for_each(|path| self.proposer.survey.list(&path, at));
        if let Some(mapping) = &self.declared {
            self.proposer.survey.usage.record(mapping, tree, matches!(used, Err(Rejection::Other)));
        }

        match used {
            Err(Rejection::Wrong(problem)) if self.declared.is_none() => Err(self.proposer.rejection(problem, tree)),
            used => used,
        }
    }
}

impl AsMut<Decoder> for Decoder {
    fn as_mut(&mut self) -> &mut Decoder {
        self
    }
}

struct Sample<'p> {
    proposer: &'p mut Proposer,
    wanted: usize,
}

impl Model for Sample<'_> {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let Some(fewer) = self.wanted.checked_sub(1) else { return Ok(()) };
        self.wanted = fewer;
        self.proposer.observe(&mut Tree::new(&record.fields), record.line as usize)
    }

    fn add_usual(&mut self, text: &str, place: &Record<'_>, _: &mut Tally) -> usize {
        if self.wanted == 0 { text.len() } else { place.at }
    }
}
