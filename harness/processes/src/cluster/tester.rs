//! Runs the commands of `[tests]` on the hosts of the clients, and judges them.
//!
//! ```text
//!                      │ the first fault          │ the healing
//!   first ──► repeated │ repeated                 │ until it succeeds ──► once more ──► finally
//!             strict   │ `may_fail` excuses       │                       strict
//! ```

mod attempt;
mod ending;

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::Rc;

use shakedown_checkers::Value;
use shakedown_engine::plan::spec::RunSpec;
use shakedown_engine::run::runner::{Finding, MILLISECOND};
use shakedown_engine::simulation::chance::Seed;
use shakedown_results::visible;
use shakedown_workloads::{Outcome, interned};
use tokio::sync::RwLock;

use super::evidence::Log;
use super::host::{Host, Symptom};
use super::keeper::protocol::Program;
use super::recipe::Recipe;
use crate::definition::Definition;
use crate::definition::test_commands::{FAILED, HANGING, TESTS_PASS, TestCommand, When};
use crate::driver::{Recorder, followed_by};
use crate::protocol::starts::Start;
use crate::workloads::served::draw_start;
use attempt::{Attempt, End};
pub use ending::Aftermath;

pub struct Tester {
    recorder: Rc<Recorder>,
    seed: Seed,
    tests: Vec<Test>,
    /// Each host of the clients, with its directory.
    hosts: Vec<(Rc<dyn Host>, PathBuf)>,
    /// True if the system file has no client, so that only the tests send requests.
    is_whole_load: bool,
    has_faults: bool,
    /// A serial command has it alone, and parallel ones share it.
    turn: RwLock<()>,
    log: RefCell<Log>,
    starts: Cell<u32>,
    /// True once a planned test has run during a fault. `None` until the first planned test has ended.
    has_met_fault: Cell<Option<bool>>,
    has_failed: Cell<bool>,
    doubt: RefCell<Option<String>>,
}

struct Test {
    command: TestCommand,
    /// For each node that serves.
    programs: Vec<Program>,
    /// False for a command of a template that this seed does not use.
    is_chosen: bool,
    has_ended: Cell<bool>,
    has_succeeded: Cell<bool>,
}

impl Tester {
    pub fn new(
        definition: &Definition,
        spec: &RunSpec,
        recorder: &Rc<Recorder>,
        recipes: &[Recipe],
        hosts: Vec<(Rc<dyn Host>, PathBuf)>,
        log: Log,
    ) -> Tester {
        let chosen = definition.tests_of(spec);
        let tests = definition.tests.iter().enumerate().map(|(nth, command)| Test {
            command: command.clone(),
            programs: recipes.iter().filter_map(|recipe| recipe.tests.get(nth).cloned()).collect(),
            is_chosen: chosen.iter().any(|other| other.name == command.name),
            has_ended: Cell::new(false),
            has_succeeded: Cell::new(false),
        });

        Tester {
            recorder: Rc::clone(recorder),
            seed: Seed(spec.seed),
            tests: tests.collect(),
            hosts,
            is_whole_load: definition.has_only_tests(),
            has_faults: !spec.faults.is_empty(),
            turn: RwLock::new(()),
            log: RefCell::new(log),
            starts: Cell::new(0),
            has_met_fault: Cell::new(None),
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
        let attempt = self.starts.get();
        let seed = draw_start(name, &mut self.seed.stream(&format!("test/{name}/{node}/{attempt}"))).seed;
        seed - seed % test.programs.len() as u32 + node as u32
    }

    /// Runs the commands that precede the load.
    pub async fn begin(&self) -> Result<(), String> {
        for test in self.chosen(|when| when == When::First) {
            self.recorder.await_start(format!("the test {}", test.name()));
            let Attempt { end, output, .. } = self.attempt(test, self.seed_for(test, 0), 0).await;
            if end != End::Passed {
                return Err(followed_by(format!("the test {} {end}{output}", test.name()), self.hosts[0].0.gaps()));
            }
        }
        Ok(())
    }

    /// True if the load has nothing more to show.
    pub fn is_done(&self) -> bool {
        let mut drivers = self.chosen(|when| matches!(when, When::Serial | When::Parallel | When::Once)).peekable();
        let has_only_singles = self.is_whole_load && drivers.peek().is_some();
        self.has_failed.get()
            || has_only_singles && drivers.all(|test| test.command.when == When::Once && test.has_ended.get())
    }

    /// Runs a start of the plan.
    pub async fn run(&self, client: u32, start: &Start) -> Outcome<Value> {
        let test = self.tests.iter().find(|test| test.command.name == start.test).expect("the plan was checked");
        let began = self.recorder.now();
        let attempt = self.attempt(test, start.seed, client as usize % self.hosts.len()).await;
        self.has_met_fault.update(|before| before.max(Some(attempt.has_met_fault)));

        if attempt.end == End::Passed {
            if self.is_whole_load {
                self.recorder.nemesis.borrow_mut().observe_write(began / MILLISECOND);
            }
            return Outcome::Ok(Value::Int(start.seed.into()));
        }

        let is_calm = !self.recorder.nemesis.borrow().has_begun_fault();
        let is_once = test.command.when == When::Once;
        match attempt.end {
            _ if is_calm => self.report(test, &attempt, " before any fault"),
            _ if test.command.may_fail => {}
            // A test without timeouts waits for ever on a connection that a fault has broken.
            End::TimedOut(_) => {
                let remedy = if is_once { "" } else { ", or set `may_fail = true`" };
                let sentence = format!("the test {} {} under faults", test.name(), attempt.end);
                self.doubt(format!("{sentence}. Give it timeouts of its own{remedy}"));
            }
            _ => {
                let time = if attempt.has_met_fault { "during" } else { "after" };
                let reason = if is_once { "runs only once, so it must retry" } else { "has no `may_fail = true`" };
                self.report(test, &attempt, &format!(" {time} a fault, and {reason}"));
            }
        }
        Outcome::Info(attempt.end.to_string())
    }

    /// Fails the run, unless the simulation or a short timeout may be to blame.
    fn report(&self, test: &Test, attempt: &Attempt, circumstance: &str) {
        // A command that can't start is a mistake in the system file.
        if self.recorder.error.get().is_some() {
            return;
        }

        let sentence = format!("the test {} {}{circumstance}", test.name(), attempt.end);
        let hangs = matches!(attempt.end, End::TimedOut(_));
        let (host, _) = &self.hosts[attempt.host];

        if let Some(gap) = host.suspect_gap(if hangs { Symptom::Hang } else { Symptom::Exit }) {
            let advice = "If it needs that, use --simulate=false";
            return self.recorder.give_up(format!("{sentence}. The simulation had refused {gap}. {advice}"));
        }
        if hangs && !test.has_succeeded.get() {
            return self.doubt(format!("{sentence}. If it is only slow, raise its `timeout_ms`{}", attempt.output));
        }
        if self.has_failed.replace(true) {
            return;
        }

        self.recorder.may_blame_load.set(test.command.when == When::Finally);

        let title = format!("The output of {} with seed {}", test.name(), attempt.seed);
        self.recorder.add_listing(attempt.output.listing(title, is_telling));

        let name = interned(&format!("{}{}", if hangs { HANGING } else { FAILED }, test.name()));
        let at = self.recorder.now();
        self.recorder.findings.borrow_mut().push(Finding { name, claim: Some(TESTS_PASS.into()), sentence, at });
    }

    fn doubt(&self, reason: String) {
        self.doubt.borrow_mut().get_or_insert(reason);
    }
}

impl Test {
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
