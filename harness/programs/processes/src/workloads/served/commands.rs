//! The workload of a system file whose only load are its tests. Each operation starts one of them.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use shakedown_checkers::Value;
use shakedown_workloads::{Check, Invocation, Outcome, Workload};

use crate::protocol::session::{Served, Session};
use crate::protocol::starts::{Start, TESTS};

/// Any language can hold a seed below this.
const SEEDS: u32 = 1_000_000;

#[derive(Clone, Default)]
pub(crate) struct Commands {
    /// The names of the tests to draw from.
    pub repeated: Vec<String>,
}

pub(crate) fn draw_start(test: &str, chance: &mut impl Rng) -> Start {
    Start { test: test.to_owned(), seed: chance.random_range(0..SEEDS) }
}

impl Commands {
    pub(crate) fn draw(&self, chance: &mut impl Rng) -> Option<Start> {
        Some(draw_start(self.repeated.choose(chance)?, chance))
    }
}

impl Workload for Commands {
    type Planned = Start;
    type Operation = Start;
    type Value = Value;
    type Memory = ();

    fn name(&self) -> &'static str {
        TESTS
    }

    fn summary(&self) -> &'static str {
        "start the commands of [tests] again and again"
    }

    fn plan(&self, _: u32, _: u32, operations: usize, chance: &mut impl Rng) -> Vec<Start> {
        (0..operations).map_while(|_| self.draw(chance)).collect()
    }

    /// The tests have an ending of their own.
    fn probe(&self, _: u32, _: u32) -> Vec<Start> {
        Vec::new()
    }

    fn resolve(planned: &Start, (): &()) -> Start {
        planned.clone()
    }

    fn invocation(start: &Start) -> Invocation {
        start.invocation()
    }

    fn completion(_: &Start, value: &Value) -> Value {
        value.clone()
    }

    /// The run judges each start when it ends.
    fn checks(&self) -> Vec<Check> {
        Vec::new()
    }
}

impl Served for Commands {
    async fn perform(&self, session: &Session, _: Option<&str>, start: &Start) -> Outcome<Value> {
        session.transport.run_test(session.client, start).await
    }

    fn with_tests(self, tests: &[String]) -> Commands {
        Commands { repeated: tests.to_vec() }
    }
}
