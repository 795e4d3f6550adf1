//! Tells the user how far a long run is. Nothing in the run depends on these notes.

use std::io::Write;
use std::sync::Once;
use std::time::{Duration, Instant};

use shakedown_results::visible;
use shakedown_simulator::plan::Plan;

/// The real time before the first note. It doubles after each, up to the longest silence.
const PATIENCE: Duration = Duration::from_secs(15);
const LONGEST_SILENCE: Duration = Duration::from_secs(120);
/// A smaller share of the load allows no estimate.
const MIN_SHARE: f64 = 0.1;
/// A simulated run has about this number of starts of a costly test, if its plan has as many.
const USUAL_STARTS: usize = 20;
/// The starts of a test after the healing.
const LAST_STARTS: usize = 2;

pub(crate) struct Notes {
    /// Continues "it waits for", during the start of the run.
    pub awaited: String,
    /// The run of a probe has no load, and so no share that is over.
    pub is_of_probe: bool,
    run: String,
    expected_starts: u32,
    launched: Instant,
    /// The real time at which the load began.
    began: Option<Duration>,
    due: Duration,
}

pub(crate) enum Stage {
    Start,
    /// With the share that is over.
    Load(f64),
    Ending,
}

impl Notes {
    pub(crate) fn new(plan: &Plan) -> Notes {
        let planned: usize = plan.clients.iter().map(|client| client.operations.len()).sum();
        Notes {
            awaited: "its nodes".to_owned(),
            is_of_probe: false,
            run: visible(&plan.name),
            expected_starts: USUAL_STARTS.min(planned + LAST_STARTS) as u32,
            launched: Instant::now(),
            began: None,
            due: PATIENCE,
        }
    }

    pub(crate) fn begin_load(&mut self) {
        self.began = Some(self.launched.elapsed());
    }

    /// Prints a note if one is due. `remark` follows the real time in it.
    pub(crate) fn remind(&mut self, remark: impl FnOnce() -> String, stage: impl FnOnce() -> Stage) {
        let waited = self.launched.elapsed();
        if waited < self.due {
            return;
        }
        self.due = waited + waited.min(LONGEST_SILENCE);

        let state = match stage() {
            _ if self.is_of_probe => "is in one of the runs of its probes".to_owned(),
            Stage::Start => format!("still waits for {}", self.awaited),
            Stage::Load(share) if share >= MIN_SHARE => {
                let left = (waited - self.began.unwrap_or_default()).as_secs_f64() * (1.0 - share) / share;
                format!("is through {:.0}% of its load; about {left:.0} s of it are left", 100.0 * share)
            }
            Stage::Load(_) => "is still early in its load".to_owned(),
            Stage::Ending => "has healed its faults, and checks the result".to_owned(),
        };
        _ = writeln!(std::io::stderr(), "note: after {} s{}, {} {state}", waited.as_secs(), remark(), self.run);
    }

    /// Says once what a simulated run will cost, if this start of a repeated test shows that it is long.
    pub(crate) fn estimate(&self, test: &str, took: Duration) {
        static ONCE: Once = Once::new();

        let all = took * self.expected_starts;
        if all >= PATIENCE {
            let start = format!("a start of {test} took {:.1} s", took.as_secs_f64());
            let run = format!(
                "a run has about {} starts, so expect {} s for each, and the first seed runs twice",
                self.expected_starts,
                all.as_secs()
            );
            ONCE.call_once(|| _ = writeln!(std::io::stderr(), "note: {start}; {run}"));
        }
    }
}
