//! The life of a real node: its setup, its processes and their output, and the probes for readiness and leadership.

mod commands;
mod crashes;
mod exits;
mod restarts;
mod service;
mod steps;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use shakedown_simulator::run::clients::Phase;
use shakedown_simulator::stand_ins::migrations::Script;
use tokio::task::{JoinHandle, JoinSet, spawn_local};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::archive;
use super::evidence::Log;
use super::host::{Ended, Failed, Host, LAST_LINES, Running, read_until_end};
use super::keeper::protocol::{Order, Program};
use super::recipe::{Probe, Recipe};
use super::testbed::Testbed;
use crate::driver::{Recorder, followed_by, until};
use crate::error::Error;
use crate::output::{Tail, gist, shortened};
use commands::Stopper;
use exits::{Exit, Symptoms};
use restarts::Restarts;
pub(crate) use service::Container;
pub(crate) use steps::Step;
use steps::Steps;

/// The number of lines of a node's output that the trace keeps.
const MAX_LINES: usize = 20_000;
const PROBE_LIMIT: Duration = Duration::from_secs(10);
/// The least time between two runs of a node's `leader` command. It is also the limit of `probe_interval`.
const LEADER_INTERVAL: Duration = Duration::from_millis(300);

pub(crate) struct Node {
    pub position: usize,
    pub host: Rc<dyn Host>,
    pub recipe: Recipe,
    recorder: Rc<Recorder>,
    testbed: Rc<dyn Testbed>,
    state: RefCell<State>,
    log: RefCell<Log>,
    /// The last lines of a service, with their secrets. Only its tests get them.
    pub raw_output: RefCell<VecDeque<String>>,
    steps: Steps,
    restarts: Restarts,
    /// The lines before its last exit under load.
    last_words: RefCell<Tail>,
    /// The command that has replaced the server's.
    upgrade: RefCell<Option<Program>>,
    set_up_at: Cell<SystemTime>,
    /// True if a fault has changed its files, so that it may refuse to run.
    is_damaged: Cell<bool>,
    /// True after a power loss or an allowed exit. It is then a failure if the node does not get ready.
    pub must_come_back: Cell<bool>,
    stopped_by: Cell<Option<Stopper>>,
    /// True once the run is over.
    is_dismissed: Cell<bool>,
    /// True once a service was seen to listen.
    has_listened: Cell<bool>,
    /// True for a service that has done its work and exited. It does not start again.
    has_completed: Cell<bool>,
}

#[derive(Default)]
struct State {
    /// The task that runs the setup and the servers.
    incarnation: Option<JoinHandle<()>>,
    started_at: Option<Instant>,
    is_set_up: bool,
    is_running: bool,
    /// True from a start during the faults until the node is ready.
    is_recovering: bool,
    is_paused: bool,
    is_terminating: bool,
    is_losing_power: bool,
    has_failed_syncs: bool,
    has_logged_ready: bool,
    is_leader: bool,
    lines: usize,
    tail: Tail,
    symptoms: Symptoms,
}

impl Node {
    pub(crate) fn new(
        position: usize,
        host: Rc<dyn Host>,
        recipe: Recipe,
        recorder: Rc<Recorder>,
        testbed: Rc<dyn Testbed>,
        log: Log,
    ) -> Rc<Node> {
        Rc::new(Node {
            position,
            host,
            recipe,
            recorder,
            testbed,
            state: RefCell::default(),
            log: RefCell::new(log),
            raw_output: RefCell::default(),
            steps: Steps::default(),
            restarts: Restarts::default(),
            last_words: RefCell::default(),
            upgrade: RefCell::default(),
            set_up_at: Cell::new(SystemTime::now()),
            is_damaged: Cell::new(false),
            must_come_back: Cell::new(false),
            stopped_by: Cell::new(None),
            is_dismissed: Cell::new(false),
            has_listened: Cell::new(false),
            has_completed: Cell::new(false),
        })
    }

