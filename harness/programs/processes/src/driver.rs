//! Takes real nodes through a run: their start, the operations under faults, and the [`ending`]. Servers and
//! Maelstrom's nodes differ only in how they implement [`Nodes`].
//!
//! A simulated run must repeat, so every `select!` of a run is `biased`, and its times come from tokio's clock.

pub(crate) mod assertions;
pub(crate) mod doubts;
mod downtimes;
mod ending;
mod monitor;
mod notes;
mod recorder;
pub(crate) mod severity;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_results::visible;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::clients::{self, Inspector, Phase, Task};
use shakedown_simulator::run::nemesis::{Action, Progress};
use shakedown_system::Local;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use crate::definition::terms::Terms;
use crate::error::Error;
use crate::protocol::session::{Clients, Session, Transport};
use crate::protocol::values::has_deletes;
use crate::verdict::EXIT;
use crate::verdict::overload::AssumedLoad;
pub(crate) use downtimes::Downtimes;
pub(crate) use monitor::Monitor;
pub(crate) use notes::Notes;
pub(crate) use recorder::Suspect;
pub(crate) use recorder::until;
pub(crate) use recorder::{Recorder, Rounds, on_own_thread};

/// The nodes of one run, with the network between them.
pub(crate) trait Nodes {
    /// Starts all nodes, and waits until clients can send requests.
    fn start(&self) -> Local<'_, Result<(), Error>>;

    fn transport(&self) -> Rc<dyn Transport>;

    /// Carries out an action of the nemesis.
    fn perform(&self, action: Action);

    /// Delivers the messages that are due. The driver calls this every millisecond.
    fn deliver(&self);

    /// The nodes that a client reaches only in another session.
    fn beyond_session_of(&self, _client: u32) -> Vec<String> {
        Vec::new()
    }

    /// False for a node at which clients neither read nor write in the ending.
    fn serves(&self, _node: usize) -> bool {
        true
    }

    /// False while a node is down, starts, or runs a command.
    fn are_ready(&self) -> bool {
        true
    }

    /// True if a node did not get ready again after its power loss, or after its own exits.
    fn has_lost_node(&self) -> bool {
        false
    }

    /// The role of a node that did not get ready after the faults.
    fn unready_role(&self) -> Option<&str> {
        None
    }

    /// True if the final reads should be repeated for a node that may catch up.
    fn has_lagging_node(&self) -> bool {
        false
    }

    /// The reason why the system need not recover.
    fn excuse_for_outage(&self) -> Option<String> {
        None
    }

    /// Names something that the simulation has refused, and that may keep a node from serving.
    fn suspect_gap(&self) -> Option<String> {
        None
    }

    /// A sentence on all that the simulation has refused or stubbed on one node.
    fn gaps(&self) -> Option<String> {
        None
    }

    /// True if the user's tests have nothing more to show under faults.
    fn are_tests_done(&self) -> bool {
        false
    }

    /// Runs the tests that follow the final reads. An error is the reason why the run can't count as a pass.
    fn finish_tests(&self, _recovery: Duration) -> Local<'_, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// Waits until no node exits any more.
    fn stay_up(&self, _patience: Duration) -> Local<'_, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    /// Waits until all nodes are ready after the faults.
    fn await_ready(&self, deadline: Instant) -> Local<'_, Result<(), Error>>;

    /// Gives the nodes time to converge before the final reads. Nodes that can be watched get until `deadline`.
    fn settle(&self, deadline: Instant) -> Local<'_, ()>;
}

pub(crate) struct Driver<'a> {
    pub plan: &'a Plan,
    pub recorder: &'a Recorder,
    pub nodes: &'a dyn Nodes,
    pub clients: &'a Arc<dyn Clients>,
    pub terms: &'a Terms,
}

