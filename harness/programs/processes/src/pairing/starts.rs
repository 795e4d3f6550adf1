//! Adds the tests of a system file to its plans.

use rand::Rng;
use serde_json::json;
use shakedown_simulator::plan::{ClientPlan, Plan, Step};
use shakedown_simulator::search::Scenario;
use shakedown_simulator::search::programs::Load;
use shakedown_simulator::simulation::chance::Seed;

use crate::definition::Definition;
use crate::definition::test_commands::{TestCommand, When};
use crate::time::Time;
use crate::workloads::served::{Commands, draw_start};

/// The number of commands at a time, if they may run beside each other.
const PARALLEL: u32 = 3;

/// The tests of one plan.
pub(crate) struct Starts<'a> {
    tests: Vec<&'a TestCommand>,
    is_whole_load: bool,
    /// The number of clients, unless each seed may draw it.
    pub clients: Option<u32>,
}

impl<'a> Starts<'a> {
    pub(crate) fn new(definition: &'a Definition, plan: &Plan) -> Starts<'a> {
        Starts { tests: definition.tests_of(plan), is_whole_load: definition.has_only_tests(), clients: None }
    }

    pub(crate) fn repeated(&self) -> Vec<String> {
        self.tests.iter().filter(|test| test.when.is_repeated()).map(|test| test.name.clone()).collect()
    }

    fn has(&self, kinds: &[When]) -> bool {
        self.tests.iter().any(|test| kinds.contains(&test.when))
    }

    pub(crate) fn load(&self) -> Load {
        match self.is_whole_load {
            false => Load::Requests,
            true if self.has(&[When::Serial, When::Parallel]) || !self.has(&[When::Once]) => Load::Commands,
            true => Load::OneCommand,
        }
    }

    /// The longest time of a repeated or single start, if these are the whole load.
    pub(crate) fn timeout_ms(&self) -> Option<u64> {
        let of_load = self
            .tests
            .iter()
            .filter(|test| self.is_whole_load && !matches!(test.when, When::First | When::Finally | When::Observe));
        of_load.map(|test| test.timeout_ms).max()
    }

    /// The scenario with as many clients as the tests can use, unless the user has chosen that number.
    pub(crate) fn fit(&mut self, scenario: &Scenario, is_chosen: bool) -> Scenario {
        let of_tests = if self.has(&[When::Parallel, When::Anytime]) { PARALLEL } else { 1 };
        self.clients = if is_chosen { Some(scenario.clients) } else { self.is_whole_load.then_some(of_tests) };
        Scenario { clients: self.clients.unwrap_or(scenario.clients), ..scenario.clone() }
    }

    /// Adds the starts that the workload of the plan has not drawn.
    pub(crate) fn add_to(&self, plan: &mut Plan, definition: &Definition) {
        let time = definition.time();
        let chance = &mut Seed(plan.seed).stream("tests");

        let commands = Commands { repeated: self.repeated() };
        if !self.is_whole_load && !commands.repeated.is_empty() {
            time.add_tests(plan, &commands, chance);
        }

        let serving = definition.serving_role().among(plan.nodes.len()).len();
        let first_ms = self.add_first_starts(plan, time, serving, chance);

        for test in self.tests.iter().filter(|test| test.when == When::Once) {
            let step = Step { after_ms: first_ms, operation: json!(draw_start(&test.name, chance)) };
            plan.clients.push(ClientPlan { operations: vec![step] });
        }
    }

    /// Each repeated test, and each of the nodes that serve, gets a start before the first fault. It tells a mistake in
    /// the setup from a failure of the system. Returns the time by which the rest of the plan has moved.
    fn add_first_starts(&self, plan: &mut Plan, time: &dyn Time, serving: usize, chance: &mut impl Rng) -> u64 {
        let repeated = Vec::from_iter(self.tests.iter().filter(|test| test.when.is_repeated()));
        let count = repeated.len().max(serving);
        // The load itself begins with one.
        if repeated.is_empty() || plan.faults.is_empty() || self.is_whole_load && count == 1 {
            return 0;
        }

        let stop_ms = plan.stop_ms;
        for nth in (0..count).rev() {
            let test = repeated[nth % repeated.len()];
            let start = draw_start(&test.name, chance).at_node(nth % serving, serving);
            time.begin_with_test(plan, &start, test.timeout_ms);
        }
        plan.stop_ms - stop_ms
    }
}