    /// True if it has exited over its damaged files, as a careful server does.
    pub(crate) fn has_refused(&self) -> bool {
        self.is_damaged.get() && self.steps.are_done() && self.state.borrow().incarnation.is_none()
    }

    pub(crate) fn is_ready(&self) -> bool {
        let State { is_running, is_recovering, is_terminating, .. } = *self.state.borrow();
        self.steps.are_done() && is_running && !is_recovering && !is_terminating
            || self.has_refused()
            || self.has_completed.get()
    }

    pub(crate) fn name(&self) -> &str {
        &self.recorder.nodes[self.position]
    }

    /// Its name among nodes that are alike.
    pub(crate) fn role(&self) -> &str {
        if self.recipe.role.is_empty() { "a node" } else { &self.recipe.role }
    }

    pub(crate) fn start(self: &Rc<Node>) {
        if self.incarnation().is_some() {
            return;
        }
        if self.has_completed.get() && self.recorder.began.get().is_some() {
            let mut nemesis = self.recorder.nemesis.borrow_mut();
            nemesis.observe_ready(self.position);
            return self.recorder.downtimes.borrow_mut().end(self.position, self.recorder.now());
        }

        self.has_completed.set(self.recipe.is_suite);
        if self.recipe.is_suite {
            return;
        }

        self.stopped_by.set(None);
        self.mark("the node starts");
        let node = Rc::clone(self);
        let incarnation = spawn_local(async move {
            let exit = tokio::select! {
                biased;
                exit = node.live() => exit,
                never = node.watch_restart() => match never {},
            };
            node.exited(&exit.unwrap_or_else(|error| node.exit_of_setup(error.to_string())));
        });

        let mut state = self.state.borrow_mut();
        state.incarnation = Some(incarnation);
        state.started_at = Some(Instant::now());
        state.is_recovering = self.recorder.clients.phase.get() == Phase::Faults;
    }

    /// Reports when a node is ready that has started during the faults.
    async fn watch_restart(&self) -> Infallible {
        let recorder = &self.recorder;
        if recorder.began.get().is_some() && recorder.clients.phase.get() == Phase::Faults {
            recorder.nemesis.borrow_mut().observe_start(self.position, true);
            let began = Instant::now();
            while recorder.clients.phase.get() == Phase::Faults && self.probe(&self.recipe.ready).await.is_err() {
                sleep(probe_interval(began)).await;
            }

            self.state.borrow_mut().is_recovering = false;
            recorder.nemesis.borrow_mut().observe_ready(self.position);
            recorder.downtimes.borrow_mut().end(self.position, recorder.now());
        }
        std::future::pending().await
    }

    /// With `wipes`, the next start finds an empty directory.
    pub(crate) fn kill(&self, wipes: bool) {
        self.host.tell(&Order::Kill);
        self.mark("the node is down");
        self.recorder.nemesis.borrow_mut().observe_start(self.position, false);
        self.is_damaged.update(|is_damaged| is_damaged && !wipes);

        let mut state = self.state.borrow_mut();
        state.incarnation.take().inspect(|task| task.abort());
        let State { is_set_up, is_paused, lines, .. } = *state;
        *state = State { is_set_up: is_set_up && !wipes, is_paused, lines, ..State::default() };
    }

    /// A server may take long to shut down after EIO, so it may exit at any time until its next start.
    pub(crate) fn note_failed_syncs(&self) {
        let mut state = self.state.borrow_mut();
        state.has_failed_syncs = state.is_running;
    }

    pub(crate) fn terminate(&self) {
        let harmless = self.statuses_after_sigterm();
        self.host.tell(&match self.stop_signal() {
            Some(signal) => Order::SignalFirst { signal, harmless },
            None => Order::Terminate(harmless),
        });

        let mut state = self.state.borrow_mut();
        state.is_terminating = state.incarnation.is_some();
    }

