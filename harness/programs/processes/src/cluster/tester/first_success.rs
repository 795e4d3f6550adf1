//! A test proves nothing until it has succeeded once. Before that, a failure without any fault may only mean that the
//! system still elects its leader. If it lasts, it is a mistake in the setup.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::attempt::{Attempt, End, Stakes};
use super::{Test, Tester};
use crate::driver::followed_by;
use crate::error::Error;

/// The pause between two attempts begins with this time, and grows fast.
pub(crate) const FIRST_PAUSE: Duration = Duration::from_secs(1);
pub(crate) const GROWTH: u32 = 4;
/// The patience with a test that reaches no node. No election explains that.
const UNREACHED: Duration = Duration::from_secs(5);

impl Tester {
    /// Runs a start of the plan. If the test has yet to succeed at its node, that start is repeated once it has.
    pub(super) async fn attempt_planned(&self, test: &Test, seed: u32, host: usize) -> Attempt {
        let is_proven = test.succeeded_at.borrow().contains(&test.node_of(seed));
        let attempt = self.attempt(test, seed, host, Stakes::Low).await;
        if is_proven || !self.is_calm() || !matches!(attempt.end, End::Failed(_)) {
            return attempt;
        }

        let retries = async {
            let last = self.retry(test, attempt, self.ready).await;
            match last.end {
                End::Passed if test.command.when.is_repeated() => self.attempt(test, seed, host, Stakes::Low).await,
                End::Failed(_) => self.blame_setup(test, last),
                _ => last,
            }
        };
        tokio::select! {
            biased;
            attempt = retries => attempt,
            never = self.hold_faults() => match never {},
        }
    }

    /// Like [`Tester::attempt_planned`], before the load. An error names the mistake.
    pub(super) async fn await_first_success(&self, test: &Test, attempt: Attempt) -> Result<(), Error> {
        let last = self.retry(test, attempt, self.ready).await;
        match last.end {
            End::Passed => return Ok(()),
            End::TimedOut(_) => self.report(test, &last, ""),
            End::Failed(_) | End::Interrupted => {}
        }
        Err(Error::Program(self.mistake(test, &last)))
    }

    /// Repeats a test that has failed, until it succeeds or its time is over. Returns the last attempt.
    pub(super) async fn retry(&self, test: &Test, mut last: Attempt, patience: Duration) -> Attempt {
        let began = Instant::now();
        let mut pause = FIRST_PAUSE;

        while matches!(last.end, End::Failed(_)) && !self.recorder.has_failed() {
            // A server may listen on one of its ports long before the others.
            let is_aimed = last.has_reached || last.refusal.as_ref().is_some_and(|refusal| !refusal.is_misaddressed);
            let deadline = began + if is_aimed { patience } else { patience.min(UNREACHED) };
            if Instant::now() >= deadline {
                break;
            }
            sleep_until(deadline.min(Instant::now() + pause)).await;
            pause *= GROWTH;

            // If the seed was the cause, the failure is that of the system.
            let is_repeated = test.command.when.is_repeated();
            let seed = if is_repeated { self.seed_for(test, test.node_of(last.seed)) } else { last.seed };
            last = self.attempt(test, seed, last.host, Stakes::Low).await;
        }
        last
    }

    async fn hold_faults(&self) -> Infallible {
        const PERIOD_MS: u64 = 10;

        loop {
            self.recorder.nemesis.borrow_mut().ask_for_calm(2 * PERIOD_MS);
            sleep(Duration::from_millis(PERIOD_MS)).await;
        }
    }

    /// Ends the run with an error, unless it has failed or the simulation may be to blame.
    fn blame_setup(&self, test: &Test, attempt: Attempt) -> Attempt {
        if !self.recorder.has_failed() && self.suspicion(test, &attempt).is_none() {
            self.recorder.abort(self.mistake(test, &attempt));
        }
        attempt
    }

    fn mistake(&self, test: &Test, attempt: &Attempt) -> String {
        let mut text = format!("the test {} {} before any fault, and never succeeded", test.name(), attempt.end);
        if let (true, Some(node)) = (test.has_succeeded(), test.programs[test.node_of(attempt.seed)].home) {
            text += &format!(" at {}, although it did at another node", self.recorder.nodes[node]);
        }
        if !attempt.has_reached {
            text += ". It sent nothing to a node";
        }

        followed_by(attempt.explained(text), self.host_of(test, attempt.host).gaps())
    }
}
