//! `shakedown check --follow`: judges a history while it is being written.
//!
//! The events read so far are judged when the file has not grown for a moment, or when their number has doubled.
//! Operations that cannot affect later verdicts are then dropped. For registers, that is nearly all operations. For
//! other objects, nothing is dropped, so the memory limit bounds the length of the history.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use shakedown_checkers::history::{EventOrder, Next, ReadError, ReadOptions, SoFar};
use shakedown_checkers::model::ModelSpec;
use shakedown_checkers::{History, Level};

use super::accounted::Check;
use super::doubts::is_repeatable;
use super::file_result::FileResult;
use super::operation_counts::OperationCounts;
use super::reading::Reading;
use super::request::CheckRequest;
use super::{CliError, Limits, Status};
use crate::output::interrupts::on_interrupt;

/// Minimum number of new events before a growing file is judged.
const MIN_EVENTS: u64 = 200_000;
/// The interval between progress messages.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Judges a file until a violation is final, the file stops growing, or the user interrupts.
pub(super) fn follow(
    request: &CheckRequest,
    limits: &Limits,
    file: &Path,
    idle: Option<Duration>,
) -> Result<FileResult, CliError> {
    on_interrupt(|| {
        if INTERRUPTED.swap(true, Ordering::SeqCst) {
            std::process::exit(130);
        }
    });
    from_beginning(request, limits, file, idle)
}

fn from_beginning(
    request: &CheckRequest,
    limits: &Limits,
    file: &Path,
    idle: Option<Duration>,
) -> Result<FileResult, CliError> {
    let created = || file.metadata().and_then(|file| file.created()).ok();
    let first_created = created();
    let begun = Instant::now();
    let mut following = Following {
        request,
        limits,
        file,
        before: OperationCounts::default(),
        judged: 0,
        due: MIN_EVENTS,
        took: Duration::ZERO,
        last: begun,
        reported: begun,
        broken: None,
    };
    // Judging copies the events, so reading may use only half of the memory.
    let options =
        ReadOptions { threads: 1, max_bytes: Some(limits.memory / 2), deadline: None, whole_lines: limits.partial };
    let is_over = |rested: Duration| INTERRUPTED.load(Ordering::SeqCst) || idle.is_some_and(|idle| rested >= idle);
    let rest = request.reader().follow(file, &options, &is_over, &mut |so_far| following.advance(so_far));
    let Following { before, broken, .. } = following;

    let account = rest.as_ref().ok().map(|(_, account)| account.clone());
    // The complete file explains a violation better than the operations still in memory, and can settle doubts.
    let is_complete =
        is_repeatable(file) && account.as_ref().map_or(created() == first_created, |account| !account.was_rotated);
    if is_complete && matches!(rest, Err(ReadError::Malformed { .. })) {
        let again = |request: &CheckRequest| from_beginning(request, limits, file, idle);
        if let Some(result) = super::paired_by_ids(request, &Limits { partial: true, ..*limits }, file, &again) {
            return result;
        }
    }

    let is_in_doubt = match &rest {
        Ok((history, account)) => {
            account.out_of_order.is_some()
                || !account.questions().is_empty()
                || request.for_store(history, account).is_some()
        }
        Err(error) => matches!(error, ReadError::Malformed { .. }),
    };
    let is_unreadable =
        !request.reader().skips_unreadable && account.as_ref().is_some_and(|account| account.unreadable > 0);
    // The writer may be in the middle of a line. A last line that was understood counts even without a line ending.
    let partial = limits.partial || broken.is_some() || is_unreadable;
    let whole = || super::answer(request, &Limits { partial, ..*limits }, file);
    let decided = || whole().ok().filter(|whole| whole.status() != Status::Undecided);
    let mut result = if is_complete && is_in_doubt {
        whole()?
    } else {
        let result = match broken {
            Some(result) if !is_in_doubt => {
                Ok(FileResult { reading: account.map(Reading::of).unwrap_or_default(), ..result })
            }
            _ => Check { request, limits, file, begun: Instant::now(), before: &before }.settled(rest, None),
        };
        let needs_whole = result.as_ref().map_or(is_unreadable, |result| result.status() == Status::Broken);
        (is_complete && needs_whole).then(decided).flatten().map_or(result, Ok)?
    };
    result.seconds = begun.elapsed().as_secs_f64();
    Ok(result)
}