    /// Ends the servers with SIGTERM after the run, when their exits are no longer judged.
    pub(crate) async fn shut_down(&self) {
        self.pause(false);
        self.terminate();

        let incarnation = self.state.borrow_mut().incarnation.take();
        self.is_dismissed.set(true);
        if let Some(incarnation) = incarnation {
            _ = incarnation.await;
        }
    }

    pub(crate) fn pause(&self, is_paused: bool) {
        self.state.borrow_mut().is_paused = is_paused;
        self.host.tell(if is_paused { &Order::Pause } else { &Order::Resume });
    }

    /// Runs the setup if necessary, and then the servers. An error is that of the setup.
    async fn live(self: &Rc<Node>) -> Result<Exit, Error> {
        if !self.state.borrow().is_set_up {
            self.host.ask(&Order::Wipe).await?;
            self.set_up().await?;
            for (name, content) in self.recipe.files.clone() {
                self.host.ask(&Order::Write(name, content)).await?;
            }
            self.host.ask(&Order::Settle).await?;
            self.set_up_at.set(SystemTime::now());
        } else if !self.is_damaged.get() {
            self.run_all(&self.recipe.repair, "repair").await?;
        }

        let mut servers = JoinSet::new();
        for mut program in self.servers() {
            let node = Rc::clone(self);
            servers.spawn_local(async move {
                let _reports = node.testbed.open_reports(&mut program, node.name());
                let ended = node.run(&program, true, |line| node.log(line)).await;
                node.exit_of_server(&program, ended)
            });
        }
        self.state.replace_with(|state| State {
            is_set_up: true,
            is_running: true,
            has_logged_ready: false,
            ..std::mem::take(state)
        });

        // After SIGTERM, each server must end cleanly.
        let Some(Ok(mut exit)) = servers.join_next().await else {
            return Err(Error::Program("it has no server".to_owned()));
        };
        while self.state.borrow().is_terminating && exit.is_clean() {
            match servers.join_next().await {
                Some(Ok(next)) if !next.is_clean() => exit = next,
                Some(_) => {}
                None => break,
            }
        }
        Ok(exit)
    }

    async fn set_up(&self) -> Result<(), Error> {
        // A wiped node must not get the identity of its predecessor.
        if let (Some(files), None) = (&self.recipe.files_of_setup, self.recorder.began.get()) {
            let unpacked = archive::unpack(&self.host, &self.recipe.setup[0].directory, files).await;
            return unpacked
                .map_err(|error| Error::Program(format!("`tar` could not copy the result of its setup ({error})")));
        }

        self.run_all(&self.recipe.setup, "setup").await
    }

    /// Runs the commands of a key.
    async fn run_all(&self, programs: &[Program], key: &str) -> Result<(), Error> {
        for program in programs {
            let ended = self.run(program, false, |line| self.log(line)).await;
            ended.map_err(|how| Error::Program(format!("its {key} `{}` failed ({how})", program.name())))?;
        }
        Ok(())
    }

    fn servers(&self) -> Vec<Program> {
        let mut servers = self.recipe.servers.clone();
        let other = match self.recorder.began.get() {
            None => self.recipe.first_start.clone(),
            Some(_) => self.upgrade.borrow().clone(),
        };
        if let Some(other) = other {
            servers[0].words = other.words;
        }
        servers
    }

    /// Runs a program that ends by itself. An error has its last lines.
    async fn run_until(&self, program: &Program, deadline: Instant) -> Result<(), Error> {
        let tail = RefCell::<Tail>::default();
        let take = |line: &str| {
            self.log.borrow_mut().push(line);
            tail.borrow_mut().push(line);
        };

        let ended = timeout_at(deadline, self.run(program, false, take)).await;
        let ended = ended.unwrap_or(Err(Failed::Other("it still runs after `ready_ms`".to_owned())));
        ended.map_err(|how| {
            let problem = format!("failed{} ({how}){}", self.as_user(), tail.borrow());
            Error::Program(followed_by(problem, self.host.gaps()))
        })
    }

