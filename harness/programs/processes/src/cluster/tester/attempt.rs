//! One start of a test, up to its end.

use std::cell::{Cell, RefCell};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::time::Duration;
use std::{fmt, fs};

use shakedown_results::record::traffic::{TEST_ENDED, TEST_STARTED};
use shakedown_simulator::faults::CLIENTS;
use shakedown_simulator::run::clients::Phase;
use shakedown_simulator::simulation::host::host_context::{FieldValue, current_operation};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::message::Message;
use super::{Test, Tester, skips};
use crate::cluster::host::{Failed, LAST_LINES, Refusal, Running, read_until_end};
use crate::cluster::keeper::protocol::Program;
use crate::cluster::node::{Container, Node};
use crate::definition::test_commands::When;
use crate::driver::{followed_by, until};
use crate::output::Tail;

/// An interpreter computes for about as long as this number of steps takes, before it runs the first test.
const STEPS_OF_START: u64 = 4_000;
/// A start is quick if its time limit is this many times as long.
const QUICK: u32 = 10;

pub(crate) struct Attempt {
    pub seed: u32,
    /// Its position among the hosts of the clients.
    pub host: usize,
    pub end: End,
    pub output: Tail,
    pub message: Message,
    pub has_met_fault: bool,
    /// False if no node has got anything from it.
    pub has_reached: bool,
    /// True if it has exceeded its time, but did not hang.
    pub is_slow: bool,
    pub refusal: Option<Refusal>,
    /// The number of cases that it has skipped.
    pub skips: u64,
}

impl Attempt {
    /// True if it has failed in a way that no system can cause: a shell lacks its program, or its address is wrong.
    pub(crate) fn is_mistaken(&self) -> bool {
        let is_misaddressed = !self.has_reached && self.refusal.as_ref().is_some_and(|refusal| refusal.is_misaddressed);
        matches!(self.end, End::Failed(Failed::Status(126 | 127)))
            || matches!(self.end, End::Failed(_)) && is_misaddressed
    }

    /// Adds the refused address and the last lines to a message.
    pub(crate) fn explained(&self, message: String) -> String {
        followed_by(message, self.refusal.as_ref().map(|refusal| refusal.sentence.clone())) + &self.output.to_string()
    }
}

/// The consequence of exceeding the time limit.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Stakes {
    /// Another attempt may follow.
    Low,
    /// It would fail the run.
    High,
}

#[derive(PartialEq)]
pub(crate) enum End {
    Passed,
    Failed(Failed),
    TimedOut(Duration),
    /// The container in which it ran has stopped.
    Interrupted,
}

/// Continues a sentence about the test.
impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Passed => f.write_str("passed"),
            End::Failed(status) => write!(f, "failed ({status})"),
            End::TimedOut(limit) => write!(f, "did not end within {limit:?}"),
            End::Interrupted => f.write_str("ended with its container"),
        }
    }
}

/// The user's own options come later, and so have the last word.
fn ask_for_plain_tracebacks(program: &mut Program) {
    const OPTIONS: &str = "PYTEST_ADDOPTS";

    let own = program.env.get(OPTIONS).cloned().or_else(|| std::env::var(OPTIONS).ok()).unwrap_or_default();
    program.env.insert(OPTIONS.to_owned(), format!("--tb=native {own}"));
}

impl Tester {
    /// Starts a test when it has its turn.
    pub(super) async fn attempt(&self, test: &Test, seed: u32, host: usize, stakes: Stakes) -> Attempt {
        let _alone = if test.command.when == When::Serial { Some(self.turn.write().await) } else { None };
        let _shared = if test.command.when == When::Parallel { Some(self.turn.read().await) } else { None };

        let attempt = self.attempt_now(test, seed, host, stakes);
        if test.command.when == When::Parallel {
            self.with_company(test, seed, host, attempt).await
        } else {
            attempt.await
        }
    }

