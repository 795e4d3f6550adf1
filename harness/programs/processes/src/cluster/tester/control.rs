//! Runs the tests without any fault, to see whether a failure is a mistake of the test rather than of the system.

use std::time::Duration;

use super::attempt::{Attempt, End, Stakes};
use super::{Test, Tester};
use crate::definition::test_commands::When;

/// The time in which the system may finish the work of a test's first start.
const SETTLING: Duration = Duration::from_secs(5);

impl Tester {
    /// True if the failure of a test calls for [`Tester::find_mistake`]. It may pass only on new data, which a power
    /// loss also brings, or is a final one that may not even start.
    pub(super) fn may_be_mistaken(&self, test: &Test, attempt: &Attempt) -> bool {
        let successes = self.count(test, |used| used.starts - used.failures);
        let is_doubtful = match test.command.when {
            When::Finally => successes == 0 && !attempt.has_reached,
            when => when.is_repeated() && successes > 0,
        };
        is_doubtful && self.is_whole_load && matches!(attempt.end, End::Failed(_))
    }

    /// Describes the mistake, if the test with this name also fails after one start of each repeated test.
    pub(crate) async fn find_mistake(&self, name: &str) -> Option<String> {
        self.begin().await.ok()?;
        self.recorder.await_start("its tests, in a run without faults".to_owned());
        for test in self.chosen(|when| when == When::Once || when.is_repeated()) {
            if !self.passes(test, self.ready).await {
                return None;
            }
        }

        let test = self.chosen(|_| true).find(|test| test.command.name == name)?;
        let first = self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low).await;
        let last = self.retry(test, first, SETTLING).await;
        if !matches!(last.end, End::Failed(_)) || self.recorder.has_failed() {
            return None;
        }

        let problem = match test.command.when {
            When::Finally if last.has_reached => return None,
            When::Finally => "also without faults. It sent nothing to a node",
            _ => {
                "in each start but the first, also without faults. Either it needs a new database, or one start breaks the \
                 service. All starts share one state, so a test must clean up its data, or take new names from SHAKEDOWN_SEED"
            }
        };
        Some(last.explained(format!("the test {} {} {problem}", test.name(), last.end)))
    }
}