    /// Runs a program to its end, and passes on each line of its output. Some servers end when their input does, so
    /// only others get an empty one.
    async fn run(&self, program: &Program, is_server: bool, take: impl Fn(&str)) -> Ended {
        let started = Rc::clone(&self.host)
            .run(program)
            .map_err(|error| format!("`{}` can't be started: {error}", program.name()));
        let Running { input, output, errors, ended, crashes } =
            started.inspect_err(|error| self.recorder.abort(error.clone())).map_err(Failed::Other)?;
        let take = |line: &str| {
            if is_server && self.recipe.service.is_some() {
                self.keep_for_logs(line);
            }
            take(&self.recorder.readable(line));
        };
        let _input = is_server.then_some(input);
        if self.state.borrow().is_paused {
            self.host.tell(&Order::Pause);
        }

        // After SIGTERM, the server may still run behind a wrapper script. A failure must be reported before the grace
        // period ends.
        let patience = |result: &Ended| {
            let waits = self.state.borrow().is_terminating && (!is_server || self.is_clean(result));
            if waits { Duration::MAX } else { LAST_LINES }
        };
        tokio::select! {
            biased;
            ended = read_until_end([output, errors], ended, take, patience) => ended,
            never = self.watch_children(crashes), if is_server => match never {},
        }
    }

