//! Tests the tests: erases all nodes under them, and sees whether one of them fails.
//!
//! ```text
//!   first ──► each driver ──► the erasure ──► each driver ──► each final command
//! ```
//!
//! A driver without `may_fail` may check its own writes, so it also meets an erasure in its middle.

use std::time::Duration;

use shakedown_results::record::exercise::Erasure;
use tokio::time::sleep;

use super::attempt::{End, Stakes};
use super::{Test, Tester};
use crate::definition::test_commands::When;
use crate::driver::Error;

/// The answers that a command gets before the erasure, if it runs only once, so that its length is unknown.
const ANSWERS_OF_ONCE: u64 = 10;

impl Tester {
    pub async fn try_erasure(&self, erase: &impl AsyncFn() -> Result<(), Error>) -> Result<Erasure, Error> {
        let mut strict = Vec::from_iter(self.chosen(|when| when == When::Once).map(|test| (test, ANSWERS_OF_ONCE)));
        for test in self.chosen(When::is_repeated) {
            let answers = self.answers();
            if !self.passes(test).await {
                return Ok(Erasure::Untried);
            }
            strict.extend((!test.command.may_fail).then(|| (test, (self.answers() - answers).div_ceil(2))));
        }

        for (test, answers) in strict {
            if let Some(erasure) = self.erase_during(test, answers, erase).await? {
                return Ok(erasure);
            }
        }

        erase().await?;
        // The seeds take turns with the final commands of a template.
        let template = self.tests.iter().filter(|test| test.is_chosen).find_map(|test| test.command.template.as_ref());
        let is_final = |test: &&Test| {
            test.command.when == When::Finally && (test.is_chosen || test.command.template.as_ref() == template)
        };
        for test in self.chosen(When::is_repeated).chain(self.tests.iter().filter(is_final)) {
            if !self.passes(test).await {
                return Ok(Erasure::Noticed);
            }
        }
        Ok(Erasure::Unnoticed)
    }

    /// Returns the result, unless the test has passed.
    async fn erase_during(
        &self,
        test: &Test,
        answers: u64,
        erase: &impl AsyncFn() -> Result<(), Error>,
    ) -> Result<Option<Erasure>, Error> {
        let due = self.answers() + answers;
        let mut attempt = Box::pin(self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low));

        while self.answers() < due {
            tokio::select! {
                biased;
                attempt = &mut attempt => return Ok((attempt.end != End::Passed).then_some(Erasure::Untried)),
                () = sleep(Duration::from_millis(1)) => {}
            }
        }

        let (attempt, erased) = tokio::join!(biased; attempt, erase());
        erased?;
        Ok((attempt.end != End::Passed || self.recorder.has_failed()).then_some(Erasure::Noticed))
    }

    /// New nodes may first have to elect a leader. A broken assertion counts as a failure.
    async fn passes(&self, test: &Test) -> bool {
        let attempt = self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low).await;
        self.retry(test, attempt).await.end == End::Passed && !self.recorder.has_failed()
    }

    fn answers(&self) -> u64 {
        self.exchanges().unwrap_or_default().answers
    }
}
