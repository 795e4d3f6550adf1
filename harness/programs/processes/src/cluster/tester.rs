//! Runs the commands of `[tests]` on the hosts of the clients or in the containers of services, and judges them.
//!
//! ```text
//!                      │ the first fault          │ the healing
//!   first ──► repeated │ repeated                 │ until it succeeds ──► once more ──► finally
//!             strict   │ `may_fail` excuses       │                       strict
//! ```

mod attempt;
mod company;
mod control;
mod ending;
mod erasure;
mod first_success;
mod message;
mod probing;
mod skips;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use shakedown_checkers::Value;
use shakedown_results::record::coverage::TestUse;
use shakedown_results::visible;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::{Exchanges, MILLISECOND};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_workloads::{Outcome, interned};
use tokio::sync::RwLock;

use super::evidence::Log;
use super::host::{Host, Symptom};
use super::keeper::protocol::Program;
use super::node::Node;
use super::testbed::Testbed;
use crate::definition::Definition;
use crate::definition::test_commands::{FAILED, HANGING, TESTS_PASS, TestCommand, When};
use crate::driver::{Recorder, Suspect};
use crate::error::Error;
use crate::protocol::starts::Start;
use crate::workloads::served::draw_start;
use attempt::{Attempt, End, Stakes};
pub(crate) use ending::Aftermath;

const USE_PLACEHOLDERS: &str =
    "give the tests {host} and {port} in their `env`, or start the server on the port that they use";
const USE_SERVICES: &str = "let the tests use the published ports or the names of the services. A server that the tests start \
    themselves does not become a node, so make it a service";

pub(crate) struct Tester {
    recorder: Rc<Recorder>,
    seed: Seed,
    tests: Vec<Test>,
    nodes: Vec<Rc<Node>>,
    /// The hosts of the clients.
    hosts: Vec<Rc<dyn Host>>,
    testbed: Rc<dyn Testbed>,
    /// True if the system file has no client, so that only the tests send requests.
    is_whole_load: bool,
    /// True if pytest prints plain tracebacks for the failures that faults excuse. Its own reports cost as much as a
    /// simulated start.
    wants_plain_tracebacks: bool,
    has_faults: bool,
    /// For a test that reaches no node.
    advice_on_addresses: &'static str,
    /// The time in which a test must succeed for the first time.
    ready: Duration,
    /// A serial command has it alone, and parallel ones share it.
    turn: RwLock<()>,
    log: RefCell<Log>,
    starts: Cell<u32>,
    /// The starts that have not ended.
    running: Cell<u32>,
    /// A description of the last planned start, until one has sent anything to a node.
    unreached: RefCell<Option<String>>,
    /// True once a planned test has run during a fault. `None` until the first planned test has ended.
    has_met_fault: Cell<Option<bool>>,
    /// True once a start was killed at its time limit.
    has_killed: Cell<bool>,
    /// The time for which a probe has held the tests.
    held: Cell<Duration>,
    has_failed: Cell<bool>,
    doubt: RefCell<Option<String>>,
}

struct Test {
    command: TestCommand,
    /// For each node that serves.
    programs: Vec<Program>,
    /// The service in which it runs.
    container: Option<Rc<Node>>,
    /// False for a command of a template that this seed does not use.
    is_chosen: bool,
    has_ended: Cell<bool>,
    /// The positions in `programs`.
    succeeded_at: RefCell<BTreeSet<usize>>,
    /// The shortest time of a success.
    quickest: Cell<Option<Duration>>,
    /// The longest one before the first fault.
    slowest_in_calm: Cell<Option<Duration>>,
    /// The longest one while no other command ran.
    slowest_alone: Cell<Option<Duration>>,
    /// The most cases that a success before the first fault has skipped.
    usual_skips: Cell<Option<u64>>,
}

