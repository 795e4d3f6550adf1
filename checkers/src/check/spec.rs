//! The decoded form of a [`Question`]. The public functions convert to it at once, and the command line builds it
//! directly, so that it can ask about any row of the table of models.

use std::sync::Arc;

use thiserror::Error;

use crate::history::{EventPosition, Value};
use crate::invariants::Invariant;
use crate::model::{External, ModelKind, ModelName, VersionedRegister};
use crate::transactions::{self, Workload};
use crate::{Budget, Fingerprint, History, Level, Verdict, invariants, linearizability};

use super::{Answer, Consistency, DoesNotFit, Question, SubjectSpec, admission, initial_by_key, ties};

/// A decoded [`Question`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct QuestionSpec {
    /// The kind of data that the history operates on.
    pub subject: SubjectSpec,
    /// The guarantee to check.
    pub consistency: Consistency,
    /// See [`Question::initial`].
    pub initial: Option<Value>,
    /// Assumptions about the version order of transactions.
    pub transactions: transactions::Options,
    /// Parameters of invariants.
    pub invariants: invariants::Options,
    /// See [`Question::quiet`].
    pub quiet: Option<EventPosition>,
    /// The model, if another program computes it. Only linearizability is decided then.
    pub external: Option<Arc<External>>,
}

