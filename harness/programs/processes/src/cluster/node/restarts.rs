//! The exits that `restart` excuses. A policy hides a bug as well as it bridges an outage, so each exit needs a cause, and
//! the server must stay up once the faults have ended.

use std::cell::Cell;
use std::time::Duration;

use shakedown_simulator::run::clients::Phase;
use shakedown_simulator::run::nemesis::excuses::RESTART_MS;
use tokio::time::{Instant, sleep};

use super::Node;
use super::exits::Exit;
use crate::cluster::host::Symptom;
use crate::definition::Restart;
use crate::definition::compose::Service;
use crate::driver::Rounds;
use crate::error::Error;

/// Docker counts a start as successful after this time.
const STEADY: Duration = Duration::from_secs(10);
/// A service may wait this long for a lock or a peer before it gives up. Only the simulation has services, and waits cheaply.
const USUAL_TIMEOUTS: Duration = Duration::from_secs(180);
/// The time after a fault in which the other nodes may not serve yet.
const AFTERMATH: Duration = Duration::from_secs(60);
/// Docker's is a minute, which would outlast the usual time to recover.
const MAX_BACKOFF: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_millis(100);

/// The exits of a server since a fault last stopped it.
#[derive(Default)]
pub(crate) struct Restarts {
    count: Cell<u32>,
    /// The longest life that has ended with an error.
    longest_life: Cell<Duration>,
    /// The exits since the last steady life.
    in_a_row: Cell<u32>,
    /// The length of the last life, if that has ended cleanly.
    clean_life: Cell<Option<Duration>>,
}

impl Restarts {
    pub(crate) fn clear(&self) {
        self.count.take();
        self.in_a_row.take();
        self.clean_life.take();
    }
}

impl Restart {
    fn follows(self, exit: &Exit) -> bool {
        match self {
            Restart::Never => false,
            Restart::OnFailure => !exit.is_success(),
            Restart::Always => true,
        }
    }
}

impl Node {
    /// True if the policy starts the server again, and the exit shows no bug.
    pub(super) fn may_restart(&self, exit: &Exit) -> bool {
        self.recipe.restart.follows(exit) && self.objection_to_restart(exit).is_none()
    }

    /// The same, unless a limit of the simulation may have caused the exit.
    pub(super) fn policy_allows(&self, exit: &Exit) -> bool {
        self.may_restart(exit) && self.host.suspect_gap(Symptom::Exit).is_none()
    }

    /// A sentence on why the policy does not excuse an exit that it covers.
    pub(super) fn objection_to_restart(&self, exit: &Exit) -> Option<String> {
        let is_at_start = self.recorder.began.get().is_none();

        if !self.recipe.restart.follows(exit) {
            None
        } else if exit.is_crash() {
            Some("`restart` excuses no crash".to_owned())
        } else if exit.is_panic() && self.state.borrow().is_terminating {
            Some("`restart` excuses no panic in a shutdown".to_owned())
        } else if let Some(limit) = self.max_restarts()
            && self.restarts.count.get() >= limit
        {
            Some(format!("It has reached the limit of `restart`, which is {limit}, so it would stay down"))
        } else if !exit.is_clean() && !is_at_start && !self.may_have_met_fault() {
            Some("`restart` excuses an error only under or after a fault".to_owned())
        } else {
            None
        }
    }

    /// After the healing, [`Node::stay_up`] decides how long exits may continue.
    fn may_have_met_fault(&self) -> bool {
        let is_healed = self.recorder.clients.phase.get() > Phase::Faults;
        let is_recent = |since: Duration| is_healed || since < self.life() + AFTERMATH;

        let since_command = self.recorder.stopped_by_test_at.get().map(|at| at.elapsed());
        self.recorder.time_since_fault().is_some_and(is_recent) || since_command.is_some_and(is_recent)
    }

    /// The time since the start of the present process.
    pub(super) fn life(&self) -> Duration {
        self.state.borrow().started_at.map(|at| at.elapsed()).unwrap_or_default()
    }

    /// Must be called before the node is killed.
    pub(super) fn count_restart(&self, exit: &Exit) {
        let Restarts { count, longest_life, in_a_row, clean_life } = &self.restarts;
        count.update(|count| count + 1);
        in_a_row.update(|before| if self.life() < STEADY { before + 1 } else { 1 });
        clean_life.set(exit.is_clean().then(|| self.life()));
        if !exit.is_clean() {
            longest_life.update(|longest| longest.max(self.life()));
        }
    }