impl Tester {
    pub(crate) fn new(
        definition: &Definition,
        plan: &Plan,
        recorder: &Rc<Recorder>,
        nodes: &[Rc<Node>],
        hosts: &[Rc<dyn Host>],
        testbed: Rc<dyn Testbed>,
        log: Log,
    ) -> Tester {
        let chosen = definition.tests_of(plan);
        let tests = definition.tests.iter().enumerate().map(|(nth, command)| Test {
            command: command.clone(),
            programs: nodes.iter().filter_map(|node| node.recipe.tests.get(nth).cloned()).collect(),
            container: nodes.iter().find(|node| command.role.as_ref() == Some(&node.recipe.role)).cloned(),
            is_chosen: chosen.iter().any(|other| other.name == command.name),
            has_ended: Cell::new(false),
            succeeded_at: RefCell::default(),
            quickest: Cell::new(None),
            slowest_in_calm: Cell::new(None),
            slowest_alone: Cell::new(None),
            usual_skips: Cell::new(None),
        });

        for TestCommand { name, when, may_fail, .. } in
            definition.tests.iter().filter(|test| test.when != When::Observe)
        {
            let used = TestUse {
                as_final: (*when == When::Finally).into(),
                excused: (*may_fail).into(),
                ..TestUse::default()
            };
            recorder.coverage.borrow_mut().tests.insert(name.clone(), used);
        }

        Tester {
            recorder: Rc::clone(recorder),
            seed: Seed(plan.seed),
            tests: tests.collect(),
            nodes: nodes.to_vec(),
            hosts: hosts.to_vec(),
            testbed,
            is_whole_load: definition.has_only_tests(),
            wants_plain_tracebacks: definition.has_only_tests() && plan.timeline().is_some(),
            advice_on_addresses: if definition.has_services() { USE_SERVICES } else { USE_PLACEHOLDERS },
            has_faults: !plan.faults.is_empty(),
            ready: Duration::from_millis(definition.ready_ms),
            turn: RwLock::new(()),
            log: RefCell::new(log),
            starts: Cell::new(0),
            running: Cell::new(0),
            unreached: RefCell::new(Some(String::new())),
            has_met_fault: Cell::new(None),
            has_killed: Cell::new(false),
            held: Cell::default(),
            has_failed: Cell::new(false),
            doubt: RefCell::default(),
        }
    }

    fn chosen(&self, is_wanted: fn(When) -> bool) -> impl Iterator<Item = &Test> {
        self.tests.iter().filter(move |test| test.is_chosen && is_wanted(test.command.when))
    }

    /// A seed for a start that is not in the plan. It leads to this one of the nodes that serve.
    fn seed_for(&self, test: &Test, node: usize) -> u32 {
        let name = &test.command.name;
        let chance = &mut self.seed.stream(&format!("test/{name}/{node}/{}", self.starts.get()));
        draw_start(name, chance).at_node(node, test.programs.len()).seed
    }

    /// `host` is a position among the hosts of the clients.
    fn host_of<'a>(&'a self, test: &'a Test, host: usize) -> &'a Rc<dyn Host> {
        test.container.as_ref().map_or(&self.hosts[host], |node| &node.host)
    }

    /// True before the first fault.
    fn is_calm(&self) -> bool {
        !self.recorder.nemesis.borrow().has_begun_fault()
    }

    fn exchanges(&self) -> Option<Exchanges> {
        let of_network = self.recorder.exchanges.get()?;
        Some(Exchanges { requests: of_network.requests + self.recorder.launches.get(), ..of_network })
    }

    /// Changes the counts of a test in this run.
    fn count<T>(&self, test: &Test, change: impl FnOnce(&mut TestUse) -> T) -> T {
        change(self.recorder.coverage.borrow_mut().tests.get_mut(&test.command.name).expect("each test has counts"))
    }

    /// Runs the commands that precede the load.
    pub(crate) async fn begin(&self) -> Result<(), Error> {
        for test in self.chosen(|when| when == When::First) {
            self.recorder.await_start(format!("the test {}", test.name()));
            let attempt = self.attempt(test, self.seed_for(test, 0), 0, Stakes::Low).await;
            self.await_first_success(test, attempt).await?;
        }

        Ok(())
    }

    /// True if the load has nothing more to show.
    pub(crate) fn is_done(&self) -> bool {
        let mut drivers = self.chosen(|when| matches!(when, When::Serial | When::Parallel | When::Once)).peekable();
        let has_only_singles = self.is_whole_load && drivers.peek().is_some();
        self.has_failed.get()
            || has_only_singles && drivers.all(|test| test.command.when == When::Once && test.has_ended.get())
    }

    /// Runs a start of the plan.
    pub(crate) async fn run(&self, client: u32, start: &Start) -> Outcome<Value> {
        let test = self.tests.iter().find(|test| test.command.name == start.test).expect("the plan was checked");
        let began_ms = self.recorder.now() / MILLISECOND;
        let attempt = self.attempt_planned(test, start.seed, client as usize % self.hosts.len()).await;

        test.has_ended.set(true);
        self.has_met_fault.update(|before| before.max(Some(attempt.has_met_fault)));
        if attempt.has_reached {
            self.unreached.take();
        } else if let Some(explanation) = &mut *self.unreached.borrow_mut() {
            let advice = self.advice_on_addresses;
            *explanation = attempt.explained(format!("no test of the load sent anything to a node: {advice}"));
        }
        if attempt.end == End::Passed {
            self.show_service(began_ms);
            return Outcome::Ok(Value::Int(start.seed.into()));
        }

        let is_once = test.command.when == When::Once;
        match attempt.end {
            End::Interrupted => {}
            _ if self.is_calm() => self.report(test, &attempt, " before any fault"),
            _ if test.command.may_fail => {
                let message = attempt.message.headline().map(|line| format!(": {line}")).unwrap_or_default();
                self.recorder.count_message(
                    |excuses| &mut excuses.failed_starts,
                    &format!("{} {}{message}", test.name(), attempt.end),
                );
            }
            // A test without timeouts waits for ever on a connection that a fault has broken.
            End::TimedOut(_) => {
                let remedy = if is_once { "" } else { ", or set `may_fail = true`" };
                let sentence = format!("the test {} {} under faults", test.name(), attempt.end);
                self.doubt(format!("{sentence}. Give it timeouts of its own, or raise its `timeout_ms`{remedy}"));
            }
            _ => {
                let time = if attempt.has_met_fault { "during" } else { "after" };
                let reason = if is_once { "runs only once, so it must retry" } else { "has no `may_fail = true`" };
                self.report(test, &attempt, &format!(" {time} a fault, and {reason}"));
            }
        }
        Outcome::Info(attempt.end.to_string())
    }

