//! The life of a real node: its setup, its processes and their output, and the probes for readiness and leadership.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use shakedown_engine::runner::Finding;
use tokio::task::{JoinHandle, JoinSet, spawn_local};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::host::{Host, Running};
use super::keeper::protocol::{Order, Program, Reply};
use super::output::{Tail, shortened};
use super::recipe::{Probe, Recipe};
use crate::driver::Recorder;

/// The number of lines of a node's output that the trace keeps.
const MOST_LINES: usize = 20_000;
const PROBE_LIMIT: Duration = Duration::from_secs(10);
const LEADER_INTERVAL: Duration = Duration::from_millis(300);
/// The time from the end of a graceful stop to the next start, in milliseconds.
const RESTART_MS: u64 = 100;

pub struct Node {
    pub position: usize,
    pub host: Rc<Host>,
    pub recipe: Recipe,
    recorder: Rc<Recorder>,
    state: RefCell<State>,
}

#[derive(Default)]
struct State {
    /// The task that runs the setup and the servers.
    incarnation: Option<JoinHandle<()>>,
    is_set_up: bool,
    is_running: bool,
    is_paused: bool,
    is_terminating: bool,
    has_logged_ready: bool,
    is_leader: bool,
    lines: usize,
    tail: Tail,
}

impl Node {
    pub fn new(position: usize, host: Rc<Host>, recipe: Recipe, recorder: Rc<Recorder>) -> Rc<Node> {
        Rc::new(Node { position, host, recipe, recorder, state: RefCell::default() })
    }

    fn name(&self) -> &str {
        &self.recorder.nodes[self.position]
    }

    pub fn start(self: &Rc<Node>) {
        let node = Rc::clone(self);
        let incarnation = spawn_local(async move {
            let (Ok(end) | Err(end)) = node.live().await;
            node.exited(&end);
        });
        self.state.borrow_mut().incarnation = Some(incarnation);
    }

    /// With `wipes`, the next start finds an empty directory.
    pub fn kill(&self, wipes: bool) {
        self.host.tell(&Order::Kill);
        let mut state = self.state.borrow_mut();
        state.incarnation.take().inspect(|task| task.abort());
        let State { is_set_up, is_paused, lines, .. } = *state;
        *state = State { is_set_up: is_set_up && !wipes, is_paused, lines, ..State::default() };
    }

    pub fn terminate(&self) {
        self.state.borrow_mut().is_terminating = true;
        self.host.tell(&Order::Terminate);
    }

    pub fn pause(&self, is_paused: bool) {
        self.state.borrow_mut().is_paused = is_paused;
        self.host.tell(if is_paused { &Order::Pause } else { &Order::Resume });
    }

    /// Runs the setup if necessary, and then the servers. Both results describe how the node ended.
    async fn live(self: &Rc<Node>) -> Result<String, String> {
        if !self.state.borrow().is_set_up {
            self.host.ask(&Order::Wipe).await?;
            for program in &self.recipe.setup {
                let ended = self.run(program, false, |line| self.log(line)).await;
                ended.map_err(|how| format!("its setup `{}` failed ({how})", program.name()))?;
            }
            for (name, content) in self.recipe.files.clone() {
                self.host.ask(&Order::Write(name, content)).await?;
            }
        }
        let mut servers = JoinSet::new();
        for program in self.recipe.servers.clone() {
            let node = Rc::clone(self);
            servers.spawn_local(async move {
                let ended = node.run(&program, true, |line| node.log(line)).await;
                let how = ended.err().unwrap_or_else(|| "exit status 0".to_owned());
                format!("`{}` ended ({how})", program.name())
            });
        }
        self.state.replace_with(|state| State {
            is_set_up: true,
            is_running: true,
            has_logged_ready: false,
            ..std::mem::take(state)
        });
        let first = servers.join_next().await.and_then(Result::ok).unwrap_or_default();
        while self.state.borrow().is_terminating && servers.join_next().await.is_some() {}
        Ok(first)
    }

    /// Runs a program to its end, and passes on each line of its output. Some servers end when their input does, so
    /// only others get an empty one.
    async fn run(&self, program: &Program, is_server: bool, take: impl Fn(&str)) -> Reply {
        let started = self.host.run(program).map_err(|error| format!("`{}` can't be started: {error}", program.name()));
        let Running { input, output, errors, mut ended } =
            started.inspect_err(|error| self.recorder.abort(error.clone()))?;
        let _input = is_server.then_some(input);
        if self.state.borrow().is_paused {
            self.host.tell(&Order::Pause);
        }
        let mut reading = Box::pin(async { tokio::join!(output.for_each(&take), errors.for_each(&take)) });
        let reply = tokio::select! {
            _ = &mut reading => return ended.await,
            reply = &mut ended => reply,
        };
        // A child of the program may keep the pipes open. After SIGTERM, that may be the server behind a wrapper script.
        let patience = if self.state.borrow().is_terminating { Duration::MAX } else { Duration::from_millis(100) };
        _ = timeout(patience, reading).await;
        reply
    }