    /// Names the user in errors, because `nobody` may lack access to the files of root.
    fn as_user(&self) -> &'static str {
        if self.recipe.runs_as_nobody { " as the user `nobody`" } else { "" }
    }

    /// Adds a line of Shakedown to the node's log.
    fn mark(&self, text: &str) {
        self.log.borrow_mut().push(&format!("[shakedown {:.3} s] {text}", self.recorder.now() as f64 / 1e9));
    }

    fn log(&self, line: &str) {
        self.log.borrow_mut().push(line);
        if exits::reports_dead_thread(line) {
            self.recorder
                .count_message(|excuses| &mut excuses.dead_threads, &format!("{}: {}", self.role(), gist([line])));
        }

        let mut state = self.state.borrow_mut();
        state.has_logged_ready |= matches!(&self.recipe.ready, Probe::Log(text) if line.contains(text));
        state.tail.push(line);
        state.symptoms.push(line, Instant::now());
        state.lines += 1;
        match state.lines {
            ..MAX_LINES => self.recorder.emit_text(self.position, "log", "message", state.tail.last()),
            MAX_LINES => self.recorder.emit_text(self.position, "log", "message", "(further lines are left out)"),
            _ => {}
        }
    }

    async fn probe(&self, probe: &Probe) -> Result<(), Error> {
        if self.has_completed.get() || self.has_ended_round() {
            return Ok(());
        }
        if !self.state.borrow().is_running {
            return Err(Error::Program("its server has not started".to_owned()));
        }

        match probe {
            Probe::Port(port) => {
                let connected = self.host.ask(&Order::Connect(*port)).await;
                connected.map_err(|error| Error::Program(format!("its port {port}: {error}")))
            }
            Probe::AnyPort => Ok(self.host.ask(&Order::FindPort).await?),
            Probe::Log(_) if self.state.borrow().has_logged_ready => Ok(()),
            Probe::Log(text) => Err(Error::Program(format!("it has not logged {text:?}"))),
            Probe::Command(program, text) => self.probe_by_command(program, text).await,
            Probe::Service { listening, healthcheck } => {
                self.probe_ports(listening).await?;
                let Some(program) = healthcheck else { return Ok(()) };
                self.check_health(program).await
            }
            Probe::Completion => Err(Error::Program("another service waits for it to complete".to_owned())),
        }
    }

    /// The command must succeed, and print `text`.
    async fn probe_by_command(&self, program: &Program, text: &str) -> Result<(), Error> {
        let has_printed = Cell::new(text.is_empty());
        let last = Cell::new(String::new());
        let take = |line: &str| {
            has_printed.update(|before| before || line.contains(text));
            last.set(format!(": {}", shortened(line)));
        };

        let how = match timeout(PROBE_LIMIT, self.run(program, false, take)).await {
            Ok(Ok(())) if has_printed.get() => return Ok(()),
            Ok(Ok(())) => format!("it does not print {text:?}"),
            Ok(Err(failed)) => failed.to_string(),
            Err(_) => "it hangs".to_owned(),
        };
        Err(Error::Program(format!("`{}` fails ({how}){}", program.name(), last.take())))
    }

    /// Probes until the node is ready.
    pub(crate) async fn ready(&self, deadline: Instant) -> Result<(), Error> {
        // Each step has a limit of its own.
        until(|| self.steps.are_done()).await;

        let began = Instant::now();
        while !self.has_refused() {
            let Err(reason) = self.probe(&self.recipe.ready).await else { return Ok(()) };
            if Instant::now() > deadline {
                let problem = format!(
                    "{} is not ready within `ready_ms`: {}{reason}{}",
                    self.name(),
                    self.remark_on_exits(),
                    self.state.borrow().tail
                );
                return Err(Error::Program(self.with_remarks(problem, &self.state.borrow().tail)));
            }
            sleep(probe_interval(began)).await;
        }
        Ok(())
    }

    /// Prepares all nodes of this one's role.
    pub(crate) async fn prepare(&self, migrations: &[Script], deadline: Instant) -> Result<(), Error> {
        if let Some(migrate) = &self.recipe.migrate {
            for Script { source, sql } in migrations {
                self.host.ask(&Order::Write("migration.sql".to_owned(), sql.clone())).await?;
                self.run_until(migrate, deadline)
                    .await
                    .map_err(|failed| Error::Program(format!("{source} {failed}")))?;
            }
        }

        for program in &self.recipe.prepare {
            let ended = self.run_until(program, deadline).await;
            ended.map_err(|failed| Error::Program(format!("`{}` of `prepare` {failed}", program.name())))?;
        }
        Ok(())
    }

    /// The output of the command `version`.
    pub(crate) async fn version(&self) -> String {
        let Some(program) = &self.recipe.version else {
            return match &self.recipe.service {
                Some(service) => format!("the image {}, {}\n", service.image.name, service.image.digest),
                None => "the system file has no `version`\n".to_owned(),
            };
        };
        let text = RefCell::new(String::new());
        _ = timeout(PROBE_LIMIT, self.run(program, false, |line| *text.borrow_mut() += &(shortened(line) + "\n")))
            .await;
        text.take()
    }

    /// Reports each change of the node's role, as the node itself sees it.
    pub(crate) async fn watch_role(self: Rc<Node>) {
        let Some(probe) = &self.recipe.leader else { return };
        loop {
            let is_leader = self.probe(probe).await.is_ok() && self.state.borrow().is_running;
            if std::mem::replace(&mut self.state.borrow_mut().is_leader, is_leader) != is_leader {
                self.recorder.emit_text(self.position, "role", "role", if is_leader { "leader" } else { "follower" });
            }
            self.await_next_probe().await;
        }
    }

    /// A fault or a new role during the wait may shorten it.
    async fn await_next_probe(&self) {
        let recorder = &self.recorder;
        let planned = recorder.leader_interval.unwrap_or_default();

        let mut waited = Duration::ZERO;
        while waited.is_zero() || waited < recorder.time.pause_between_probes(planned, recorder.time_since_change()) {
            sleep(LEADER_INTERVAL).await;
            waited += LEADER_INTERVAL;
        }
    }
}

/// Probes become rarer as time passes.
fn probe_interval(began: Instant) -> Duration {
    (began.elapsed() / 10).clamp(Duration::from_millis(10), LEADER_INTERVAL)
}
