//! The rules for a node that is a service of Compose: it may need no port, may end once its work is done, and may run tests.

use std::rc::Rc;
use std::time::Duration;

use shakedown_results::visible;
use shakedown_simulator::run::nemesis::excuses::RESTART_MS;
use tokio::task::{self, spawn_local};
use tokio::time::{Instant, sleep};
use walkdir::WalkDir;
use walkdir::os::unix::MetadataExt;

use super::exits::Exit;
use super::{Node, probe_interval};
use crate::cluster::keeper::protocol::{Order, Program};
use crate::cluster::recipe::{Listening, Probe};
use crate::definition::Restart;
use crate::definition::compose::Backing;
use crate::driver::{Suspect, followed_by};
use crate::error::Error;
use crate::output::Tail;

const ONE_USER: &str =
    "A service has one user, who is not root: `chown` and `gosu` succeed without an effect, and `su` and `sudo` fail";
/// The parts of a line about missing rights, in lower case.
const OF_RIGHTS: [&str; 5] = ["root", "permission", "not permitted", "su:", "sudo"];
const NO_OTHER_USER: &str =
    "A simulated node has one user, so it can't give files to another one, or become it. Leave out that step";
/// The parts of a line about a change of the owner or the user, in lower case.
const OF_OWNERS: [&str; 6] = ["chown", "setpriv", "setuid", "setgroups", "su:", "switching to"];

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

    /// A healthcheck may cost as much as its server, as that of RabbitMQ does. So it keeps its interval, as in Docker.
    pub(super) async fn check_health(&self, program: &Program) -> Result<(), Error> {
        let interval = self.recipe.service.as_ref().map(|service| service.interval).unwrap_or_default();
        if self.life() < interval {
            return Err(Error::Program("its first healthcheck is not due yet".to_owned()));
        }

        let Err(problem) = self.probe_by_command(program, "").await else { return Ok(()) };
        sleep(interval).await;
        Err(Error::Program(format!("its healthcheck {problem}")))
    }

    /// Waits until a service listens, but not for its healthcheck, which may need the services that start later.
    pub(crate) async fn started(&self, deadline: Instant) -> Result<(), Error> {
        let Probe::Service { listening, .. } = &self.recipe.ready else { return self.ready(deadline).await };

        let began = Instant::now();
        while !self.has_completed.get()
            && !self.has_ended_round()
            && self.probe_ports(listening).await.is_err()
            && Instant::now() < deadline
        {
            sleep(probe_interval(began)).await;
        }
        Ok(())
    }

    /// True if an exit is the end of a job. A worker that exits after a fault has given up instead.
    pub(super) fn completes_with(&self, exit: &Exit) -> bool {
        let is_calm = !self.recorder.nemesis.borrow().has_begun_fault();
        exit.is_success() && (matches!(self.recipe.ready, Probe::Completion) || self.may_be_job() && is_calm)
    }

    /// A server has listened, and `restart: always` is not for jobs.
    fn may_be_job(&self) -> bool {
        let is_worker = matches!(self.recipe.ready, Probe::Service { .. }) && !self.has_listened.get();
        is_worker && self.recipe.restart != Restart::Always
    }

    /// A job that nobody waits for may run into the faults.
    pub(super) fn suspect_job(&self, exit: &Exit) -> Option<Suspect> {
        let is_suspect = exit.is_success() && self.may_be_job() && !self.state.borrow().is_terminating;
        is_suspect.then(|| Suspect::Job { node: self.position, life: self.life() })
    }

    /// A further sentence on a service's exit that no fault has asked for.
    pub(super) fn advice_on_exit(&self, exit: &Exit) -> Option<String> {
        self.recipe.service.as_ref()?;
        if exit.is_success() && self.may_be_job() {
            Some("If it is a job, let a service wait for it with `service_completed_successfully`".to_owned())
        } else if self.recipe.restart == Restart::Never {
            Some("It has no `restart`, so it would stay down".to_owned())
        } else {
            None
        }
    }

    /// A service that only depends on others, and exits before the load, may be the tests of the project.
    pub(super) fn advice_on_suite(&self) -> Option<String> {
        let service = self.recipe.service.as_ref()?;
        let may_be_suite = service.may_be_client && !service.after.is_empty();
        may_be_suite.then(|| format!("If this service is your suite, use `-- docker compose run {}`", service.name))
    }

    /// Before the load, a service with `restart` may exit until the others are ready for it. Returns false for any other node.
    pub(super) fn restart_before_load(self: &Rc<Node>, exit: &Exit) -> bool {
        if self.recipe.service.is_none() || !exit.has_run() || !self.may_restart(exit) {
            return false;
        }
        self.count_restart(exit);

        // If it never gets ready, these lines say why.
        let tail = std::mem::take(&mut self.state.borrow_mut().tail);
        self.kill(false);
        self.state.borrow_mut().tail = tail;

        let node = Rc::clone(self);
        spawn_local(async move {
            sleep(node.backoff().max(Duration::from_millis(10 * RESTART_MS))).await;
            if node.incarnation().is_none() {
                node.start();
            }
        });
        true
    }

    pub(crate) fn container(&self) -> Container {
        let state = self.state.borrow();
        let is_up = state.is_running && !state.is_terminating && !state.is_losing_power;
        match self.incarnation() {
            _ if self.has_completed.get() => Container::Completed,
            Some(incarnation) if is_up => Container::Running(incarnation),
            _ => Container::Down,
        }
    }

    /// Adds to the message of a failure what may have caused it besides the user's code.
    pub(super) fn with_remarks(&self, message: String, tail: &Tail) -> String {
        let is_at_start = self.recorder.began.get().is_none();
        let remark = if is_at_start { self.remark_on_users(tail) } else { self.remark_on_image() };
        followed_by(followed_by(message, remark), self.host.gaps())
    }

    fn remark_on_users(&self, tail: &Tail) -> Option<String> {
        let (parts, remark): (&[&str], _) = match self.recipe.service {
            Some(_) => (&OF_RIGHTS, ONE_USER),
            // In real time, a node has the rights of whoever started the run.
            None if self.recorder.time.has_containers() => (&OF_OWNERS, NO_OTHER_USER),
            None => return None,
        };
        let lines = tail.to_string().to_lowercase();
        if lines.contains("permission denied")
            && let Some(sentence) = self.remark_on_bound_files()
        {
            return Some(sentence);
        }
        parts.iter().any(|part| lines.contains(part)).then(|| remark.to_owned())
    }

    /// A container that ran as root leaves such files.
    fn remark_on_bound_files(&self) -> Option<String> {
        let bound = self.recipe.volumes.iter().filter_map(|volume| match &volume.backing {
            Backing::Real(path) if !volume.is_read_only => Some(path),
            _ => None,
        });
        let mut entries = bound.flat_map(|path| WalkDir::new(path).sort_by_file_name()).flatten();

        let user = rustix::process::geteuid().as_raw();
        entries.find_map(|entry| {
            let owner = entry.metadata().ok()?.uid();
            let file = visible(&entry.path().to_string_lossy());
            (owner != user).then(|| {
                format!("The bound file {file} belongs to the user {owner}, but a service has only your rights")
            })
        })
    }

    fn remark_on_image(&self) -> Option<String> {
        let service = self.recipe.service.as_ref()?;
        let image = &service.image.name;
        (!service.is_built).then(|| format!("{} has the stock image {image}, which no `build` makes", self.name()))
    }
}

/// The state of a service, for a test that runs in it.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Container {
    Down,
    Completed,
    /// With its incarnation.
    Running(task::Id),
}