/// A mismatch between a history and a [`QuestionSpec`].
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Misfit {
    /// This guarantee cannot be checked for this subject.
    #[error("cannot check {} for {}: expected {}", .1.name(), .0.name(), .0.decided())]
    NotDecided(SubjectSpec, Consistency),
    /// An operation or the initial value does not fit.
    #[error(transparent)]
    Input(#[from] DoesNotFit),
}

impl Misfit {
    /// Converts to the public error, given the question that was decoded.
    pub(super) fn about(self, question: &Question) -> DoesNotFit {
        match self {
            Misfit::NotDecided(_, consistency) => DoesNotFit::NotDecided(question.subject, consistency),
            Misfit::Input(error) => error,
        }
    }
}

impl From<&Question> for QuestionSpec {
    fn from(question: &Question) -> QuestionSpec {
        let Question { subject, consistency, initial, transactions, invariants, quiet } = question.clone();
        QuestionSpec { subject: subject.into(), consistency, initial, transactions, invariants, quiet, external: None }
    }
}

impl QuestionSpec {
    /// Creates a question with default options.
    pub fn new(subject: SubjectSpec, consistency: Consistency) -> QuestionSpec {
        QuestionSpec {
            subject,
            consistency,
            initial: None,
            transactions: transactions::Options::default(),
            invariants: invariants::Options::default(),
            quiet: None,
            external: None,
        }
    }

    /// The same question with another initial value.
    #[must_use]
    pub fn starting_at(&self, initial: Value) -> QuestionSpec {
        QuestionSpec { initial: Some(initial), ..self.clone() }
    }

    /// See [`Question::check`].
    pub fn validate(&self) -> Result<(), Misfit> {
        let has_initial = self.initial.as_ref().is_some_and(|initial| *initial != Value::Nil);
        if has_initial && self.subject == SubjectSpec::Transactions(Workload::ListAppend) {
            return Err(DoesNotFit::Initial(Workload::ListAppend).into());
        }
        if !self.subject.decides(self.consistency) {
            return Err(Misfit::NotDecided(self.subject, self.consistency));
        }
        Ok(())
    }

    /// See [`check`](super::check).
    pub fn answer(&self, history: &History, budget: &Budget) -> Result<Answer, Misfit> {
        self.validate()?;
        if let Some(reason) = admission::refusal(history, self, budget) {
            return Ok(Answer::undecided(reason));
        }

        let answer = match initial_by_key::translated(history, self) {
            Some((history, question)) => question.answer(&history, budget)?,
            None => self.decide(history, budget)?,
        };
        match history.unjudged().filter(|part| part.is_dropped || self.uses_only_values(history)) {
            Some(part) if answer.verdict == Verdict::Valid => Ok(Answer::of(Verdict::without(part))),
            _ => Ok(answer),
        }
    }

    /// True if the model has no use for conditions, or for the results of writes.
    fn uses_only_values(&self, history: &History) -> bool {
        let is_plain =
            matches!(self.subject.model_kind(), Some(ModelKind::Register | ModelKind::Strings | ModelKind::Counter));
        is_plain && !self.has_versions(history)
    }

    fn decide(&self, history: &History, budget: &Budget) -> Result<Answer, DoesNotFit> {
        let mut known = Fingerprint::default();
        match (self.subject, self.consistency) {
            _ if let Some(model) = &self.external => {
                let check =
                    |history: &History, budget: &Budget| linearizability::check_external(history, model, *budget);
                known.add(Level::Linearizable, ties::linearizable(history, budget, &check)?);
            }
            (SubjectSpec::Invariant(invariant), _) => {
                let mut report = ties::invariant(history, invariant, &self.invariants, budget)?;
                if matches!(invariant, Invariant::Monotonic | Invariant::Kafka) {
                    report.verdict.require_sessions(history);
                }
                return Ok(Answer {
                    figures: report.figures,
                    undecided: report.undecided,
                    ..Answer::of(report.verdict)
                });
            }
            (SubjectSpec::Objects(model), _) if self.has_versions(history) => {
                known.add_versioned(history, model, self, budget)?
            }
            (subject, Consistency::Level(level)) => known.add_level(history, subject, level, self, budget)?,
            (SubjectSpec::Objects(model), _) => known.add_objects(history, model, self, budget)?,
            (SubjectSpec::Transactions(workload), _) => known.add_transactions(history, workload, self, budget)?,
        }

        known.require_sessions(history, self.consistency);
        let verdict = match self.consistency {
            Consistency::Level(level) => known.judged(level),
            Consistency::Invariant | Consistency::Fingerprint => known.overall(),
        };
        let unrecorded_reads = match self.register_model() {
            Some(model) => linearizability::unrecorded_reads(history, model, self.initial.as_ref()),
            None if self.subject == SubjectSpec::Transactions(Workload::RwRegister) => {
                transactions::unrecorded_reads(history, self.initial.as_ref())
            }
            None => 0,
        };
        Ok(Answer { fingerprint: known, unrecorded_reads, ..Answer::of(verdict) })
    }

    /// See [`check_by_commits`](super::check_by_commits).
    pub fn answer_by_commits(&self, history: &History) -> Result<Answer, Misfit> {
        self.validate()?;
        if let Some((history, question)) = initial_by_key::translated(history, self) {
            return question.answer_by_commits(&history);
        }
        let (SubjectSpec::Transactions(workload), Consistency::Level(level)) = (self.subject, self.consistency) else {
            return Err(Misfit::NotDecided(self.subject, self.consistency));
        };

        let verdict = transactions::check_by_commits(history, workload, level, self.initial.as_ref())
            .map_err(DoesNotFit::from)?
            .unless_dropped(history);
        let mut fingerprint = Fingerprint::default();
        fingerprint.add(level, verdict);
        fingerprint.require_sessions(history, self.consistency);
        let verdict = fingerprint.judged(level);
        Ok(Answer { fingerprint, ..Answer::of(verdict) })
    }

    /// See [`Question::has_versions`].
    pub fn has_versions(&self, history: &History) -> bool {
        self.subject.model_kind() == Some(ModelKind::Register) && VersionedRegister::of(history, None).is_some()
    }

    /// See [`settled`](super::settled). Returns `None` unless the question is about linearizable objects that fit.
    pub fn settled(&self, history: &History) -> Option<Vec<bool>> {
        if self.subject.model_kind().is_none() || self.consistency != Consistency::Level(Level::Linearizable) {
            return None;
        }

        match self.register_model() {
            Some(model) => linearizability::settled(history, model, self.initial.as_ref()).ok(),
            None => Some(vec![false; history.len()]),
        }
    }

    /// The model, if the special methods for registers know it.
    fn register_model(&self) -> Option<ModelName> {
        match self.subject {
            SubjectSpec::Objects(model) if model.is_register() => model.variant,
            _ => None,
        }
    }

    /// Analyses transactions for one level, or for all if there is none.
    pub(super) fn analysed(
        &self,
        history: &History,
        workload: Workload,
        level: Option<Level>,
        budget: &Budget,
    ) -> Result<transactions::Analysis, transactions::TransactionMismatch> {
        transactions::analyse_from(history, workload, level, self.initial.as_ref(), &self.transactions, budget)
    }
}