    /// Tells the nemesis that a start has succeeded.
    fn show_service(&self, began_ms: u64) {
        let have_all_succeeded = self.chosen(When::is_repeated).all(Test::has_succeeded);
        let holds_first_fault = self.is_calm() && !self.recorder.time.lets_faults_begin(have_all_succeeded);

        let mut nemesis = self.recorder.nemesis.borrow_mut();
        nemesis.observe_command();
        if self.is_whole_load && !holds_first_fault {
            nemesis.observe_write(began_ms);
        }
    }

    /// Fails the run, unless the simulation or a short timeout may be to blame.
    fn report(&self, test: &Test, attempt: &Attempt, circumstance: &str) {
        // An error has ended the run, and is no failure of the system.
        if self.recorder.error.get().is_some() {
            return;
        }

        let sentence = format!("the test {} {}{circumstance}", test.name(), attempt.end);
        if let Some(suspicion) = self.suspicion(test, attempt) {
            return self.recorder.give_up(format!("{sentence}. {suspicion}"));
        }

        let hangs = matches!(attempt.end, End::TimedOut(_));
        if hangs && (attempt.is_slow || !test.has_succeeded()) {
            let advice = if attempt.is_slow { "It did not stand still, so" } else { "If it is only slow," };
            let doubt = attempt.explained(format!("{sentence}. {advice} raise its `timeout_ms`"));
            // Each further start would take as long.
            let is_hopeless = self.is_calm() && !self.recorder.has_failed();
            return if is_hopeless { self.recorder.give_up(doubt) } else { self.doubt(doubt) };
        }

        if attempt.is_mistaken() && !test.has_succeeded() {
            return self.recorder.abort(attempt.explained(format!(
                "the test {} {}, and never succeeded",
                test.name(),
                attempt.end
            )));
        }

        // A broken assertion or an exit may be the reason why a test has never succeeded.
        let is_symptom = self.recorder.has_failed() && self.is_calm() && !test.has_succeeded();
        if self.has_failed.replace(true) || is_symptom {
            return;
        }

        if self.may_be_mistaken(test, attempt) {
            self.recorder.note_suspect(Some(Suspect::Test(test.command.name.clone())));
        }
        self.recorder.may_blame_load.set(test.command.when == When::Finally);

        let title = format!("The output of {} with seed {}", test.name(), attempt.seed);
        self.recorder.add_listing(attempt.output.listing(title, is_telling));

        let sentence = if attempt.has_reached { sentence } else { format!("{sentence}. It sent nothing to a node") };
        let name = interned(&format!("{}{}", if hangs { HANGING } else { FAILED }, test.name()));
        let reason = format!("{}: {}", attempt.end, attempt.message.text());
        self.recorder.fail(name, Some(TESTS_PASS.into()), sentence, reason);
    }

    /// A sentence on the refusal of the simulation that may explain the end of an attempt.
    fn suspicion(&self, test: &Test, attempt: &Attempt) -> Option<String> {
        let symptom = if matches!(attempt.end, End::TimedOut(_)) { Symptom::Hang } else { Symptom::Exit };
        let gap = self.host_of(test, attempt.host).suspect_gap(symptom)?;
        Some(format!("The simulation had refused {gap}{}", self.testbed.advise_real_time("If it needs that, use")))
    }

    fn doubt(&self, reason: String) {
        self.doubt.borrow_mut().get_or_insert(reason);
    }
}

impl Test {
    /// The position in `programs` that a seed chooses.
    fn node_of(&self, seed: u32) -> usize {
        seed as usize % self.programs.len()
    }

    fn has_succeeded(&self) -> bool {
        !self.succeeded_at.borrow().is_empty()
    }

    fn is_of_template(&self) -> bool {
        self.command.template.is_some()
    }

    fn name(&self) -> String {
        visible(&self.command.name)
    }
}

/// True if a line of a test's output probably says what went wrong. Later words are often those of quoted code.
fn is_telling(line: &str) -> bool {
    const PARTS: [&str; 7] = ["fail", "error", "assert", "panic", "expect", "actual", "want"];

    let first = line.split_whitespace().find(|word| word.contains(char::is_alphabetic)).unwrap_or_default();
    line.starts_with("E ") || line.contains("not ok") || PARTS.iter().any(|part| first.to_lowercase().contains(part))
}
