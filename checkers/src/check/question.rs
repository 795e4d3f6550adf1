//! A [`Question`] about a history, and the functions that answer it.

use std::sync::Arc;

use crate::advice::Advice;
use crate::history::{EventPosition, Value};
use crate::invariants::Invariant;
use crate::model::{External, ModelKind, ModelName, VersionedRegister};
use crate::transactions::{self, Workload};
use crate::{Budget, Fingerprint, History, Level, Verdict, invariants, linearizability};

use super::{Answer, Consistency, DoesNotFit, Subject, admission, initial_by_key, ties};

/// A guarantee to check, and the options for checking it.
#[derive(Clone, Debug)]
pub struct Question {
    /// The kind of data that the history operates on.
    pub subject: Subject,
    /// The guarantee to check.
    pub consistency: Consistency,
    /// The initial value of registers and counters, by default nil and 0. A map may give each key its own: see
    /// [`InitialByKey`](super::InitialByKey).
    pub initial: Option<Value>,
    /// Assumptions about the version order of transactions.
    pub transactions: transactions::Options,
    /// Parameters of invariants.
    pub invariants: invariants::Options,
    /// For `eventual`: the event after which all replicas had time to converge. By default, the last reads of each key
    /// are compared, and a fingerprint has `eventual` only if they are marked `final?`, or if nothing else holds.
    pub quiet: Option<EventPosition>,
    /// The model, if another program computes it. Only linearizability is decided then.
    #[doc(hidden)]
    pub external: Option<Arc<External>>,
    /// The wording of the advice in the reason of a check that reaches a limit.
    // A private field would forbid `Question { initial, ..other }` in other crates.
    #[doc(hidden)]
    pub advice: Advice,
}

/// Checks a history. Levels that could not be decided within the budget are `unknown`.
///
/// # Errors
/// If the history does not match the subject, or the guarantee cannot be checked for it.
pub fn check(history: &History, question: &Question, budget: &Budget) -> Result<Answer, DoesNotFit> {
    question.validate()?;
    if let Some(reason) = admission::refusal(history, question, budget) {
        return Ok(Answer::undecided(reason));
    }

    let answer = match initial_by_key::translated(history, question) {
        Some((history, question)) => check(&history, &question, budget)?,
        None => question.decide(history, budget)?,
    };
    match history.unjudged().filter(|part| part.is_dropped || question.uses_only_values(history)) {
        Some(part) if answer.verdict == Verdict::Valid => Ok(Answer::new(Verdict::without(part))),
        _ => Ok(answer),
    }
}

/// Checks transactions whose commit order is known: they committed in the order in which they completed, and each read
/// from a snapshot taken at its start.
///
/// # Errors
/// If the history does not match the subject, or the question does not name a transactional level.
pub(crate) fn check_by_commits(history: &History, question: &Question) -> Result<Answer, DoesNotFit> {
    question.validate()?;
    if let Some((history, question)) = initial_by_key::translated(history, question) {
        return check_by_commits(&history, &question);
    }
    let (Subject::Transactions(workload), Consistency::Level(level)) = (question.subject, question.consistency) else {
        return Err(DoesNotFit::NotDecided(question.subject, question.consistency));
    };

    let verdict =
        transactions::check_by_commits(history, workload, level, question.initial.as_ref())?.unless_dropped(history);
    let mut fingerprint = Fingerprint::default();
    fingerprint.add(level, verdict);
    fingerprint.require_sessions(history, question.consistency);
    let verdict = fingerprint.judged(level);
    Ok(Answer { fingerprint, ..Answer::new(verdict) })
}

impl Question {
    /// Creates a question with default options.
    pub fn new(subject: Subject, consistency: Consistency) -> Question {
        Question {
            subject,
            consistency,
            initial: None,
            transactions: transactions::Options::default(),
            invariants: invariants::Options::default(),
            quiet: None,
            external: None,
            advice: Advice::WithoutFlags,
        }
    }

    /// The same question with another initial value.
    #[must_use]
    pub fn starting_at(&self, initial: Value) -> Question {
        Question { initial: Some(initial), ..self.clone() }
    }

    /// Checks the question itself, independently of any history.
    ///
    /// # Errors
    /// If the guarantee cannot be checked for the subject, or the subject does not allow this initial value.
    pub fn validate(&self) -> Result<(), DoesNotFit> {
        let has_initial = self.initial.as_ref().is_some_and(|initial| *initial != Value::Nil);
        if has_initial && self.subject == Subject::Transactions(Workload::ListAppend) {
            return Err(DoesNotFit::Initial(Workload::ListAppend));
        }
        if !self.subject.decides(self.consistency) {
            return Err(DoesNotFit::NotDecided(self.subject, self.consistency));
        }
        Ok(())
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
            (Subject::Objects(ModelName::External), _) => return Err(DoesNotFit::NoExternalModel),
            (Subject::Invariant(invariant), _) => {
                let mut report = ties::invariant(history, invariant, &self.invariants, budget)?;
                if matches!(invariant, Invariant::Monotonic | Invariant::Kafka) {
                    report.verdict.require_sessions(history);
                }
                return Ok(Answer {
                    figures: report.figures,
                    undecided: report.undecided,
                    ..Answer::new(report.verdict)
                });
            }
            (Subject::Objects(model), _) if self.has_versions(history) => {
                known.add_versioned(history, model, self, budget)?
            }
            (subject, Consistency::Level(level)) => known.add_level(history, subject, level, self, budget)?,
            (Subject::Objects(model), _) => known.add_objects(history, model, self, budget)?,
            (Subject::Transactions(workload), _) => known.add_transactions(history, workload, self, budget)?,
        }

        known.require_sessions(history, self.consistency);
        let verdict = match self.consistency {
            Consistency::Level(level) => known.judged(level),
            Consistency::Invariant | Consistency::Fingerprint => known.overall(),
        };
        let unrecorded_reads = match self.register_model() {
            Some(model) => linearizability::unrecorded_reads(history, model, self.initial.as_ref()),
            None if self.subject == Subject::Transactions(Workload::RwRegister) => {
                transactions::unrecorded_reads(history, self.initial.as_ref())
            }
            None => 0,
        };
        Ok(Answer { fingerprint: known, unrecorded_reads, ..Answer::new(verdict) })
    }

    /// True if the history is judged as one of registers with versions, which its operations show.
    pub fn has_versions(&self, history: &History) -> bool {
        self.subject.model_kind() == Some(ModelKind::Register) && VersionedRegister::new(history, None).is_some()
    }

    /// See [`settled`](super::settled). Returns `None` unless the question is about linearizable objects that fit.
    pub(crate) fn settled(&self, history: &History) -> Option<Vec<bool>> {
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
            Subject::Objects(model) if model.is_register() => Some(model),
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
