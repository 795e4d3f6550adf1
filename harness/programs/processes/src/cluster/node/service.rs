//! All in which the life of a service of Compose differs: it may need no port, may end once its work is done, and may run tests.

use std::rc::Rc;
use std::time::Duration;

use shakedown_simulator::run::nemesis::excuses::RESTART_MS;
use tokio::task::{self, spawn_local};
use tokio::time::{Instant, sleep};

use super::exits::Exit;
use super::{Node, probe_interval};
use crate::cluster::keeper::protocol::Order;
use crate::cluster::recipe::{Listening, Probe};
use crate::definition::Restart;
use crate::driver::followed_by;
use crate::error::Error;

const ONE_USER: &str =
    "A service has one user, who is not root: `chown` and `gosu` succeed without an effect, and `su` and `sudo` fail";

impl Node {
    pub(super) async fn probe_ports(&self, Listening { ports, patience }: &Listening) -> Result<(), Error> {
        let mut listens = ports.is_empty() && self.host.ask(&Order::FindPort).await.is_ok();
        for port in ports {
            listens |= self.host.ask(&Order::Connect(*port)).await.is_ok();
        }
        self.has_listened.update(|before| before || listens);

        let has_had_time = self.recorder.began.get().is_some()
            || self.state.borrow().started_at.is_some_and(|at| at.elapsed() >= *patience);
        if listens || has_had_time && !self.has_listened.get() {
            Ok(())
        } else {
            Err(Error::Program("it does not listen on its port".to_owned()))
        }
    }

    /// Waits until a service listens, but not for its healthcheck, which may need the services that start later.
    pub async fn started(&self, deadline: Instant) -> Result<(), Error> {
        let Probe::Service { listening, .. } = &self.recipe.ready else { return self.ready(deadline).await };

        let began = Instant::now();
        while !self.has_completed.get() && self.probe_ports(listening).await.is_err() && Instant::now() < deadline {
            sleep(probe_interval(began)).await;
        }
        Ok(())
    }

    /// True if an exit is the end of a job. A server has listened, and `restart: always` is not for jobs.
    pub(super) fn completes_with(&self, exit: &Exit) -> bool {
        let is_job = match self.recipe.ready {
            Probe::Completion => true,
            Probe::Service { .. } => !self.has_listened.get() && self.recipe.restart != Restart::Always,
            _ => false,
        };
        is_job && exit.is_success() && !self.state.borrow().is_terminating
    }

    /// Before the load, a service with `restart` may exit until the others are ready for it. Returns false for any other node.
    pub(super) fn restart_before_load(self: &Rc<Node>, exit: &Exit) -> bool {
        if self.recipe.service.is_none() || !exit.has_run() || !self.recipe.restart.follows(exit) {
            return false;
        }

        // If it never gets ready, these lines say why.
        let tail = std::mem::take(&mut self.state.borrow_mut().tail);
        self.kill(false);
        self.state.borrow_mut().tail = tail;

        let node = Rc::clone(self);
        spawn_local(async move {
            sleep(Duration::from_millis(10 * RESTART_MS)).await;
            if node.incarnation().is_none() {
                node.start();
            }
        });
        true
    }

    /// Identifies the life of the container, if a test can start in it now.
    pub fn container(&self) -> Option<Life> {
        let state = self.state.borrow();
        if self.has_completed.get() {
            return Some(Life(None));
        }
        (state.is_running && !state.is_terminating && !state.is_losing_power).then(|| Life(self.incarnation()))
    }

    /// Adds to the message of a failure what may have caused it besides the user's code.
    pub(super) fn with_remarks(&self, message: String) -> String {
        let remark = self.recipe.service.as_ref().and_then(|service| match self.recorder.began.get() {
            None => Some(ONE_USER.to_owned()),
            Some(_) if service.is_built => None,
            Some(_) => Some(format!(
                "{} runs the stock image {}, which this project does not build",
                self.name(),
                service.image.name
            )),
        });
        followed_by(followed_by(message, remark), self.host.gaps())
    }
}

#[derive(PartialEq)]
pub struct Life(Option<task::Id>);
