//! The work of faults on one node. Some steps take time, so each waits for those before it: a node must not start
//! while its files are put back.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use shakedown_simulator::faults::DiskLoss;
use shakedown_simulator::run::nemesis::Action;
use tokio::task::{self, JoinHandle, spawn_local};
use tokio::time::{Instant, sleep};

use super::{Node, State, Stopper};
use crate::cluster::keeper::protocol::{Damage, Order, PowerCut};
use crate::driver::doubts::SET_BACK;
use crate::error::HostError;

const UNDO_INTERVAL: Duration = Duration::from_millis(300);

#[derive(Clone)]
pub(crate) enum Step {
    /// A start, a stop or SIGTERM.
    Process(Action),
    /// See [`Damage`].
    Damage { fault: u32, bits: Option<u32>, seed: u64 },
    /// Runs or undoes a command of the system file.
    Command { fault: u32, name: String, begins: bool, stops: bool, limit: Duration },
}

/// In each queue, the first step is under way.
#[derive(Default)]
pub(crate) struct Steps {
    of_process: Queue,
    /// The commands beside a running server, which a kill may interrupt.
    beside: Queue,
}

type Queue = Rc<RefCell<VecDeque<Step>>>;

impl Steps {
    pub(crate) fn are_done(&self) -> bool {
        self.of_process.borrow().is_empty() && self.beside.borrow().is_empty()
    }
}

impl Node {
    pub(crate) fn enqueue(self: &Rc<Node>, step: Step) {
        let queue = match step {
            Step::Command { stops: false, .. } => &self.steps.beside,
            _ => &self.steps.of_process,
        };
        queue.borrow_mut().push_back(step);
        if queue.borrow().len() == 1 {
            spawn_local(Rc::clone(self).take_steps(Rc::clone(queue)));
        }
    }

    async fn take_steps(self: Rc<Node>, queue: Queue) {
        loop {
            let Some(step) = queue.borrow().front().cloned() else { return };
            match step {
                Step::Process(action) => self.act(&action).await,
                Step::Damage { fault, bits, seed } => {
                    self.damage(fault, Damage { bits, seed, since: self.set_up_at.get() }).await;
                }
                Step::Command { fault, name, begins: true, limit, .. } => self.command(fault, &name, limit).await,
                Step::Command { fault, name, begins: false, limit, .. } => self.undo(fault, &name, limit).await,
            }
            queue.borrow_mut().pop_front();
        }
    }

    async fn act(self: &Rc<Node>, action: &Action) {
        if matches!(action, Action::Stop { .. } | Action::Terminate { .. }) {
            self.restarts.clear();
            self.stopped_by.set(Some(Stopper::Fault));
            self.recorder.downtimes.borrow_mut().begin(self.position, self.recorder.now());
            self.recorder.stops_in_recovery.update(|stops| stops + u64::from(self.state.borrow().is_recovering));
        }

        if let Action::Stop { fault, .. } = *action
            && self.has_completed.get()
        {
            self.recorder.note_interrupted(fault);
        }

        match *action {
            Action::Stop { loss: DiskLoss::Unsynced, fault, .. } => self.lose_power(fault).await,
            Action::Stop { loss, .. } => self.kill(loss == DiskLoss::Everything),
            Action::Terminate { .. } => self.terminate(),
            _ => self.start(),
        }
        self.recorder.trace_action(action);
    }

    /// Adds a line to the log and to the pages.
    fn announce(&self, text: &str) {
        self.mark(text);
        self.recorder.emit_text(self.position, "log", "message", format!("[shakedown] {text}"));
    }

    async fn lose_power(&self, fault: u32) {
        // A setup starts over if it is killed.
        let State { is_set_up, is_running, .. } = *self.state.borrow();
        if !is_set_up || !self.recorder.time.has_data_to_lose(is_running) {
            return self.kill(false);
        }

        self.must_come_back.set(true);
        self.state.borrow_mut().is_losing_power = true;
        let cut = self.cut_power().await;
        self.kill(false);

        match cut {
            Ok(PowerCut::SetBack) => self.count(fault, SET_BACK),
            Ok(PowerCut::NoData) => {}
            Ok(PowerCut::OnlyKilled(reason)) => {
                self.recorder.spoil(fault, format!("power-loss was only a kill of {}: {reason}", self.name()))
            }
            Err(error) => self.recorder.abort(format!("power-loss could not put the files back: {error}")),
        }
    }

    async fn cut_power(&self) -> Result<PowerCut, HostError> {
        if let Some(hang) = self.recorder.hang_before_power_loss {
            if let Err(reason) = self.host.ask(&Order::HoldSyncs).await {
                return Ok(PowerCut::OnlyKilled(reason.to_string()));
            }
            self.announce("the disk hangs: no sync returns, and nothing more becomes durable");
            sleep(hang).await;
        }

        let load_began = SystemTime::now() - Duration::from_nanos(self.recorder.now());
        let cut = self.host.query(&Order::CutPower(load_began)).await?;
        Ok(serde_json::from_str(&cut).expect("the host is this program"))
    }

    async fn damage(self: &Rc<Node>, fault: u32, damage: Damage) {
        let node = self.position;
        let was_running = self.state.borrow().incarnation.is_some();
        if was_running {
            self.act(&Action::Stop { node, loss: DiskLoss::Nothing, fault }).await;
        }

        match self.host.query(&Order::Damage(damage)).await {
            Ok(description) => {
                self.is_damaged.set(true);
                self.announce(&description);
                self.count(fault, "files damaged");
            }
            Err(reason) => self.announce(&format!("no file was damaged: {reason}")),
        }

        if was_running {
            self.act(&Action::Start { node }).await;
        }
    }

    async fn command(&self, fault: u32, name: &str, limit: Duration) {
        let Some(command) = self.recipe.commands.get(name) else {
            return self.recorder.abort(format!("the command {name} is not for the role of {}", self.name()));
        };

        self.announce(&format!("the command {name} runs"));
        let incarnation = self.incarnation();
        if let Some(program) = &command.run
            && let Err(failed) = self.run_until(program, Instant::now() + limit).await
        {
            if self.incarnation() != incarnation {
                self.announce(&format!("a fault has interrupted the command {name}"));
                return self.recorder.note_interrupted(fault);
            }
            self.announce(&format!("the command {name} failed"));
            return self.recorder.spoil(fault, format!("the command {name} {failed}"));
        }

        if command.start.is_some() {
            self.upgrade.replace(command.start.clone());
        }
        self.count(fault, "commands run");
    }

    /// Changes with each stop and each start of the node.
    pub(super) fn incarnation(&self) -> Option<task::Id> {
        self.state.borrow().incarnation.as_ref().map(JoinHandle::id)
    }

    /// A command that failed may have done a part of its work, so it is undone too, but only with one attempt.
    async fn undo(&self, fault: u32, name: &str, limit: Duration) {
        let Some(program) = self.recipe.commands.get(name).and_then(|command| command.undo.as_ref()) else { return };
        let deadline = Instant::now() + limit;

        self.announce(&format!("the command {name} is undone"));
        while let Err(failed) = self.run_until(program, deadline).await {
            if self.recorder.spoiled.borrow().contains_key(&fault) {
                return;
            }
            if Instant::now() + 2 * UNDO_INTERVAL > deadline {
                return self.recorder.abort(format!("`undo` of the command {name} {failed}"));
            }
            sleep(UNDO_INTERVAL).await;
        }
    }

    fn count(&self, fault: u32, effect: &str) {
        self.recorder.nemesis.borrow_mut().count_effect(fault, effect, 1);
    }
}
