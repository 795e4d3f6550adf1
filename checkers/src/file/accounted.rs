//! Judges a history together with the account of its lines.

use std::path::Path;
use std::time::Instant;

use super::checked::VerdictKind;
use super::operation_counts::{self, OperationCounts};
use super::questions::{Names, Settlement};
use super::{CheckError, Checked, ErrorKind, Request, alternatives, doubts};
use crate::advice::Advice;
use crate::check::values_exceed;
use crate::history::{Account, OpenQuestion, ReadError, Reader};
use crate::transactions::Workload;
use crate::{Answer, History};

pub(super) type Read = Result<(History, Account), ReadError>;

/// Reads the same source with another reader. `None` for a pipe that is long or followed.
pub(super) type Again<'a> = Option<&'a dyn Fn(&Reader) -> Read>;

/// The check of one history.
#[derive(Clone, Copy)]
pub(super) struct Check<'a> {
    pub request: &'a Request,
    pub file: &'a Path,
    pub begun: Instant,
    /// The operations that were judged earlier and dropped.
    pub before: &'a OperationCounts,
}

impl<'a> Check<'a> {
    pub(crate) fn new(request: &'a Request, file: &'a Path, begun: Instant) -> Check<'a> {
        Check { request, file, begun, before: &operation_counts::NONE }
    }

    /// Judges what was read, unless the verdict depends on something that was not understood.
    pub(crate) fn settled(self, read: Read, again: Again<'_>) -> Result<Checked, CheckError> {
        let mut questions = Vec::new();
        let mut checked = self.under_fitting_model(read, &mut questions).map_err(|error| {
            let settlement = Settlement::new(&questions, VerdictKind::Unknown, None);
            if settlement.is_open() { self.refusal(&settlement, error.problem(), &[]) } else { error }
        })?;

        checked.reading.settle_lines(checked.kind(), checked.is_proven(), self.file, self.request.reader())?;
        questions.iter_mut().for_each(|question| checked.narrow(question));
        let again = if self.request.has_mapping() { None } else { again };
        self.settle_fields(&mut checked, &questions, again)?;

        // The write of a value may be among the operations that were dropped.
        if self.before.operations() == 0 {
            self.request.settle_missing(&mut checked, self.file)?;
        }
        Ok(checked)
    }

    fn refusal(self, settlement: &Settlement<'_>, outcome: &str, refused: &Names) -> CheckError {
        if self.request.has_mapping() {
            settlement.error_of_mapping(self.file)
        } else {
            settlement.error(self.file, outcome, refused)
        }
    }

    /// Fails if the verdict depends on the assumed meaning of a field or word, and otherwise notes the assumptions.
    fn settle_fields(
        self,
        checked: &mut Checked,
        questions: &[OpenQuestion],
        again: Again<'_>,
    ) -> Result<(), CheckError> {
        let reader = self.request.reader();
        let is_strict = self.request.options.strict;
        let has_reads = !checked.counts.has_only_unanswered_reads();
        let judged_with = |names: &Names| self.trial(names, again, has_reads);
        let trial = |names: &Names| judged_with(names).map(|checked| checked.kind());
        let alternatives = alternatives::concerning(checked, questions);
        let mut settlement = Settlement::new(questions, checked.kind(), again.and(Some(&trial)));
        if !settlement.is_open()
            && let Some((field, names)) = alternatives::acquitting(checked, &alternatives, &judged_with)
        {
            settlement.ask_about(field, &names);
        }

        if settlement.is_open() && !reader.skips_unreadable {
            let refused = if is_strict { checked.reading.unused(reader) } else { Vec::new() };
            settlement.try_confirmation(checked.kind(), &trial);
            return Err(self.refusal(&settlement, &checked.in_a_sentence(), &refused));
        }
        if checked.kind() == VerdictKind::Invalid
            && let Some(mut later) = alternatives::with_later_proof(checked, questions, &judged_with)
        {
            later.reading.settle_lines(later.kind(), later.is_proven(), self.file, reader)?;
            *checked = later;
        }
        if is_strict {
            checked.reading.refuse_unused(self.file, reader)?;
        }

        checked.reading.has_skipped |= settlement.is_open();
        checked.reading.notes.extend(settlement.sentences());
        checked.reading.notes.append(&mut settlement.notes);
        Ok(())
    }

    /// The result with further names, if the file is still understood with them. `has_reads` is false if no read had
    /// an answer even without them, so that they are not to blame for it.
    fn trial(self, names: &Names, again: Again<'_>, has_reads: bool) -> Option<Checked> {
        let request = &mut self.request.renaming(names);
        request.options.renames |= has_reads;
        let read = again?(request.reader());
        let checked = Check { request, ..self }.under_fitting_model(read, &mut Vec::new()).ok()?;

        let is_whole = checked.account().is_none_or(|account| account.unreadable == 0);
        (is_whole || request.reader().skips_unreadable).then_some(checked)
    }

    /// Judges the history as a store if its operations need that. Adds what had to be assumed to `questions`.
    fn under_fitting_model(self, read: Read, questions: &mut Vec<OpenQuestion>) -> Result<Checked, CheckError> {
        let (history, mut account) = match read {
            Ok(read) => read,
            Err(over @ ReadError::OverBudget { .. }) => return Ok(self.request.unjudged(over.to_string())),
            Err(error) => return Err(error.into()),
        };

        if let Some(overlap) = history.overlap()
            && account.has_overlapping_client()
            && self.request.options.strict
        {
            let error = CheckError::new(ErrorKind::NotUnderstood, overlap).in_file(self.file);
            return Err(error.with_advice(
                "--strict refuses that: check the unit of the times, or give each thread its own client",
            ));
        }

        let (request, history) = self.request.fitted(history, &mut account);
        questions.extend(request.questions(&account));

        let check = Check { request: &request, ..self };
        let mut checked = match account.out_of_order {
            Some(line) => check.in_both_orders(history, &account, line)?,
            None => check.within_limits(history, &account)?,
        };
        if let Some(question) = &checked.question {
            request.add_unused_parts(questions, &account, &checked.history, question);
        }
        if checked.kind() == VerdictKind::Valid
            && let Some(reason) = check.without_reads(&checked, &account)
        {
            checked.answer = Answer::undecided(reason.to_owned());
        }
        checked.reading.account = Some(account);
        Ok(checked)
    }

    /// Explains why a pass means nothing, if the options have left no read to judge.
    fn without_reads(self, checked: &Checked, account: &Account) -> Option<&'static str> {
        let has_options = self.request.options.renames || self.request.has_mapping();
        if self.request.options.at_least == Some(0) {
            None
        } else if account.has_skipped_all_reads() {
            Some("the mapping skips records, and no read is left: nothing was observed that could be wrong")
        } else if has_options && checked.counts.has_only_unanswered_reads() {
            Some("no read has an answer, so none was judged: check that your options name the field with the answers")
        } else {
            None
        }
    }

    /// If a line contradicts the times of earlier ones, a verdict stands only if both orders give it.
    fn in_both_orders(self, history: History, account: &Account, line: usize) -> Result<Checked, CheckError> {
        let reordered = history.in_order_of_times();
        let by_lines = self.within_limits(history, account)?.verdict().word();
        // A proof that contradicts its own times would confuse, so the one in their order is shown.
        let mut checked = self.within_limits(reordered, account)?;
        let by_times = checked.verdict().word();

        let found = format!("the time in line {line} is before that of an earlier line");
        if by_lines == by_times {
            let note = format!("{found}; the order of the lines and that of the times give the same verdict");
            checked.reading.notes.push(note);
        } else {
            checked.depends_on_order = true;
            checked.answer = Answer::undecided(format!(
                "{found}. The history is {by_lines} in the order of its lines, and {by_times} in that of its times: --order-by \
                 line if one writer logged the events as they happened, --order-by time if all times come from one clock"
            ));
        }
        Ok(checked)
    }

    fn within_limits(self, history: History, account: &Account) -> Result<Checked, CheckError> {
        let budget = self.request.options.limits.budget(&history, self.begun);
        // Guessing the model already unpacks values.
        if let Some(reason) = values_exceed(&history, &budget, Advice::WithFlags)
            && Workload::guess(&history).is_none()
        {
            return Ok(self.request.unjudged(reason));
        }

        self.request.judge(history, self.before, budget).map_err(|error| {
            // The rest may fit no model only because of the lines that are missing.
            let is_cause = account.unreadable > 0 && !self.request.reader().skips_unreadable;
            if is_cause { doubts::unreadable(account, None) } else { error.in_file(self.file) }
        })
    }
}