struct Following<'a> {
    request: &'a CheckRequest,
    limits: &'a Limits,
    file: &'a Path,
    /// Operations that were dropped.
    before: OperationCounts,
    /// Number of events judged so far.
    judged: u64,
    /// Number of events at which to judge again, even if the file is still growing.
    due: u64,
    /// The duration and the end of the last judgement.
    took: Duration,
    last: Instant,
    reported: Instant,
    broken: Option<FileResult>,
}

impl Following<'_> {
    fn advance(&mut self, so_far: &SoFar<'_>) -> Next {
        if INTERRUPTED.load(Ordering::SeqCst) {
            return Next::Enough;
        }
        // No later line can make up for one that was not understood.
        if so_far.account().unreadable > 0 && !self.request.reader().skips_unreadable {
            return Next::Enough;
        }
        // Only the final judgement compares both orders, and it needs all operations.
        if so_far.is_out_of_order() && self.request.reader().order != Some(EventOrder::Lines) {
            return Next::GoOn;
        }
        let events = so_far.events();
        // Limits repeated judging to a tenth of the time, in case the writer pauses often.
        let may_judge = so_far.is_at_rest() && events > self.judged && self.last.elapsed() >= 9 * self.took;
        if !may_judge && events < self.due {
            return Next::GoOn;
        }
        let begun = Instant::now();
        let history = so_far.history();
        let held = u64::from(history.event_count());
        let (next, left) = self.judge(history);
        (self.judged, self.due) = (events, events + left.unwrap_or(held).max(MIN_EVENTS));
        (self.last, self.took) = (Instant::now(), begun.elapsed());
        if self.broken.is_none() && self.reported.elapsed() >= REPORT_INTERVAL {
            self.reported = self.last;
            let written = self.file.metadata().map_or(0, |file| file.len());
            let behind = ByteSize(written.saturating_sub(so_far.bytes()));
            anstream::eprintln!("{events} events judged, no violation so far; {behind} behind");
        }
        next
    }

    /// True if the file has no violation once all its fields are understood.
    fn is_explained(&self) -> bool {
        let whole =
            || super::answer(&self.request.without_output(), &Limits { partial: true, ..*self.limits }, self.file);
        let is_store = |whole: &FileResult| whole.model == Some(ModelSpec::store().name);
        is_repeatable(self.file)
            && whole().is_ok_and(|whole| match whole.status() {
                Status::Held => true,
                Status::Broken => false,
                _ => is_store(&whole),
            })
    }

    /// Judges the events in memory. If some can be dropped, returns the number of events that remain.
    fn judge(&mut self, history: History) -> (Next, Option<u64>) {
        let droppable = self.request.droppable(&history);
        let budget = self.limits.budget(&history, Instant::now());
        // An incomplete history may not fit the model yet. If it never does, the final judgement reports the error.
        let Ok(result) = self.request.answer(self.file, history, &self.before, budget) else {
            return (Next::GoOn, None);
        };
        match droppable {
            _ if result.status() == Status::Broken && result.is_final() && !self.is_explained() => {
                self.broken = Some(result);
                (Next::Enough, None)
            }
            Some((droppable, counts)) if result.answer.fingerprint().holds(Level::Linearizable) => {
                self.before = std::mem::take(&mut self.before).and(&counts);
                let stay = droppable.iter().filter(|droppable| !**droppable).count();
                (Next::Forget(droppable), Some(2 * stay as u64))
            }
            _ => (Next::GoOn, None),
        }
    }
}
