//! Tells the user what a run waits for, if its start takes long.

use std::io::Write;
use std::time::{Duration, Instant};

use shakedown_results::visible;

/// The real time before the first note. It doubles after each.
const PATIENCE: Duration = Duration::from_secs(15);

pub struct SlowStart {
    /// Continues "it waits for".
    pub awaited: String,
    run: String,
    launched: Instant,
    due: Duration,
}

impl SlowStart {
    pub fn new(run: &str) -> SlowStart {
        SlowStart { awaited: "its nodes".to_owned(), run: visible(run), launched: Instant::now(), due: PATIENCE }
    }

    /// Prints a note if one is due. Nothing in the run depends on that.
    pub fn remind(&mut self, simulated: Option<Duration>) {
        let waited = self.launched.elapsed();
        if waited < self.due {
            return;
        }
        self.due = 2 * waited;

        let SlowStart { run, awaited, .. } = self;
        let simulated = simulated.map(|time| format!(" ({:.1} s simulated)", time.as_secs_f64())).unwrap_or_default();
        let seconds = waited.as_secs();
        _ = writeln!(std::io::stderr(), "note: after {seconds} s{simulated}, {run} still waits for {awaited}");
    }
}
