//! The starts of tests in the run of a probe.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::timeout;

use super::attempt::{End, Stakes};
use super::{Tester, is_telling};
use crate::definition::test_commands::When;
use crate::probes::script::FailedTest;

/// Runs with other random numbers must still get the same names from `SHAKEDOWN_SEED`.
const FIRST_SEED: u32 = 100_000;

impl Tester {
    /// Runs each test of the load and of the ending once, up to the first that fails. Until `is_disturbed`, a test may wait for an election.
    pub(crate) async fn run_each_once(&self, is_disturbed: impl Fn() -> bool) -> Option<FailedTest> {
        let of_load = self.chosen(|when| when == When::Once || when.is_repeated());

        for (nth, test) in (0..).zip(of_load.chain(self.chosen(|when| when == When::Finally))) {
            let seed = (FIRST_SEED + nth) * test.programs.len() as u32;
            let mut attempt = self.attempt(test, seed, 0, Stakes::Low).await;
            if !is_disturbed() {
                attempt = self.retry(test, attempt, self.ready).await;
            }

            if attempt.end != End::Passed {
                return Some(FailedTest {
                    name: test.name(),
                    end: attempt.end.to_string(),
                    has_exited: matches!(attempt.end, End::Failed(_)),
                    reason: format!("{}: {}", attempt.end, attempt.message.text()),
                    output: attempt.output.listing(format!("The output of {}", test.name()), is_telling),
                });
            }
        }
        None
    }

    /// Adds the time for which the tests were held to their limits.
    pub(crate) fn extend_limits(&self, held: Duration) {
        self.held.set(held);
    }

    /// The name of each observer, with its output unless it has failed.
    pub(crate) async fn observe_state(&self) -> Vec<(String, Option<String>)> {
        let mut all = Vec::new();

        for test in self.chosen(|when| when == When::Observe) {
            let output = RefCell::new(String::new());
            let take = |line: &str| *output.borrow_mut() += &(self.recorder.readable(line) + "\n");

            let limit = Duration::from_millis(test.command.timeout_ms);
            let end = timeout(limit, self.run_to_end(test, &test.programs[0], 0, take)).await;
            all.push((test.name(), (end == Ok(End::Passed)).then(|| output.take())));
        }
        all
    }
}
