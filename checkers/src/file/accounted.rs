//! Judges a history together with the account of its lines.

use std::path::Path;
use std::time::Instant;

use shakedown_checkers::history::{Account, OpenQuestion, ReadError, Reader};
use shakedown_checkers::{Answer, History};

use super::doubts::{self, Judged};
use super::file_result::FileResult;
use super::operation_counts::OperationCounts;
use super::questions::{Names, Settlement};
use super::reading::Reading;
use super::request::CheckRequest;
use super::{Limits, judged, stores};
use crate::output::{CliError, Status};

pub(super) type Read = Result<(History, Account), ReadError>;

/// Reads the same source with another reader. `None` for a pipe that is long or followed.
pub(super) type Again<'a> = Option<&'a dyn Fn(&Reader) -> Read>;

/// The check of one history.
#[derive(Clone, Copy)]
pub(super) struct Check<'a> {
    pub request: &'a CheckRequest,
    pub limits: &'a Limits,
    pub file: &'a Path,
    pub begun: Instant,
    /// The operations that were judged earlier and dropped.
    pub before: &'a OperationCounts,
}

impl Check<'_> {
    /// Judges what was read, unless the verdict depends on something that was not understood.
    pub fn settled(self, read: Read, again: Again<'_>) -> Result<FileResult, CliError> {
        let reader = self.request.reader();
        let mut questions = Vec::new();
        let mut result = match self.under_fitting_model(read, again, &mut questions) {
            Ok(result) => doubts::with_lines_settled(result, self.file, reader)?,
            Err(CliError(error)) => {
                let settlement = Settlement::of(&questions, Status::Bad, None);
                return Err(if settlement.is_open() {
                    settlement.error(self.file, &error, &[])
                } else {
                    CliError(error)
                });
            }
        };

        let trial = |names: &Names| self.trial(names, again);
        let mut settlement = Settlement::of(&questions, result.status(), again.and(Some(&trial)));
        let refused =
            if self.request.is_strict { doubts::unused(result.reading.account.as_ref(), reader) } else { Vec::new() };
        if settlement.is_open() && !reader.skips_unreadable {
            settlement.try_confirmation(result.status(), &trial);
            return Err(settlement.error(self.file, &result.in_a_sentence(), &refused));
        }
        if self.request.is_strict {
            doubts::refuse_unused(result.reading.account.as_ref(), self.file, reader)?;
        }

        result.reading.has_skipped |= settlement.is_open();
        result.reading.notes.extend(settlement.sentences());
        result.reading.notes.append(&mut settlement.notes);
        result.seconds = self.begun.elapsed().as_secs_f64();
        Ok(result)
    }

    /// The status with further names, if the file is still understood with them.
    fn trial(self, names: &Names, again: Again<'_>) -> Option<Status> {
        let request = &self.request.without_output().renaming(names);
        let result =
            Check { request, ..self }.under_fitting_model(again?(request.reader()), again, &mut Vec::new()).ok()?;

        let is_whole = result.reading.account.iter().all(|account| account.unreadable == 0);
        (is_whole || request.reader().skips_unreadable).then(|| result.status())
    }

    /// Reads the source again as a store if its operations need that. Adds what had to be assumed to `questions`.
    fn under_fitting_model(
        self,
        read: Read,
        again: Again<'_>,
        questions: &mut Vec<OpenQuestion>,
    ) -> Result<FileResult, CliError> {
        if let Ok((history, account)) = &read {
            if let Some(request) = &self.request.for_store(history, account) {
                let problem = "this history needs another model, and cannot be read twice: use --model store";
                let read_again = again.ok_or_else(|| CliError(format!("{}: {problem}", self.file.display())))?;
                questions.extend_from_slice(&account.beyond_plain().assumptions);
                drop(read);
                return Check { request, ..self }.under_fitting_model(read_again(request.reader()), again, questions);
            }
            if let Some(function) = &account.beyond_plain().function_with_nil_answers {
                let problem = "is judged only for the model store, and only for linearizability";
                return Err(CliError(format!("{}: the renamed result of {function} {problem}", self.file.display())));
            }
            questions.extend_from_slice(account.questions());
        }

        let result = self.in_both_orders(read)?;
        if let (Some(account), Some(checked)) = (&result.reading.account, &result.question) {
            let mut unused = stores::unused_parts(account, &result.history, checked);
            unused.retain(|one| questions.iter().all(|known| known.subject != one.subject));
            questions.append(&mut unused);
        }
        Ok(result)
    }

    /// If the lines contradict their times, a verdict stands only if both orders give it.
    fn in_both_orders(self, read: Read) -> Result<FileResult, CliError> {
        let (history, account) = match read {
            Ok(read) => read,
            Err(error) => return judged(self.request, self.limits, self.file, Err(error), self.begun, self.before),
        };
        let judge = |request, history| {
            let result = judged(request, self.limits, self.file, Ok(history), self.begun, self.before);
            // The rest may fit no model only because of the lines that are missing.
            let is_cause = account.unreadable > 0 && !self.request.reader().skips_unreadable;
            result.map_err(|error| if is_cause { doubts::unreadable(&account, None) } else { error })
        };
        let Some(line) = account.out_of_order else {
            return Ok(FileResult { reading: Reading::of(account.clone()), ..judge(self.request, history)? });
        };
        let (by_times, quiet) = (history.in_order_of_times(), self.request.without_output());
        let by_lines = judge(&quiet, history)?.answer.verdict().word();
        // A proof that contradicts its own times would confuse, so the one in their order is shown.
        let mut result = FileResult { reading: Reading::of(account.clone()), ..judge(self.request, by_times)? };
        let (found, by_times) =
            (format!("the time in line {line} is before that of an earlier line"), result.answer.verdict().word());
        if by_lines == by_times {
            result
                .reading
                .notes
                .push(format!("{found}; the order of the lines and that of the times give the same verdict"));
        } else {
            result.answer = Answer::undecided(format!(
                "{found}. The history is {by_lines} in the order of its lines, and {by_times} in that of its times: --order-by \
                 line if one writer logged the events as they happened, --order-by time if all times come from one clock"
            ));
            (result.all_wrong, result.hints) = (None, Vec::new());
        }
        Ok(result)
    }
}

impl Judged for FileResult {
    fn status(&self) -> Status {
        FileResult::status(self)
    }

    fn reading(&mut self) -> &mut Reading {
        &mut self.reading
    }

    /// An operation that begins after a violation of real-time order has ended cannot explain it.
    fn is_proven(&self, account: &Account) -> bool {
        let is_before_gap = |anomaly: &shakedown_checkers::Anomaly| {
            let last = anomaly.operations().into_iter().map(|id| self.history.operation(id));
            let last = last.map(|one| {
                if one.completed() == shakedown_checkers::history::NEVER { one.invoked() } else { one.completed() }
            });
            last.max().is_some_and(|last| last < account.sound_events)
        };
        self.is_final() && self.answer.verdict().anomalies().first().is_some_and(is_before_gap)
    }
}