    pub(super) async fn attempt_now(&self, test: &Test, seed: u32, host: usize, stakes: Stakes) -> Attempt {
        let program = &test.programs[test.node_of(seed)];
        let kills = &self.recorder.kills[program.home.expect("a test has a node")];
        let earlier_kills = kills.get();
        let began = Instant::now();
        let really_began = std::time::Instant::now();

        let was_alone = self.running.replace(self.running.get() + 1) == 0;
        self.starts.update(|starts| starts + 1);
        let number = self.starts.get();
        let attempt = self.observe(test, seed, host, stakes).await;
        self.running.update(|running| running - 1);
        // A test that fails may not get to starting what it has stopped.
        if self.running.get() == 0 {
            self.nodes.iter().for_each(Node::start_for_test);
        }

        self.count(test, |used| {
            used.starts += 1;
            used.failures += u64::from(attempt.end != End::Passed);
            used.kills += u64::from(kills.get() > earlier_kills);
        });
        if attempt.end == End::Passed {
            if self.is_whole_load && test.command.when.is_repeated() && !test.has_succeeded() {
                self.recorder.time.announce_cost(&self.recorder.notes.borrow(), &test.name(), really_began.elapsed());
            }

            test.succeeded_at.borrow_mut().insert(test.node_of(seed));
            test.quickest.update(|quickest| Some(quickest.unwrap_or(Duration::MAX).min(began.elapsed())));
            if was_alone && self.starts.get() == number && !attempt.has_met_fault {
                test.slowest_alone.update(|slowest| slowest.max(Some(began.elapsed())));
            }
            if self.is_calm() {
                test.usual_skips.update(|usual| usual.max(Some(attempt.skips)));
                test.slowest_in_calm.update(|slowest| slowest.max(Some(began.elapsed())));
            }
        }
        attempt
    }

    /// Runs the start that was counted last.
    async fn observe(&self, test: &Test, seed: u32, host: usize, stakes: Stakes) -> Attempt {
        let number = self.starts.get();
        let mut program = test.programs[test.node_of(seed)].clone();
        program.env.insert("SHAKEDOWN_SEED".to_owned(), seed.to_string());
        if self.wants_plain_tracebacks && self.is_excused(test) {
            ask_for_plain_tracebacks(&mut program);
        }

        let _reports = self.testbed.open_reports(&mut program, CLIENTS);
        self.testbed.lead_localhost(&*self.hosts[host], program.home.expect("a test has a node"));
        self.recorder.charge(STEPS_OF_START);

        let began = Instant::now();
        let requests = self.exchanges().map(|all| all.requests);
        self.announce(test, number, TEST_STARTED, ("seed", seed.to_string()));

        let output = RefCell::<Tail>::default();
        let message = RefCell::<Message>::default();
        let skips = Cell::new(0_u64);
        let take = |line: &str| {
            let line = &self.recorder.readable(line);
            self.log.borrow_mut().push(&format!("{number}| {line}"));
            output.borrow_mut().push(line);
            message.borrow_mut().push(line);
            skips.update(|skips| skips.saturating_add(skips::count_in(line)));
        };
        let (end, is_slow) = self.await_end(test, stakes, pin!(self.run_to_end(test, &program, host, take))).await;
        self.announce(test, number, TEST_ENDED, ("result", end.to_string()));

        Attempt {
            seed,
            host,
            end,
            output: output.take(),
            message: message.take(),
            has_met_fault: self.recorder.time_since_fault().is_some_and(|time| time < began.elapsed()),
            has_reached: requests.is_none()
                || test.command.is_exec
                || self.exchanges().map(|all| all.requests) > requests,
            is_slow,
            refusal: self.host_of(test, host).take_refusal(),
            skips: skips.get(),
        }
    }

    /// True if nobody will read why a start that begins now has failed.
    fn is_excused(&self, test: &Test) -> bool {
        test.command.may_fail && !self.is_calm() && self.recorder.clients.phase.get() == Phase::Faults
    }

