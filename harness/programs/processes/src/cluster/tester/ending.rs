//! The commands that follow the healing, and the decision whether the tests have shown enough for a pass.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::attempt::{End, Stakes};
use super::first_success::{FIRST_PAUSE, GROWTH};
use super::{Test, Tester};
use crate::definition::test_commands::{TESTS_PASS, When};
use crate::error::Error;

/// The state of a system after its faults.
pub(crate) struct Aftermath {
    /// The time in which it must serve again, and the time that it then gets to settle.
    pub recovery: Duration,
    pub quiet: Duration,
    /// The positions of those serving nodes that still run.
    pub nodes: Vec<usize>,
    /// A reason why a correct system may not serve.
    pub excuse: Option<String>,
}

/// A command has not succeeded. The tester has the finding or the doubt.
struct Stuck;

impl Tester {
    /// An error is the reason why the run can't count as a pass.
    pub(crate) async fn finish(&self, aftermath: &Aftermath) -> Result<(), Error> {
        // The commands of the ending must not count as a load.
        let weakness = self.weakness_of_load();

        if !self.recorder.has_failed() && self.end(aftermath).await.is_ok() {
            self.recorder.judged.borrow_mut().push(TESTS_PASS.into());
        }
        self.note_reach();

        match self.doubt.take() {
            Some(doubt) => Err(Error::Inconclusive(doubt)),
            None if self.recorder.has_failed() => Ok(()),
            None => weakness.map_or(Ok(()), |weakness| Err(Error::Inconclusive(weakness))),
        }
    }

    async fn end(&self, aftermath: &Aftermath) -> Result<(), Stuck> {
        let Aftermath { recovery, quiet, ref nodes, .. } = *aftermath;
        if nodes.is_empty() {
            self.doubt("no node is left for the tests".to_owned());
            return Err(Stuck);
        }

        // The later commands may depend on its work, so their failure would prove nothing.
        if let Some(test) = self.chosen(|when| when == When::Once).find(|test| !test.has_succeeded()) {
            self.doubt(format!("the test {} never succeeded", test.name()));
            return Err(Stuck);
        }

        let excused = Vec::from_iter(self.chosen(When::is_repeated).filter(|test| test.command.may_fail));
        for test in &excused {
            for node in nodes {
                self.demand_success(test, *node, recovery, aftermath).await?;
            }
        }
        if !excused.is_empty() {
            sleep(quiet).await;
        }

        let any = self.seed.0 as usize % nodes.len();
        for test in self.chosen(When::is_repeated) {
            // An excused test has just succeeded at each node.
            for node in if test.command.may_fail { &nodes[any..=any] } else { nodes } {
                self.demand_success(test, *node, Duration::ZERO, aftermath).await?;
            }
        }
        for test in self.chosen(|when| when == When::Finally) {
            if test.command.needs_clean_ends && self.has_killed.get() {
                continue;
            }

            let patience = if test.command.may_fail { recovery } else { Duration::ZERO };
            // The commands of Antithesis know all nodes, and may rely on a single start.
            for node in if test.is_of_template() { &nodes[any..=any] } else { nodes } {
                self.demand_success(test, *node, patience, aftermath).await?;
            }
        }
        Ok(())
    }

    /// Repeats a test until it succeeds, and reports it if that takes longer than `patience`.
    async fn demand_success(
        &self,
        test: &Test,
        node: usize,
        patience: Duration,
        aftermath: &Aftermath,
    ) -> Result<(), Stuck> {
        let deadline = Instant::now() + patience;
        let mut pause = FIRST_PAUSE;
        let failed = loop {
            let is_last = Instant::now() >= deadline;
            let seed = self.seed_for(test, node);
            let attempt = match is_last {
                true if self.is_calm() && test.command.when.is_repeated() => self.attempt_planned(test, seed, 0).await,
                true => self.attempt(test, seed, 0, Stakes::High).await,
                false => self.attempt(test, seed, 0, Stakes::Low).await,
            };

            match attempt.end {
                _ if self.recorder.has_failed() => return Err(Stuck),
                End::Passed => {
                    let skips_more = test.usual_skips.get().is_some_and(|usual| attempt.skips > usual);
                    self.count(test, |used| used.more_skips |= u64::from(skips_more));
                    return Ok(());
                }
                _ if is_last => break attempt,
                _ => sleep_until(deadline.min(Instant::now() + pause)).await,
            }
            pause *= GROWTH;
        };

        match &aftermath.excuse {
            Some(excuse) => self.doubt(format!("the test {} {} after the faults. {excuse}", test.name(), failed.end)),
            None => self.report(test, &failed, &self.circumstance(patience)),
        }
        Err(Stuck)
    }

    fn circumstance(&self, patience: Duration) -> String {
        match self.recorder.nemesis.borrow().has_begun_fault() {
            false => " in a run without faults".to_owned(),
            true if patience.is_zero() => " after all faults had ended".to_owned(),
            true => format!(", as in each attempt for {:.0} s after all faults had ended", patience.as_secs_f64()),
        }
    }

    /// A campaign names the commands that none of its seeds has used.
    fn note_reach(&self) {
        let reach = &mut self.recorder.assertions.borrow_mut().reach;
        for test in self.tests.iter().filter(|test| test.command.when != When::Observe) {
            reach.insert(format!("{} succeeds", test.name()), test.has_succeeded().into());
        }
    }

    fn weakness_of_load(&self) -> Option<String> {
        match (self.has_met_fault.get(), &*self.unreached.borrow()) {
            _ if !self.is_whole_load => None,
            (None, _) => Some("the plan has no start of a test".to_owned()),
            (_, Some(explanation)) => Some(explanation.clone()),
            (Some(false), _) if self.has_faults => {
                Some("no test ran during a fault: the tests must take longer, or be repeated".to_owned())
            }
            _ => None,
        }
    }
}
