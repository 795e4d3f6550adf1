//! A parallel command may wait for a partner, as a player does for an opponent. Where it would run alone, others join it.

use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};

use super::attempt::{Attempt, Stakes};
use super::{Test, Tester};
use crate::definition::test_commands::When;

/// The time after which the next companion joins.
const LONELY: Duration = Duration::from_secs(1);
/// The extra starts that may join a waiting command. Their exit statuses don't count.
const MAX_COMPANIONS: usize = 4;

impl Test {
    /// The time that a start may take without waiting for anyone.
    fn usual_time(&self) -> Duration {
        self.slowest_alone.get().map(|slowest| 2 * slowest).or(self.quickest.get()).unwrap_or_default()
    }
}

impl Tester {
    /// Companions join an attempt that takes longer than usual, unless a fault may be the reason. They run to their
    /// ends, and only their assertions count.
    pub(super) async fn with_company(
        &self,
        test: &Test,
        seed: u32,
        host: usize,
        attempt: impl Future<Output = Attempt>,
    ) -> Attempt {
        let mut candidates = self.companions_of(test);
        let mut attempt = pin!(attempt);
        let mut next = pin!(sleep(LONELY + test.usual_time()));
        let began = Instant::now();
        let mut companions = FuturesUnordered::new();

        let attempt = loop {
            tokio::select! {
                biased;
                attempt = &mut attempt => break attempt,
                Some(_) = companions.next() => {}
                () = &mut next => {
                    next.set(sleep(LONELY));
                    let is_disturbed = self.recorder.time_since_fault().is_some_and(|time| time < began.elapsed());
                    if !is_disturbed && let Some(other) = candidates.next() {
                        companions.push(self.attempt_now(other, self.seed_for(other, test.node_of(seed)), host, Stakes::Low));
                    }
                }
            }
        };

        while companions.next().await.is_some() {}
        attempt
    }

    /// Other parallel commands take turns with the test itself.
    fn companions_of<'a>(&'a self, test: &'a Test) -> impl Iterator<Item = &'a Test> {
        let others = self.chosen(|when| when == When::Parallel).filter(|other| other.command.name != test.command.name);
        let all = Vec::from_iter(others.take(MAX_COMPANIONS - 1).chain([test]));
        all.into_iter().cycle().take(MAX_COMPANIONS)
    }
}