    fn log(&self, line: &str) {
        let mut state = self.state.borrow_mut();
        state.has_logged_ready |= matches!(&self.recipe.ready, Probe::Log(text) if line.contains(text));
        state.tail.push(line);
        state.lines += 1;
        match state.lines {
            ..MOST_LINES => self.recorder.emit_text(self.position, "log", "message", state.tail.last()),
            MOST_LINES => self.recorder.emit_text(self.position, "log", "message", "(further lines are left out)"),
            _ => {}
        }
    }

    /// Handles the end of a node that no fault has killed.
    fn exited(&self, end: &str) {
        let (recorder, tail) = (&self.recorder, std::mem::take(&mut self.state.borrow_mut().tail));
        self.kill(false);
        if recorder.began.get().is_none() {
            return recorder
                .abort(format!("{} did not start, or did not stay in the foreground: {end}{tail}", self.name()));
        }
        recorder.emit_text(self.position, "stopped", "message", end);
        let is_excused =
            recorder.error.get().is_some() || recorder.nemesis.borrow_mut().leave_grace(self.position, RESTART_MS);
        if !is_excused && !recorder.nemesis.borrow_mut().gave_up(self.position, true) {
            let sentence = format!("{} exited: {end}: {}", self.name(), tail.last());
            recorder.findings.borrow_mut().push(Finding { name: "failure", claim: None, sentence, at: recorder.now() });
        }
    }

    async fn probe(&self, probe: &Probe) -> Reply {
        let require = |holds, otherwise: String| if holds { Ok(()) } else { Err(otherwise) };
        require(self.state.borrow().is_running, "its server has not started".to_owned())?;
        match probe {
            Probe::Port(port) => {
                self.host.ask(&Order::Connect(*port)).await.map_err(|error| format!("{{host}}:{{port}}: {error}"))
            }
            Probe::Log(text) => require(self.state.borrow().has_logged_ready, format!("it has not logged {text:?}")),
            Probe::Command(program, text) => {
                let (has_printed, last) = (Cell::new(text.is_empty()), Cell::new(String::new()));
                let take = |line: &str| {
                    has_printed.update(|before| before || line.contains(text));
                    last.set(format!(": {}", shortened(line)));
                };
                let ended =
                    timeout(PROBE_LIMIT, self.run(program, false, take)).await.unwrap_or(Err("it hangs".to_owned()));
                let ended = ended.and_then(|()| require(has_printed.get(), format!("it does not print {text:?}")));
                ended.map_err(|how| format!("`{}` fails ({how}){}", program.name(), last.take()))
            }
        }
    }

    /// Probes until the node is ready, less often as time passes.
    pub async fn ready(&self, deadline: Instant) -> Reply {
        let began = Instant::now();
        loop {
            let Err(reason) = self.probe(&self.recipe.ready).await else { return Ok(()) };
            if Instant::now() > deadline {
                return Err(format!(
                    "{} is not ready within `ready_ms`: {reason}{}",
                    self.name(),
                    self.state.borrow().tail
                ));
            }
            sleep((began.elapsed() / 10).clamp(Duration::from_millis(10), LEADER_INTERVAL)).await;
        }
    }

    /// Runs the commands that prepare the whole cluster.
    pub async fn prepare(&self, deadline: Instant) -> Reply {
        for program in &self.recipe.prepare {
            let tail = RefCell::<Tail>::default();
            let ended = timeout_at(deadline, self.run(program, false, |line| tail.borrow_mut().push(line))).await;
            let ended = ended.unwrap_or(Err("it still runs after `ready_ms`".to_owned()));
            ended.map_err(|how| format!("`{}` of `prepare` failed ({how}){}", program.name(), tail.borrow()))?;
        }
        Ok(())
    }

    /// Reports each change of the node's role, as the node itself sees it.
    pub async fn watch_role(self: Rc<Node>) {
        let Some(probe) = &self.recipe.leader else { return };
        loop {
            let is_leader = self.probe(probe).await.is_ok() && self.state.borrow().is_running;
            if std::mem::replace(&mut self.state.borrow_mut().is_leader, is_leader) != is_leader {
                self.recorder.emit_text(self.position, "role", "role", if is_leader { "leader" } else { "follower" });
            }
            sleep(LEADER_INTERVAL).await;
        }
    }
}
