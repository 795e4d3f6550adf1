//! The **entry point** of the crate: a [`Question`] about a history, and the [`Answer`] to it. For an object of your
//! own type, use [`check_keys_with`](crate::linearizability::check_keys_with) instead.
//!
//! ```text
//!   Question                                  check                    Answer
//!   subject               cas-register  ──► linearizability ──┐        a verdict on each level decided,
//!                         rw-register   ──► transactions    ──┼──►     and on the question: valid, invalid or unknown
//!                                       ──► causal          ──┤
//!                         bank          ──► invariants      ──┘
//!   consistency           a level, the invariant, or
//!                         the fingerprint: the strongest levels that hold
//! ```
//!
//! The command line and test runs both use this function, so a level gets the same verdict everywhere, whether it is
//! checked alone or with others. An answer can be valid only if something was checked.
//!
//! *How a fingerprint is computed:* by walking the lattice of [`levels`](crate::levels). For objects, linearizability
//! comes first, because it implies everything below. If it fails, the levels follow from the weakest upwards, skipping
//! those that imply a violated one. For transactions, one dependency analysis decides all levels that are defined by
//! cycles; registers also get the session levels, as objects do. *Cost:* the sum over the levels that had to be
//! decided.

mod admission;
mod failed_writes;
mod first;
mod initial_by_key;
mod last_reads;
mod lists;
mod question;
mod refused;
mod stale_reads;
mod subject;
mod subset;
mod ties;
mod unconfirmed;

use thiserror::Error;

use crate::history::Value;
use crate::invariants;
use crate::levels::Level;
use crate::model::{self, ModelName};
use crate::transactions::{self, Workload};
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};
use crate::{Fingerprint, History, causal, convergence};

pub use crate::linearizability::settled;
pub(crate) use admission::values_exceed;
pub use first::{AllWrong, Wrong, all_wrong};
pub use initial_by_key::InitialByKey;
pub(crate) use last_reads::with_last_reads_only;
pub(crate) use question::check_by_commits;
pub use question::{Question, check};
pub(crate) use refused::RegisterWithResults;
pub(crate) use subject::Unclear;
pub use subject::{Consistency, Subject};
pub use unconfirmed::Unconfirmed;

/// The verdict on a [`Question`], and everything decided along the way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    verdict: Verdict,
    fingerprint: Fingerprint,
    figures: Vec<(&'static str, u64)>,
    unrecorded_reads: usize,
    /// For [`Answer::with_losses_allowed`]: the reason why the verdict is unknown once the allowed anomalies are
    /// removed.
    undecided: Option<String>,
}

