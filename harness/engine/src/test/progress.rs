//! Reports the progress of a long test on standard error.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use shakedown_simulator::simulation::host::real_resources;

/// The time between two lines.
const EVERY: Duration = Duration::from_secs(10);

/// Counts the finished runs of a test.
pub(crate) struct Progress<'a> {
    system: &'a str,
    finished: u64,
    all: u64,
    begun: Instant,
    reported: Instant,
    /// True once the time limit has ended the test.
    is_over: bool,
}

impl Progress<'_> {
    pub(crate) fn new(system: &str, all: u64) -> Progress<'_> {
        let now = Instant::now();
        Progress { system, finished: 0, all, begun: now, reported: now, is_over: false }
    }

    /// Counts a run, and reports the progress every ten seconds. With `is_over`, the time limit has ended the test.
    pub(crate) fn finished_one(&mut self, is_over: bool) {
        self.finished += 1;
        for opened in real_resources::take_new() {
            // Tests run in parallel, so the run may belong to another test.
            _ = writeln!(io::stderr(), "shakedown: a run opens {opened}");
        }
        // Runs that have already begun still end after the time limit.
        let is_over = is_over && !std::mem::replace(&mut self.is_over, is_over);
        if self.finished < self.all && (is_over || self.reported.elapsed() >= EVERY) {
            self.reported = Instant::now();
            // `cargo test` hides what the print macros write until the test ends.
            _ = writeln!(io::stderr(), "{}", self.line(self.begun.elapsed(), is_over));
        }
    }

    fn line(&self, took: Duration, is_over: bool) -> String {
        let Progress { system, finished, all, .. } = self;
        let note = if is_over { "; the time limit ends the test" } else { "" };
        static IS_TOLD: AtomicBool = AtomicBool::new(false);
        let is_slow = !shakedown_simulator::is_optimised() && !IS_TOLD.swap(true, Ordering::Relaxed);
        let hint = if is_slow { UNOPTIMISED } else { "" };
        let all = shakedown_results::plural(*all as usize, "seed");
        format!("{system}: {finished} of {all} after {:.0} s{note}{hint}", took.as_secs_f64())
    }
}

/// Does some work. If that takes long, prints the note after a second, and then a `line` every ten seconds.
pub(crate) fn with_progress<R>(note: &str, line: impl Fn() -> String + Send, work: impl FnOnce() -> R) -> R {
    thread::scope(|scope| {
        let (_working, done) = mpsc::channel::<()>();
        scope.spawn(move || {
            let outlasts = |time: Duration| done.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
            if outlasts(Duration::from_secs(1)) {
                _ = writeln!(io::stderr(), "{note}");
            }
            while outlasts(EVERY) {
                let line = line();
                _ = writeln!(io::stderr(), "{line}");
            }
        });
        work()
    })
}

/// Advice for a test whose dependencies were compiled without optimisation.
const UNOPTIMISED: &str = "
  tip: for many seeds, optimise all libraries. The build takes longer, and runs are faster. In Cargo.toml, add
  `opt-level = 1` to the entry \"*\" of [profile.dev.package]";
