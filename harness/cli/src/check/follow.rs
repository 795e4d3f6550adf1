//! `shakedown check --follow`: judges a history while it is being written.
//!
//! The events read so far are judged when the file has not grown for a moment, or when their number has doubled.
//! Operations that cannot affect later verdicts are then dropped. For registers, that is nearly all operations. For
//! other objects, nothing is dropped, so the memory limit bounds the length of the history.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use shakedown_checkers::file::internal::{Growing, is_repeatable};
use shakedown_checkers::history::{EventOrder, Next, ReadOptions, SoFar};
use shakedown_checkers::{CheckError, CheckOptions, Checked};

use crate::output::interrupts::on_interrupt;

/// Minimum number of new events before a growing file is judged.
const MIN_EVENTS: u64 = 200_000;
/// The interval between progress messages.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Judges a file until a violation is final, the file stops growing, or the user interrupts.
pub(super) fn follow(file: &Path, options: &CheckOptions, idle: Option<Duration>) -> Result<Checked, CheckError> {
    on_interrupt(|| {
        if INTERRUPTED.swap(true, Ordering::SeqCst) {
            std::process::exit(130);
        }
    });

    // Judging copies the events, so reading may use only half of the memory.
    let max_bytes = Some(options.limits.memory / 2);
    let reading = ReadOptions { threads: 1, max_bytes, deadline: None, whole_lines: options.partial };
    from_beginning(Growing::new(file, options)?, file, &reading, idle)
}

fn from_beginning(
    growing: Growing<'_>,
    file: &Path,
    options: &ReadOptions,
    idle: Option<Duration>,
) -> Result<Checked, CheckError> {
    let created = || file.metadata().and_then(|file| file.created()).ok();
    let first_created = created();
    let reader = growing.reader().clone();
    let begun = Instant::now();
    let mut following =
        Following { growing, file, judged: 0, due: MIN_EVENTS, took: Duration::ZERO, last: begun, reported: begun };

    let is_over = |rested: Duration| INTERRUPTED.load(Ordering::SeqCst) || idle.is_some_and(|idle| rested >= idle);
    let rest = reader.follow(file, options, &is_over, &mut |so_far| following.advance(so_far));

    let was_rotated = match &rest {
        Ok((_, account)) => account.was_rotated,
        Err(_) => created() != first_created,
    };
    let is_complete = is_repeatable(file) && !was_rotated;
    following.growing.finish(rest, is_complete, &|again| from_beginning(again, file, options, idle))
}

struct Following<'a> {
    growing: Growing<'a>,
    file: &'a Path,
    /// Number of events judged so far.
    judged: u64,
    /// Number of events at which to judge again, even if the file is still growing.
    due: u64,
    /// The duration and the end of the last judgement.
    took: Duration,
    last: Instant,
    reported: Instant,
}

impl Following<'_> {
    fn advance(&mut self, so_far: &SoFar<'_>) -> Next {
        if INTERRUPTED.load(Ordering::SeqCst) {
            return Next::Enough;
        }
        // No later line can make up for one that was not understood.
        if so_far.account().unreadable > 0 && !self.growing.reader().skips_unreadable {
            return Next::Enough;
        }
        // Only the final judgement compares both orders, and it needs all operations.
        if so_far.is_out_of_order() && self.growing.reader().order != Some(EventOrder::Lines) {
            return Next::GoOn;
        }
        if so_far.calls_may_touch() && self.growing.reader().order == Some(EventOrder::Times) {
            return Next::GoOn;
        }

        let events = so_far.events();
        // Limits repeated judging to a tenth of the time, in case the writer pauses often.
        let may_judge = so_far.is_at_rest() && events > self.judged && self.last.elapsed() >= 9 * self.took;
        if !may_judge && events < self.due {
            return Next::GoOn;
        }

        let begun = Instant::now();
        let (history, account) = so_far.accounted();
        let held = u64::from(history.event_count());
        let next = self.growing.judge(history, account);
        let left = match &next {
            Next::Forget(dropped) => 2 * dropped.iter().filter(|is_dropped| !**is_dropped).count() as u64,
            _ => held,
        };

        self.judged = events;
        self.due = events + left.max(MIN_EVENTS);
        self.last = Instant::now();
        self.took = begun.elapsed();
        if !matches!(next, Next::Enough) && self.reported.elapsed() >= REPORT_INTERVAL {
            self.report(so_far);
        }
        next
    }

    fn report(&mut self, so_far: &SoFar<'_>) {
        self.reported = self.last;
        let written = self.file.metadata().map_or(0, |file| file.len());
        let behind = ByteSize(written.saturating_sub(so_far.bytes()));
        anstream::eprintln!("{} events judged, no violation so far; {behind} behind", self.judged);
    }
}
