//! Judges a history together with the account of its lines.

use std::path::Path;
use std::time::Instant;

use shakedown_checkers::history::{Account, ReadError, Reader};
use shakedown_checkers::{Answer, History};

use super::doubts::{self, Judged};
use super::file_result::FileResult;
use super::operation_counts::OperationCounts;
use super::reading::Reading;
use super::request::CheckRequest;
use super::{Limits, judged};
use crate::commands::{CliError, Status};

pub(super) type Read = Result<(History, Account), ReadError>;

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
    /// Judges what was read. `again` reads the same source with another reader, if that is possible.
    pub fn settled(self, read: Read, again: Option<&dyn Fn(&Reader) -> Read>) -> Result<FileResult, CliError> {
        let quiet = self.request.without_output();
        let trial = |reader: &Reader| {
            Check { request: &quiet, ..self }
                .in_both_orders(again.map_or_else(|| Ok(Default::default()), |again| again(reader)))
        };
        let result = self.in_both_orders(read)?;
        let mut result = doubts::settled(result, self.file, self.request.reader(), again.and(Some(&trial)))?;
        result.seconds = self.begun.elapsed().as_secs_f64();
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
