//! Judges a history while it is being written. The caller reads the file, and decides when to judge.

use std::path::Path;
use std::time::Instant;

use super::accounted::{Check, Read};
use super::checked::VerdictKind;
use super::doubts::Reading;
use super::operation_counts::OperationCounts;
use super::source::{self, is_repeatable};
use super::{CheckError, CheckOptions, Checked, ErrorKind, Request};
use crate::history::{Account, Next, ReadError, Reader};
use crate::model::ModelName;
use crate::{History, Level, Operation, ValueId};

/// The state of the check of a growing file.
pub struct Growing<'a> {
    request: Request,
    file: &'a Path,
    /// Operations that were judged and dropped.
    before: OperationCounts,
    violation: Option<Checked>,
}

/// The operations that cannot affect later verdicts, provided that the history is valid so far.
struct Droppable {
    rows: Vec<bool>,
    counts: OperationCounts,
}

impl<'a> Growing<'a> {
    /// Fails if the options are not [valid](CheckOptions::validate).
    pub fn new(file: &'a Path, options: &CheckOptions) -> Result<Growing<'a>, CheckError> {
        Ok(Growing::from_request(file, Request::new(options)?))
    }

    fn from_request(file: &'a Path, request: Request) -> Growing<'a> {
        Growing { request, file, before: OperationCounts::default(), violation: None }
    }

    /// The reader with which to follow the file.
    pub fn reader(&self) -> &Reader {
        self.request.reader()
    }

    /// Judges the events in memory. [`Next::Enough`] means that a violation is final.
    pub fn judge(&mut self, history: History, mut account: Account) -> Next {
        let (request, history) = self.request.fitted(history, &mut account);
        let has_more = request.has_become_store || !account.beyond_plain().dropped.is_empty();
        // The operations that were dropped are missing only to the plain models.
        if has_more && self.before.operations() > 0 {
            return Next::GoOn;
        }

        let droppable = if has_more { None } else { self.droppable(&history) };
        let budget = request.options.limits.budget(&history, Instant::now());
        // An incomplete history may not fit the model yet. If it never does, the final judgement reports the error.
        let Ok(checked) = request.judge(history, &self.before, budget) else { return Next::GoOn };

        if checked.is_final_violation() && !self.is_explained() {
            self.violation = Some(checked);
            return Next::Enough;
        }
        match droppable {
            Some(Droppable { rows, counts }) if checked.answer.fingerprint().holds(Level::Linearizable) => {
                self.before = std::mem::take(&mut self.before).and(&counts);
                Next::Forget(rows)
            }
            _ => Next::GoOn,
        }
    }

    /// The final judgement. `rest` has the operations that are still in memory, `is_complete` says that the file still
    /// has all of them, and `restart` follows the file again from its beginning.
    pub fn finish(
        self,
        rest: Read,
        is_complete: bool,
        restart: &dyn Fn(Growing<'a>) -> Result<Checked, CheckError>,
    ) -> Result<Checked, CheckError> {
        if is_complete && matches!(rest, Err(ReadError::Malformed { .. })) {
            let options = self.request.with_partial(true).reading(Instant::now());
            let again = |request| restart(Growing::from_request(self.file, request));
            if let Some(result) = source::paired_by_ids(&self.request, self.file, &options, &again) {
                return result;
            }
        }

        // The complete file can settle doubts, and explains a violation better than the operations still in memory.
        let is_in_doubt = self.is_in_doubt(&rest);
        let is_unreadable =
            !self.reader().skips_unreadable && matches!(&rest, Ok((_, account)) if account.unreadable > 0);
        // The writer may be in the middle of a line. A last line that was understood counts even without a line ending.
        let of_whole =
            self.request.with_partial(self.request.options.partial || self.violation.is_some() || is_unreadable);
        if is_complete && is_in_doubt {
            return source::check(&of_whole, self.file);
        }

        if self.before.operations() > 0
            && rest.as_ref().is_ok_and(|(history, account)| self.request.needs_store(history, account))
        {
            let problem = "this history needs another model, and cannot be read twice: use --model store";
            return Err(CheckError::new(ErrorKind::Model, problem).in_file(self.file));
        }

        let mut result = match self.violation {
            Some(mut violation) if !is_in_doubt => {
                if self.before.operations() == 0 {
                    self.request.settle_missing(&mut violation, self.file)?;
                }
                Ok(Checked { reading: rest.map(|(_, account)| Reading::new(account)).unwrap_or_default(), ..violation })
            }
            _ => Check { before: &self.before, ..Check::new(&self.request, self.file, Instant::now()) }
                .settled(rest, None),
        };
        let needs_whole = result.as_ref().map_or(is_unreadable, |checked| checked.kind() == VerdictKind::Invalid);
        if is_complete
            && needs_whole
            && let Ok(whole) = source::check(&of_whole, self.file)
            && whole.kind() != VerdictKind::Unknown
        {
            return Ok(whole);
        }

        // Judging the complete file may have used up the time for further questions.
        if let Ok(checked) = &mut result {
            checked.budget = self.request.options.limits.budget(&checked.history, Instant::now());
        }
        result
    }

    fn is_in_doubt(&self, rest: &Read) -> bool {
        match rest {
            Ok((history, account)) => {
                account.out_of_order.is_some()
                    || !self.request.questions(account).is_empty()
                    || self.request.needs_store(history, account)
            }
            Err(error) => matches!(error, ReadError::Malformed { .. }),
        }
    }

    /// True if the file has no violation once all its fields are understood.
    fn is_explained(&self) -> bool {
        if !is_repeatable(self.file) {
            return false;
        }

        source::check(&self.request.with_partial(true), self.file).is_ok_and(|whole| match whole.kind() {
            VerdictKind::Valid => true,
            VerdictKind::Invalid => false,
            VerdictKind::Unknown => whole.model == Some(ModelName::Store.name()),
        })
    }

    fn droppable(&self, history: &History) -> Option<Droppable> {
        // The last judgement must see the results of writes, to choose a model that uses them.
        let has_result = |one: Operation<'_>| {
            one.function() == "write" && ![one.argument_id(), ValueId::NIL].contains(&one.result_id())
        };
        if history.operations().any(has_result) {
            return None;
        }

        let subject = self.request.subject.or_else(|| self.request.guess(history).ok())?;
        let rows = self.request.question(subject, true).settled(history)?;
        let counts = OperationCounts::new(history, subject, |id| rows[id.row()]);
        Some(Droppable { rows, counts })
    }
}
