//! Tests the tests: erases all nodes under them, and sees whether one of them fails.
//!
//! ```text
//!   first ──► each driver ──► the erasure ──► each driver ──► each final command
//! ```
//!
//! A driver without `may_fail` may check its own writes, so it also meets an erasure in its middle.

use std::time::Duration;

use shakedown_results::record::coverage::{Coverage, Erasure};
use tokio::time::{Instant, sleep};

use super::attempt::{End, Stakes};
use super::{Test, Tester};
use crate::definition::test_commands::When;
use crate::error::Error;

/// The answers that a command gets before the erasure, if it runs only once, so that its length is unknown.
const ANSWERS_OF_ONCE: u64 = 10;
/// New nodes get this time to serve, on top of twice the time that the old ones and their tests took.
const ELECTION: Duration = Duration::from_secs(5);

impl Tester {
    /// `passed` describes a run of the same tests under faults.
    pub(crate) async fn try_erasure(
        &self,
        passed: &Coverage,
        erase: &impl AsyncFn() -> Result<(), Error>,
    ) -> Result<Erasure, Error> {
        let began = Instant::now();
        self.begin().await?;
        self.recorder.await_start("its tests, before it erases all nodes".to_owned());

        let mut strict = Vec::from_iter(self.chosen(|when| when == When::Once).map(|test| (test, ANSWERS_OF_ONCE)));
        for test in self.chosen(When::is_repeated) {
            let answers = self.answers();
            if !self.passes(test, self.ready).await {
                return Ok(Erasure::Untried);
            }
            strict.extend((!test.command.may_fail).then(|| (test, (self.answers() - answers).div_ceil(2))));
        }
        let patience = self.ready.min(ELECTION + 2 * began.elapsed());

        let mut otherwise = Erasure::Unnoticed;
        for (test, answers) in strict {
            let has_survived_kill = passed.tests.get(&test.command.name).is_some_and(|used| used.kills > 0);
            match self.end_through_erasure(test, answers, erase).await? {
                End::Passed if !self.recorder.has_failed() => {}
                // The erasure has stopped its own container.
                End::Interrupted => otherwise = Erasure::Untried,
                _ if has_survived_kill => return Ok(Erasure::Noticed),
                // It might fail at any restart.
                _ => otherwise = Erasure::Untried,
            }
        }

        erase().await?;
        for test in self.chosen(When::is_repeated).chain(self.finals_of_template()) {
            if !self.passes(test, patience).await {
                return Ok(Erasure::Noticed);
            }
        }
        Ok(otherwise)
    }

    /// The chosen final commands, and those with which they take turns.
    fn finals_of_template(&self) -> impl Iterator<Item = &Test> {
        let template = self.chosen(|_| true).find_map(|test| test.command.template.as_ref());
        let finals = self.tests.iter().filter(|test| test.command.when == When::Finally);
        finals.filter(move |test| test.is_chosen || test.command.template.as_ref() == template)
    }

    /// Erases the nodes once a test has got this many answers, unless it ends before.
    async fn end_through_erasure(
        &self,
        test: &Test,
        answers: u64,
        erase: &impl AsyncFn() -> Result<(), Error>,
    ) -> Result<End, Error> {
        let due = self.answers() + answers;
        let mut attempt = Box::pin(self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low));

        while self.answers() < due {
            tokio::select! {
                biased;
                attempt = &mut attempt => {
                    if attempt.end != End::Passed {
                        return Err(Error::Program("a test has failed by itself".to_owned()));
                    }
                    return Ok(End::Passed);
                }
                () = sleep(Duration::from_millis(1)) => {}
            }
        }

        let (attempt, erased) = tokio::join!(biased; attempt, erase());
        erased?;
        Ok(attempt.end)
    }

    /// A broken assertion counts as a failure.
    pub(super) async fn passes(&self, test: &Test, patience: Duration) -> bool {
        let attempt = self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low).await;
        self.retry(test, attempt, patience).await.end == End::Passed && !self.recorder.has_failed()
    }

    fn answers(&self) -> u64 {
        self.exchanges().unwrap_or_default().answers
    }
}