    /// The pause before the next start. Where a limit counts the starts, it doubles as in Docker.
    pub(super) fn backoff(&self) -> Duration {
        let doublings = if self.max_restarts().is_some() { self.restarts.in_a_row.get().saturating_sub(1) } else { 0 };
        Duration::from_millis(RESTART_MS).saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_BACKOFF)
    }

    fn max_restarts(&self) -> Option<u32> {
        self.recipe.service.as_ref()?.max_restarts
    }

    /// Waits until a server that was started under load has lived for longer than it did between its errors. A worker has no
    /// port that would show whether it works.
    pub(crate) async fn stay_up(&self, patience: Duration) -> Result<(), Error> {
        let is_watched = self.recipe.service.is_some() || self.recipe.restart != Restart::Never;
        let needed = STEADY.max(2 * self.restarts.longest_life.get()).min(patience.max(STEADY));
        let needed = if self.may_give_up_unseen() { needed.max(USUAL_TIMEOUTS) } else { needed };
        let began = Instant::now();
        // It may notice a broken connection only at the end of that time, and then exit once.
        let deadline = began + patience + 2 * needed;
        let earlier_exits = self.exits();
        let mut longest_round = Duration::ZERO;

        while is_watched && !self.is_steady(needed) && !self.recorder.has_failed() {
            let round = self.round_since(earlier_exits);
            longest_round = longest_round.max(round.unwrap_or_default());

            // A backlog of the load or an old lease may explain the exits until then, so only a later one counts.
            if round.is_some() && began.elapsed() > needed + self.life() {
                self.recorder.unproven_rounds.borrow_mut().push(Rounds {
                    node: self.position,
                    max_length: 2 * longest_round,
                    patience: needed + 4 * longest_round,
                    problem: self.describe_exits(", which it does not do without faults"),
                });
                break;
            }
            if Instant::now() > deadline {
                return Err(Error::Program(self.describe_exits("")));
            }
            sleep(INTERVAL).await;
        }
        Ok(())
    }

    fn describe_exits(&self, remark: &str) -> String {
        let exits = self.restarts.count.get();
        let last_words = self.last_words.borrow();
        format!("after the faults, {} does not stay up: it has exited {exits} times{remark}{last_words}", self.name())
    }

    fn is_steady(&self, needed: Duration) -> bool {
        let time_under_load = Duration::from_nanos(self.recorder.now());
        let has_lasted = self.life() >= needed || self.life() >= time_under_load && !self.is_restarted_worker();
        has_lasted || self.has_completed.get() || self.has_refused()
    }

    /// A port shows only that a start has got that far. Other people's servers are trusted then, since their idle time is dear.
    fn may_give_up_unseen(&self) -> bool {
        let is_built = self.recipe.service.as_ref().is_some_and(|service| service.is_built);
        self.is_restarted_worker() || is_built && self.recipe.restart != Restart::Never
    }

    /// Nothing but its exits shows whether such a service works.
    fn is_restarted_worker(&self) -> bool {
        self.recipe.service.is_some() && self.recipe.restart != Restart::Never && !self.has_listened.get()
    }

    /// For a message about a node that is not ready.
    pub(super) fn remark_on_exits(&self) -> String {
        match self.restarts.count.get() {
            0 => String::new(),
            1 => "it has exited once, and ".to_owned(),
            count => format!("it has exited {count} times, and "),
        }
    }

    /// A worker with short rounds may never live long enough to count as ready otherwise.
    pub(super) fn has_ended_round(&self) -> bool {
        let declares_nothing = |service: &Service| service.ports.is_empty() && service.healthcheck.is_none();
        let is_worker = self.recipe.service.as_deref().is_some_and(declares_nothing) && !self.has_listened.get();
        is_worker && self.restarts.clean_life.get().is_some()
    }

    pub(crate) fn exits(&self) -> u32 {
        self.restarts.count.get()
    }

    /// The length of the last life, if it began after this many exits and has ended cleanly.
    pub(crate) fn round_since(&self, exits: u32) -> Option<Duration> {
        if self.exits() < exits + 2 { None } else { self.restarts.clean_life.get() }
    }
}
