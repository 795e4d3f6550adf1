//! Reports the progress of a long test on standard error.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use shakedown_results::plural;
use shakedown_simulator::simulation::host::real_resources;

/// The time between two lines.
const EVERY: Duration = Duration::from_secs(10);
/// A test that takes longer says so after its first run.
const LONG: Duration = Duration::from_secs(20);

/// Counts the finished runs of a test.
pub(crate) struct Progress<'a> {
    system: &'a str,
    finished: usize,
    all: usize,
    threads: usize,
    /// No run starts later. Like `reported`, it counts from `begun`.
    limit: Duration,
    begun: Instant,
    reported: Duration,
    /// True once the time limit has ended the test.
    is_over: bool,
}

impl Progress<'_> {
    pub(crate) fn new(system: &str, all: usize, threads: usize, deadline: Option<Instant>) -> Progress<'_> {
        let begun = Instant::now();
        let limit = deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(begun));
        Progress { system, finished: 0, all, threads, limit, begun, reported: Duration::ZERO, is_over: false }
    }

    /// Counts a run, and reports the progress every ten seconds. With `is_over`, the time limit has ended the test.
    pub(crate) fn finished_one(&mut self, is_over: bool) {
        static HAS_ADVISED: AtomicBool = AtomicBool::new(false);

        for opened in real_resources::take_new() {
            // Tests run in parallel, so the run may belong to another test.
            _ = writeln!(io::stderr(), "shakedown: a run opens {opened}");
        }

        if let Some(line) = self.count_run(self.begun.elapsed(), is_over) {
            let advises = !shakedown_simulator::is_optimised() && !HAS_ADVISED.swap(true, Ordering::Relaxed);
            let advice = if advises { UNOPTIMISED } else { "" };
            // `cargo test` hides what the print macros write until the test ends.
            _ = writeln!(io::stderr(), "{}: {line}{advice}", self.system);
        }
    }

    /// Counts a run that has ended at the time `took`. Returns a line if one is due.
    fn count_run(&mut self, took: Duration, is_over: bool) -> Option<String> {
        self.finished += 1;
        // Runs that have already begun still end after the time limit.
        if self.finished == self.all || std::mem::replace(&mut self.is_over, is_over) {
            return None;
        }

        // When the first run ends, each thread has done about one.
        let runs_to_come = (self.all - self.finished) as f64 / self.finished.max(self.threads) as f64;
        let left = took.mul_f64(runs_to_come).min(self.limit.saturating_sub(took));

        let outlook = if is_over {
            "the time limit ends the test".to_owned()
        } else if self.finished == 1 && took + left > LONG {
            format!("about {} left. For a shorter test, set .seeds(…) or .time_limit(…)", rounded(left))
        } else if took >= self.reported + EVERY {
            format!("about {} left", rounded(left))
        } else {
            return None;
        };
        self.reported = took;
        Some(format!("{} of {} after {}; {outlook}", self.finished, plural(self.all, "seed"), rounded(took)))
    }
}

fn rounded(time: Duration) -> String {
    let seconds = time.as_secs_f64();
    if seconds < 120.0 { format!("{seconds:.0} s") } else { format!("{:.0} min", seconds / 60.0) }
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines of 41 seeds on two threads, whose first runs end after these seconds.
    fn lines(limit: Duration, ends: &[u64]) -> Vec<String> {
        let mut progress = Progress { limit, ..Progress::new("store", 41, 2, None) };
        ends.iter().filter_map(|end| progress.count_run(Duration::from_secs(*end), false)).collect()
    }

    #[test]
    fn a_long_test_gives_its_estimate_after_the_first_run() {
        assert_eq!(
            lines(Duration::MAX, &[9, 9, 18, 20]),
            [
                "1 of 41 seeds after 9 s; about 3 min left. For a shorter test, set .seeds(…) or .time_limit(…)",
                "4 of 41 seeds after 20 s; about 3 min left",
            ]
        );
    }

    #[test]
    fn a_short_or_limited_test_gives_none() {
        assert!(lines(Duration::MAX, &[0, 1]).is_empty());
        assert!(lines(Duration::from_secs(15), &[9, 9]).is_empty());
    }
}