    /// Also returns true if the test was only slow. Before a test is said to hang, it gets twice its time again.
    async fn await_end(
        &self,
        test: &Test,
        stakes: Stakes,
        mut running: Pin<&mut impl Future<Output = End>>,
    ) -> (End, bool) {
        let limit = Duration::from_millis(test.command.timeout_ms);
        tokio::select! {
            biased;
            end = &mut running => return (end, false),
            () = self.outwait(limit) => {}
        }

        let may_hang = test.has_succeeded() && (stakes == Stakes::High || self.is_calm());
        let mut has_answers = false;
        for _ in 0..if may_hang { 2 } else { 0 } {
            let answers = self.exchanges().map(|all| all.answers);
            match timeout(limit, &mut running).await {
                Ok(End::Passed) => return (End::TimedOut(limit), true),
                Ok(end) => return (end, false),
                Err(_) => has_answers = self.exchanges().map(|all| all.answers) > answers,
            }
        }

        // A test that was quick before the faults now polls for something that they have destroyed.
        let polls = !self.is_calm() && test.slowest_in_calm.get().is_some_and(|slowest| QUICK * slowest < limit);
        self.has_killed.set(true);
        (End::TimedOut(limit), has_answers && !polls)
    }

    pub(super) async fn run_to_end(&self, test: &Test, program: &Program, host: usize, take: impl Fn(&str)) -> End {
        let container = || test.container.as_ref().map(|node| node.container());
        until(|| container() != Some(Container::Down)).await;
        let at_start = container();

        let ended = match Rc::clone(self.host_of(test, host)).run(program) {
            Ok(Running { input, output, errors, ended, .. }) => {
                drop(input);
                read_until_end([output, errors], ended, take, |_| LAST_LINES).await
            }
            Err(error) => Err(Failed::Other(error.to_string())),
        };

        match ended {
            Ok(()) => End::Passed,
            Err(_) if container() != at_start => {
                self.has_killed.set(true);
                End::Interrupted
            }
            Err(Failed::Other(reason)) => {
                self.recorder.abort(format!(
                    "the test `{}` can't run: {reason}{}",
                    program.name(),
                    flaw_of_script(program)
                ));
                End::Failed(Failed::Other(reason))
            }
            Err(how) => End::Failed(how),
        }
    }

    /// Ends once a command has had this time, and no fault can explain that it still runs.
    async fn outwait(&self, limit: Duration) {
        let began = Instant::now();
        sleep(limit).await;
        if !self.held.get().is_zero() {
            sleep_until(began + limit + self.held.get()).await;
        }
        while self.recorder.time_since_fault().is_some() && self.recorder.may_explain_silence(began.elapsed()) {
            sleep(limit / 10).await;
        }
    }

    fn announce(&self, test: &Test, number: u32, event: &'static str, (field, text): (&'static str, String)) {
        let recorder = &self.recorder;
        let seconds = recorder.now() as f64 / 1e9;
        self.log.borrow_mut().push(&format!("[shakedown {seconds:.3} s] {number}| {}, {field}: {text}", test.name()));

        let mut fields = vec![("test", FieldValue::Text(test.name())), (field, FieldValue::Text(text))];
        fields.extend(current_operation().map(|index| ("operation", FieldValue::Number(index))));
        recorder.emit(recorder.nodes.len(), event, fields);
    }
}

/// Continues an error. The kernel's own words for these mistakes point elsewhere.
fn flaw_of_script(program: &Program) -> &'static str {
    if program.is_in_image {
        return "";
    }

    let text = fs::read_to_string(program.directory.join(&program.words[0])).unwrap_or_default();
    match text.split('\n').next() {
        Some(line) if line.ends_with('\r') => ". Its lines end in CR LF: convert them",
        Some(line) if !line.is_empty() && !line.starts_with("#!") => ". It lacks a first line such as #!/bin/sh",
        _ => "",
    }
}