impl Driver<'_> {
    /// Runs the plan to its end, or until a task aborts the run. Must be called within [`Recorder::block_on`].
    ///
    /// # Errors
    /// If the nodes do not start.
    pub(crate) async fn run(&self) -> Result<(), Error> {
        let each_tick = || {
            self.nodes.deliver();
            self.follow_timeline();
        };
        let nemesis = self.recorder.tick_until_aborted(|action| self.nodes.perform(action), each_tick);
        tokio::select! {
            biased;
            () = nemesis => Ok(()),
            ended = self.through_all_phases() => ended,
        }
    }

    /// Starts the operations that are due, and tells the nemesis what its windows wait for.
    fn follow_timeline(&self) {
        let recorder = self.recorder;
        if recorder.clients.phase.get() != Phase::Faults || recorder.step.get() == 0 {
            return;
        }

        let mut nemesis = recorder.nemesis.borrow_mut();
        let Some(time) = nemesis.time_in_plan() else { return };
        let has_time_left = nemesis.needs_more_time();
        let has_exited = recorder.findings.borrow().iter().any(|finding| finding.name == EXIT);
        let is_over = has_exited || self.nodes.are_tests_done();
        recorder.has_lost_load.update(|before| before || is_over && has_time_left && recorder.has_failed());

        nemesis.observe_progress(Progress {
            steps: recorder.steps_of_load.get(),
            are_nodes_ready: self.nodes.are_ready(),
            is_over,
            unanswered_ms: if has_time_left { recorder.clients.agenda.dispatch(time) } else { None },
            is_busy: recorder.clients.agenda.has_open_operation(),
        });
    }

    async fn through_all_phases(&self) -> Result<(), Error> {
        self.recorder.assumed_load.set(AssumedLoad::from_environment()?);
        self.clients.check()?;
        self.nodes.start().await?;
        let tasks = self.tasks()?;

        // Without a setup, the clients must not run before the next phase.
        let clients = tasks.into_iter().map(|task| self.spawn(task)).collect();
        if self.clients.has_setup() {
            self.recorder.await_start("the first operation of the workload".to_owned());
            self.await_setup().await?;
        }

        self.recorder.begin();
        self.recorder.clients.enter(Phase::Faults);
        if self.plan.timeline().is_none() {
            sleep(Duration::from_millis(self.plan.stop_ms)).await;
        }
        until(|| !self.recorder.nemesis.borrow().needs_more_time()).await;

        if let Err(reason) = self.end(clients).await {
            self.recorder.unfinished.set(Some(reason.to_string()));
        }
        Ok(())
    }

    async fn await_setup(&self) -> Result<(), Error> {
        let shared = &self.recorder.clients;
        let finished =
            timeout(Duration::from_millis(self.plan.recovery_ms), until(|| shared.all_finished(Phase::Setup)));
        finished.await.map_err(|_| {
            let error = shared.last_error.take().unwrap_or_default();
            let problem =
                format!("the first operation of the workload did not succeed within `ready_ms`: {}", visible(&error));
            Error::Program(followed_by(problem, self.nodes.gaps()))
        })
    }

    /// Clients beyond those of the plan take part only in the ending.
    fn tasks(&self) -> Result<Vec<Task>, Error> {
        let supports = self.recorder.supports.get().copied().unwrap_or_default();
        if self.plan.workload.values.most_bytes.is_some() && !supports.text {
            let problem = "the plan has large values, but the client's `init_ok` does not list \"text\" in `supports`";
            return Err(Error::Program(problem.to_owned()));
        }

        if has_deletes(self.plan) && !supports.delete {
            let problem = "the plan has deletes, but the client's `init_ok` does not list \"delete\" in `supports`";
            return Err(Error::Program(problem.to_owned()));
        }

        let mut steps = self.clients.steps(&self.plan.edited(|plan| supports.accept_offer(plan)))?;
        steps.resize_with(self.recorder.clients.count() as usize, Vec::new);

        let nodes: Arc<[String]> = self.recorder.nodes.as_slice().into();
        let tasks = (0..).zip(steps).map(|(number, operations)| Task {
            host: nodes.len(),
            number,
            operations,
            nodes: Arc::clone(&nodes),
            visits: self.nodes.beyond_session_of(number),
        });
        Ok(tasks.collect())
    }

    fn spawn(&self, task: Task) -> JoinHandle<Inspector> {
        let session = Session { transport: self.nodes.transport(), client: task.number };
        let workload = Arc::clone(self.clients);
        spawn_local(clients::client(
            Rc::clone(&self.recorder.clients),
            task,
            Box::new(move |_| workload.open(session.clone())),
        ))
    }
}

/// Adds a sentence to a message. After quoted lines of a log, it gets a line of its own.
pub(crate) fn followed_by(message: String, sentence: Option<String>) -> String {
    match sentence {
        Some(sentence) if message.contains('\n') => format!("{message}\n{sentence}"),
        Some(sentence) => format!("{message}. {sentence}"),
        None => message,
    }
}
