//! Adds the tests of a system file to its plans.

use rand::{Rng, RngExt};
use serde_json::json;
use shakedown_engine::plan::spec::RunSpec;
use shakedown_engine::plan::{ClientPlan, Step};
use shakedown_engine::search::programs::Load;
use shakedown_engine::search::{Scenario, USUAL_CLIENTS};
use shakedown_engine::simulation::chance::Seed;

use crate::definition::Definition;
use crate::definition::test_commands::{TestCommand, When};
use crate::protocol::starts::Start;
use crate::workloads::served::{Commands, draw_start};

/// The number of commands at a time, if they may run beside each other.
const PARALLEL: u32 = 3;
/// Beside a client, a simulated test starts before one in this number of its operations. In real time, the tests have a
/// client of their own, which pauses between them.
const OPERATIONS_PER_START: u32 = 24;
const PAUSE_MS: u64 = 200;

/// The tests of one plan.
pub struct Starts<'a> {
    tests: Vec<&'a TestCommand>,
    is_whole_load: bool,
}

impl<'a> Starts<'a> {
    pub fn of(definition: &'a Definition, plan: &RunSpec) -> Starts<'a> {
        Starts { tests: definition.tests_of(plan), is_whole_load: definition.has_only_tests() }
    }

    pub fn repeated(&self) -> Vec<String> {
        self.tests.iter().filter(|test| test.when.is_repeated()).map(|test| test.name.clone()).collect()
    }

    fn has(&self, kinds: &[When]) -> bool {
        self.tests.iter().any(|test| kinds.contains(&test.when))
    }

    pub fn load(&self) -> Load {
        match self.is_whole_load {
            false => Load::Requests,
            true if self.has(&[When::Serial, When::Parallel]) || !self.has(&[When::Once]) => Load::Commands,
            true => Load::OneCommand,
        }
    }

    /// The longest time of a repeated or single start, if these are the whole load.
    pub fn timeout_ms(&self) -> Option<u64> {
        let of_load =
            self.tests.iter().filter(|test| self.is_whole_load && !matches!(test.when, When::First | When::Finally));
        of_load.map(|test| test.timeout_ms).max()
    }

    /// The scenario with as many clients as the tests can use, unless the user has chosen that number.
    pub fn fit(&self, scenario: &Scenario) -> Scenario {
        let mut scenario = scenario.clone();
        if self.is_whole_load && scenario.clients == USUAL_CLIENTS {
            scenario.clients = if self.has(&[When::Parallel, When::Anytime]) { PARALLEL } else { 1 };
        }
        scenario
    }

    /// Adds the starts that the workload of the plan has not drawn.
    pub fn add_to(&self, plan: &mut RunSpec) {
        let chance = &mut Seed(plan.seed).stream("tests");

        let commands = Commands { repeated: self.repeated() };
        if !self.is_whole_load && !commands.repeated.is_empty() {
            if plan.timeline.is_some() {
                plan.clients.iter_mut().for_each(|client| intersperse(client, &commands, chance));
            } else {
                let starts = (0..plan.stop_ms.div_ceil(PAUSE_MS)).filter_map(|_| commands.draw(chance));
                let operations = starts.map(|start| Step { after_ms: PAUSE_MS, operation: json!(start) }).collect();
                plan.clients.push(ClientPlan { operations });
            }
        }

        for test in self.tests.iter().filter(|test| test.when == When::Once) {
            plan.clients.push(ClientPlan { operations: vec![at_once(draw_start(&test.name, chance))] });
        }
    }
}

fn at_once(start: Start) -> Step {
    Step { after_ms: 0, operation: json!(start) }
}

/// A timeline skips most of its time, so only the operations tell where a start would meet a fault.
fn intersperse(client: &mut ClientPlan, commands: &Commands, chance: &mut impl Rng) {
    for mut step in std::mem::take(&mut client.operations) {
        if chance.random_ratio(1, OPERATIONS_PER_START)
            && let Some(start) = commands.draw(chance)
        {
            client.operations.push(Step { after_ms: std::mem::take(&mut step.after_ms), operation: json!(start) });
        }
        client.operations.push(step);
    }
}
