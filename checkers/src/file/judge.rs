//! Judges a history that was read: finds its model, builds the question, and rejects a pass that means little.

use std::time::{Duration, Instant};

use super::doubts::Reading;
use super::operation_counts::{OperationCounts, without_written_values};
use super::options::StartedModel;
use super::{CheckError, Checked, ErrorKind, Request, initial, micro_operations, missing, names, stricter};
use crate::check::{
    DoesNotFit, Question, Subject, Unclear, Unconfirmed, check, check_by_commits, with_last_reads_only,
};
use crate::invariants::Invariant;
use crate::model::ModelKind;
use crate::{Answer, Budget, History, Value, Verdict};

/// After some violation was found, the time limit for finding the earliest one.
const SEARCH_FOR_THE_FIRST: Duration = Duration::from_secs(10);

/// A history in the notation of its model, with the question about it.
pub(super) struct Prepared {
    pub history: History,
    pub question: Question,
    pub earlier_reads: usize,
}

impl Request {
    /// Judges a history. `before` counts operations that were judged earlier and dropped.
    pub(crate) fn judge(
        &self,
        history: History,
        before: &OperationCounts,
        budget: Budget,
    ) -> Result<Checked, CheckError> {
        self.judge_prepared(self.prepare(history)?, before, budget)
    }

    pub(super) fn judge_prepared(
        &self,
        Prepared { history, question, earlier_reads }: Prepared,
        before: &OperationCounts,
        budget: Budget,
    ) -> Result<Checked, CheckError> {
        let counts = OperationCounts::new(&history, question.subject, |_| true).and(before);

        let answer = self.decide(&history, &question, &counts, &budget)?;
        if let Some(model) = &question.external {
            model.confirm().map_err(|error| CheckError::new(ErrorKind::Model, error))?;
        }

        // The reads of a write may be among the dropped operations.
        let unconfirmed = match before.operations() {
            0 => Unconfirmed::count(&history, &question, &answer),
            _ => Unconfirmed::default(),
        };
        Ok(Checked {
            answer,
            history,
            model: Some(question.subject.name()),
            consistency: question.consistency,
            unconfirmed,
            reading: Reading::default(),
            guessed: self.guessed(),
            question: Some(question),
            budget,
            counts,
            earlier_reads,
            depends_on_order: false,
        })
    }

    /// The result for a history that exceeds a limit before it is judged.
    pub(crate) fn unjudged(&self, reason: String) -> Checked {
        Checked {
            answer: Answer::undecided(reason),
            history: History::default(),
            model: self.subject.map(Subject::name),
            consistency: self.consistency(),
            unconfirmed: Unconfirmed::default(),
            reading: Reading::default(),
            guessed: self.guessed(),
            question: None,
            budget: Budget::default(),
            counts: OperationCounts::default(),
            earlier_reads: 0,
            depends_on_order: false,
        }
    }

    pub(crate) fn prepare(&self, history: History) -> Result<Prepared, CheckError> {
        let (mut history, subject, external) = match &self.options.model_program {
            Some(program) => {
                let StartedModel { model, history } =
                    program.start(history).map_err(|error| CheckError::new(ErrorKind::Model, error))?;
                (history, self.subject, Some(model))
            }
            None => {
                let (history, subject) = self.with_known_names(history);
                (history, subject, None)
            }
        };

        let mut subject = match subject {
            Some(subject) => subject,
            None => self.guess(&history).map_err(|error| unclear(&error, &history))?,
        };
        self.refuse_unused_options(subject)?;

        let all = history.len();
        if self.converges(&history, subject) {
            subject = Subject::Invariant(Invariant::Counter);
            history = with_last_reads_only(&history);
        }

        // Otherwise a store guesses what else a missing key may read as.
        if let Some(mapping) = self.reader().mapping() {
            let missing = initial::spelled(mapping.missing().unwrap_or(&Value::Nil), &history);
            history.set_missing(Some(missing));
        }

        if let Some(answer) = self.options.missing.as_ref().filter(|answer| **answer != Value::Nil) {
            let answer = initial::spelled(answer, &history);
            history = missing::declared(history, &answer, subject)?;
        }

        let mut question = self.question(subject, history.has_real_time());
        question.external = external;
        question.initial = question.initial.map(|value| initial::spelled(&value, &history));
        Ok(Prepared { earlier_reads: all - history.len(), history, question })
    }

    /// Also returns the subject, if the user or the original names imply one.
    fn with_known_names(&self, history: History) -> (History, Option<Subject>) {
        if self.subject.and_then(Subject::model_kind) == Some(ModelKind::Store) {
            return (names::with_pairs(history), self.subject);
        }

        let history = micro_operations::as_lists(history);
        let (history, subject) = names::known(history, self.subject, self.options.consistency);
        (names::with_truths(names::with_pairs(history)), subject)
    }

    /// True if only the last reads count, as for the counters of Maelstrom.
    fn converges(&self, history: &History, subject: Subject) -> bool {
        self.options.model.as_deref().is_some_and(names::converges)
            || self.guessed_all() && names::is_converging_counter(history, subject)
    }

    /// Decides the question. A valid verdict that would mean little becomes unknown.
    fn decide(
        &self,
        history: &History,
        question: &Question,
        counts: &OperationCounts,
        budget: &Budget,
    ) -> Result<Answer, DoesNotFit> {
        let mut answer = if self.options.by_commits {
            check_by_commits(history, question)?
        } else if history.has_commit_order() {
            // Some levels do not depend on the recorded starts and commits, and are checked as usual.
            check_by_commits(history, question).or_else(|_| check(history, question, budget))?
        } else {
            check(history, question, budget)?
        };
        if let Some(most) = self.options.max_lost {
            answer = answer.with_losses_allowed(most);
        }

        if *answer.verdict() == Verdict::Valid
            && let Some(doubt) = self.doubt_about_pass(history, question.subject, counts, budget)
        {
            answer = Answer::undecided(doubt);
        }
        if let Some(missing) = without_written_values(history) {
            answer = Answer::undecided(missing);
        }

        let soon = Instant::now() + SEARCH_FOR_THE_FIRST;
        let brief = Budget { deadline: Some(budget.deadline.map_or(soon, |end| end.min(soon))), ..*budget };
        Ok(answer.earliest_first(history, question, &brief))
    }

    fn doubt_about_pass(
        &self,
        history: &History,
        subject: Subject,
        counts: &OperationCounts,
        budget: &Budget,
    ) -> Option<String> {
        match counts.missing(self.options.at_least.unwrap_or(1)) {
            None if self.guessed_all() => stricter::doubt(history, subject, budget),
            missing => missing,
        }
    }
}

fn unclear(error: &Unclear, history: &History) -> CheckError {
    let message = match error {
        Unclear::Invariant => {
            let names: Vec<&str> = Invariant::ALL.iter().map(|invariant| invariant.name()).collect();
            format!("{error}: expected --model {}", names.join(", "))
        }
        Unclear::Transactions => format!("{error}: expected --model list-append or rw-register"),
        Unclear::Objects(_) if let Some(mismatch) = Invariant::near_miss(history) => {
            format!("its functions are those of {}, but {mismatch}", mismatch.invariant.name())
        }
        Unclear::Objects(_) => format!("{error}; {}", names::way_on(history)),
    };
    CheckError::new(ErrorKind::Model, message)
}
