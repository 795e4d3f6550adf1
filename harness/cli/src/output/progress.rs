//! The progress of a campaign: a bar on a terminal, otherwise a line now and then.

use std::cell::Cell;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressState, ProgressStyle};
use shakedown_results::{RunRecord, VerdictWord, plural};
use shakedown_simulator::plan::Plan;

pub(crate) struct Progress {
    bar: ProgressBar,
    plain: bool,
    planned: usize,
    finished: usize,
    failing: usize,
    begun: Instant,
    /// Time of the next line if there is no terminal.
    next: Duration,
}

/// Log files get a line after this time, and then each time the duration has doubled.
const FIRST_LINE: Duration = Duration::from_secs(15);
/// Some CI systems end jobs that are silent for ten minutes.
const MAX_SILENT: Duration = Duration::from_secs(300);

fn speed(runs: usize, time: Duration) -> String {
    let rate = runs as f64 / time.as_secs_f64().max(0.1);
    match runs {
        0 => format!("first run for {} s", time.as_secs()),
        _ if rate >= 1.0 => format!("{rate:.1}/s"),
        _ => format!("{:.0} s a run", rate.recip()),
    }
}

impl Progress {
    pub(crate) fn new(planned: usize, json: bool) -> Progress {
        let terminal = std::io::stderr().is_terminal() && !json;
        let bar = if terminal { ProgressBar::new(planned as u64) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template("{pos}/{len} runs  {msg}  {rate}  {eta} left  {wide_bar}") {
            let rate = |state: &ProgressState, text: &mut dyn std::fmt::Write| {
                _ = text.write_str(&speed(state.pos() as usize, state.elapsed()));
            };
            bar.set_style(style.with_key("rate", rate));
        }
        Progress { bar, plain: !terminal, planned, finished: 0, failing: 0, begun: Instant::now(), next: FIRST_LINE }
    }

    pub(crate) fn finished(&mut self, record: &RunRecord) {
        self.finished += 1;
        self.failing += usize::from(record.verdict == VerdictWord::Invalid);
        self.bar.inc(1);
        self.bar.set_message(format!("{} failing", self.failing));
        let elapsed = self.begun.elapsed();
        if self.plain && elapsed >= self.next && self.finished < self.planned {
            self.next = elapsed + elapsed.min(MAX_SILENT);
            let speed = speed(self.finished, elapsed);
            let left = HumanDuration(
                elapsed.mul_f64(self.planned.saturating_sub(self.finished) as f64 / self.finished as f64),
            );
            anstream::eprintln!(
                "{}/{} runs  {} failing  {speed}  {left:#} left",
                self.finished,
                self.planned,
                self.failing
            );
        }
    }

    pub(crate) fn aside(&self, act: impl FnOnce()) {
        self.bar.suspend(act);
    }

    pub(crate) fn end(&self) {
        self.bar.finish_and_clear();
    }
}

/// The reduction of a failing plan. Shown on a terminal until it is dropped; log files get a line now and then.
pub(crate) struct Activity {
    bar: ProgressBar,
    /// The number of operations of the whole plan.
    all: usize,
    begun: Instant,
    /// Time of the next line if there is no terminal.
    next: Cell<Duration>,
}

/// The interval between the first log lines of a reduction. A reduction takes less time than a campaign.
const FIRST_REDUCING: Duration = Duration::from_secs(5);

impl Activity {
    pub(crate) fn reducing(plan: &Plan) -> Activity {
        let bar = if std::io::stderr().is_terminal() { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        let activity = Activity { bar, all: plan.operations(), begun: Instant::now(), next: Cell::new(FIRST_REDUCING) };
        activity.bar.set_message(activity.text(activity.all));
        activity.bar.enable_steady_tick(Duration::from_millis(120));
        activity
    }

    fn text(&self, operations: usize) -> String {
        format!("shrinking the failure: {operations} of {} left", plural(self.all, "operation"))
    }

    /// Reports the number of operations that are left.
    pub(crate) fn left(&self, operations: usize) {
        self.bar.set_message(self.text(operations));
        let elapsed = self.begun.elapsed();
        if !std::io::stderr().is_terminal() && elapsed >= self.next.get() {
            self.next.set(elapsed + elapsed.min(MAX_SILENT));
            anstream::eprintln!("{}", self.text(operations));
        }
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