/// A mismatch between the history and the question.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DoesNotFit {
    /// The model does not support an operation.
    #[error(transparent)]
    Object(#[from] model::ModelMismatch),
    /// The workload does not support a transaction.
    #[error(transparent)]
    Transaction(#[from] transactions::TransactionMismatch),
    /// The invariant does not support an operation.
    #[error(transparent)]
    Invariant(#[from] invariants::InvariantMismatch),
    /// This guarantee cannot be checked for this subject.
    #[error("cannot check {} for {}: expected {}", .1.name(), .0.name(), .0.decided())]
    NotDecided(Subject, Consistency),
    /// Lists always start empty, so an initial value is not allowed.
    #[error("the lists of {} always start empty: expected no initial value", .0.name())]
    Initial(Workload),
    /// The question names a program as its model, but has none.
    #[error("an external model needs its program")]
    NoExternalModel,
}

impl Fingerprint {
    fn add_level(
        &mut self,
        history: &History,
        subject: Subject,
        level: Level,
        question: &Question,
        budget: &Budget,
    ) -> Result<(), DoesNotFit> {
        let initial = question.initial.as_ref();
        match subject {
            Subject::Transactions(workload) if level.is_transactional() => {
                let analysis = question.analysed(history, workload, Some(level), budget)?;
                self.add_analysis(history, &analysis);
                // Without real-time order, a real-time level reduces to its session level.
                if self.verdict(level).is_none() {
                    self.add(level, analysis.verdict(level));
                }
            }
            Subject::Objects(model) if level == Level::Linearizable => {
                self.add(level, refused::linearizable(history, model, initial, budget)?);
            }
            _ if level == Level::Eventual => {
                let verdict = match question.quiet {
                    Some(quiet) => convergence::check(history, initial, quiet),
                    None => last_reads::judge(history, initial),
                };
                self.add(level, verdict);
            }
            Subject::Transactions(Workload::ListAppend) => {
                let near = Some(lists::near(level));
                let analysis = question.analysed(history, Workload::ListAppend, near, budget)?;
                let mut elements = lists::Elements::default();
                self.add(level, lists::judge(history, level, &analysis, budget, question.advice, &mut elements)?);
            }
            _ => {
                let subset = refused::without(history);
                let checked = subset.as_ref().map_or(history, |subset| &subset.history);
                let verdict = causal::Case::new(checked, initial, *budget)?.with_advice(question.advice).check(level);
                self.add(level, subset.iter().fold(verdict, |verdict, subset| subset.translate(verdict)));
            }
        }
        Ok(())
    }

    fn add_objects(
        &mut self,
        history: &History,
        model: ModelName,
        question: &Question,
        budget: &Budget,
    ) -> Result<(), DoesNotFit> {
        let initial = question.initial.as_ref();
        if history.has_real_time() {
            self.add(Level::Linearizable, refused::linearizable(history, model, initial, budget)?);
        }
        if model.is_register() {
            self.add_session_levels(history, question, budget)?;
        }
        if let Some(quiet) = question.quiet {
            self.add(Level::Eventual, convergence::check(history, initial, quiet));
        } else if !self.holds(Level::Eventual) {
            self.add_last_reads(history, initial);
        }
        Ok(())
    }

    /// Adds `eventual` for a history that does not say when it became quiet. Reads without the mark `final?` may differ
    /// because replicas still lag. So they never violate `eventual`, and confirm it only if no other level holds.
    fn add_last_reads(&mut self, history: &History, initial: Option<&Value>) {
        let has_marks = history.operations().any(|operation| operation.is_final());
        if has_marks || self.strongest().is_empty() {
            match last_reads::judge(history, initial) {
                Verdict::Valid => self.add(Level::Eventual, Verdict::Valid),
                broken @ Verdict::Invalid(_) if has_marks => self.add(Level::Eventual, broken),
                Verdict::Invalid(_) | Verdict::Unknown(_) => {}
            }
        }
    }

    /// Registers with versions are checked for linearizability only. If that fails, a weaker level stays undecided.
    fn add_versioned(
        &mut self,
        history: &History,
        model: ModelName,
        question: &Question,
        budget: &Budget,
    ) -> Result<(), DoesNotFit> {
        self.add(Level::Linearizable, refused::linearizable(history, model, question.initial.as_ref(), budget)?);
        let asked = if let Consistency::Level(level) = question.consistency { level } else { Level::Sequential };
        if asked != Level::Linearizable && !self.holds(asked) {
            let reason = "registers with versions can only be checked for linearizability".to_owned();
            self.add(asked, Verdict::Unknown(Undecided { reason }));
        }
        Ok(())
    }

    fn add_transactions(
        &mut self,
        history: &History,
        workload: Workload,
        question: &Question,
        budget: &Budget,
    ) -> Result<(), DoesNotFit> {
        let analysis = question.analysed(history, workload, None, budget)?;
        self.add_analysis(history, &analysis);
        match workload {
            Workload::RwRegister => self.add_session_levels(history, question, budget)?,
            Workload::ListAppend => {
                let mut elements = lists::Elements::default();
                for level in causal::DECIDED {
                    if !self.holds(level) && !self.is_ruled_out(level) {
                        self.add(
                            level,
                            lists::judge(history, level, &analysis, budget, question.advice, &mut elements)?,
                        );
                    }
                }
            }
        }
        Ok(())
    }

    /// Decides the session levels from the weakest upwards, skipping those that are already known.
    fn add_session_levels(
        &mut self,
        history: &History,
        question: &Question,
        budget: &Budget,
    ) -> Result<(), model::ModelMismatch> {
        let initial = question.initial.as_ref();
        let subset = refused::without(history);
        let checked = subset.as_ref().map_or(history, |subset| &subset.history);
        let mut case = None;
        for level in causal::DECIDED {
            if self.holds(level) || self.is_ruled_out(level) {
                continue;
            }
            let case = match &case {
                Some(case) => case,
                None => case.insert(causal::Case::new(checked, initial, *budget)?.with_advice(question.advice)),
            };
            let verdict = case.check(level);
            self.add(level, subset.iter().fold(verdict, |verdict, subset| subset.translate(verdict)));
        }
        Ok(())
    }

    /// The verdict on all levels together: valid if every decidable level holds.
    fn overall(&self) -> Verdict {
        let mut anomalies: Vec<Anomaly> = Vec::new();
        for (_, anomaly) in self.just_above() {
            if !anomalies.contains(anomaly) {
                anomalies.push(anomaly.clone());
            }
        }
        match self.undecided().next() {
            _ if !anomalies.is_empty() => Verdict::Invalid(anomalies),
            Some((level, Undecided { reason })) => {
                Verdict::Unknown(Undecided { reason: format!("{}: {reason}", level.name()) })
            }
            None => Verdict::Valid,
        }
    }
}

impl Answer {
    fn new(verdict: Verdict) -> Answer {
        Answer {
            verdict,
            fingerprint: Fingerprint::default(),
            figures: Vec::new(),
            unrecorded_reads: 0,
            undecided: None,
        }
    }

    /// An unknown verdict with this reason.
    pub fn undecided(reason: String) -> Answer {
        Answer::new(Verdict::Unknown(Undecided { reason }))
    }

    /// Accepts up to `most` lost elements of a set, as after a failover with asynchronous replication. Other violations
    /// remain.
    #[must_use]
    pub fn with_losses_allowed(mut self, most: u64) -> Answer {
        let lost = self.figures.iter().find(|(name, _)| *name == "lost").map_or(0, |(_, count)| *count);
        if let Verdict::Invalid(anomalies) = &mut self.verdict
            && lost <= most
        {
            anomalies.retain(|anomaly| anomaly.name != "lost-element");
            if anomalies.is_empty() {
                self.verdict = match self.undecided.clone() {
                    Some(reason) => Verdict::Unknown(Undecided { reason }),
                    None => Verdict::Valid,
                };
            }
        }
        self
    }

    /// The verdict on the question. A fingerprint is valid if every decidable level holds.
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    /// All levels that were decided.
    pub fn fingerprint(&self) -> &Fingerprint {
        &self.fingerprint
    }

    /// Converts the answer into its fingerprint.
    pub fn into_fingerprint(self) -> Fingerprint {
        self.fingerprint
    }

    /// The counts of an invariant, by name. Names that end in `-ns` are in nanoseconds.
    pub fn figures(&self) -> &[(&'static str, u64)] {
        &self.figures
    }

    /// The number of reads that were skipped because the history does not record their values.
    pub fn unrecorded_reads(&self) -> usize {
        self.unrecorded_reads
    }
}
