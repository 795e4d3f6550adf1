//! The steps of the [ending](shakedown_simulator::run::ending) on real nodes, and the verdict on their recovery.

#[cfg(test)]
#[cfg(unix)]
mod tests;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use shakedown_checkers::{Claim, Outcome};
use shakedown_results::{FaultRecord, visible};
use shakedown_simulator::faults::{Group, Kind};
use shakedown_simulator::run::clients::{ClientRun, Inspector, Phase, Shared};
use shakedown_simulator::run::ending::{Ending, NO_RECOVERY, Steps};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::run::untyped::Planned;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::{Driver, followed_by, until};
use crate::definition::terms::{RECOVERS, Recovery, Terms};
use crate::error::Error;
use crate::protocol::starts::TESTS;
use crate::workloads::served::OWN;

const FOR_OUTAGE: &str = "Check the client, allow more `ready_ms`, or make this a failure with --claim recovers";
const FOR_NO_SUCCESS: &str = "No request of this run succeeded, so check the client's command and address";

/// The default time for which the job of a killed worker may rest. Queues usually free it within a minute.
const RESTING_JOB_MS: u64 = 120_000;
/// The turns of simulated hosts that the shortest wait for a late round may cost.
const IDLE_TURNS: u64 = 4_000;
/// The longest pause of Linux between two retransmissions (`TCP_RTO_MAX`).
const LONGEST_RETRANSMISSION_MS: u64 = 120_000;

impl Driver<'_> {
    /// An error is the reason why the run can't count as a pass.
    pub(super) async fn end(&self, clients: Vec<JoinHandle<Inspector>>) -> Result<(), Error> {
        self.recorder.heal(|action| self.nodes.perform(action));
        self.recorder.clients.enter(Phase::Healed);

        let findings = &self.recorder.findings;
        let earlier = findings.borrow().len();
        tokio::select! {
            biased;
            finished = self.read_and_probe(clients) => finished?,
            () = until(|| findings.borrow().len() > earlier) => {
                return Err(Error::Inconclusive("a failure has cut the ending short".to_owned()));
            }
        }

        let recovery = Duration::from_millis(self.recovery_ms());
        let tested = self.nodes.finish_tests(recovery).await;
        self.nodes.stay_up(recovery).await.map_err(|problem| self.outage(problem.to_string()))?;
        tested
    }

    async fn read_and_probe(&self, clients: Vec<JoinHandle<Inspector>>) -> Result<(), Error> {
        let recovery_ms = self.recovery_ms();
        let deadline = Instant::now() + Duration::from_millis(recovery_ms);
        self.nodes.await_ready(deadline).await.map_err(|problem| self.outage(problem.to_string()))?;
        // Each request has a time limit.
        let mut clients = try_join_all(clients).await?;

        let all = self.recorder.nodes.iter().enumerate();
        let nodes: Arc<[String]> = all.filter(|(at, _)| self.nodes.serves(*at)).map(|(_, name)| name.clone()).collect();
        if nodes.is_empty() {
            return Err(self.outage("no node is left for the final reads".to_owned()));
        }
        clients.iter_mut().for_each(|client| client.nodes = Arc::clone(&nodes));

        let Terms { ref state, convergence_ms, .. } = *self.terms;
        let longest_rest_ms = if convergence_ms.is_some() { recovery_ms } else { recovery_ms.max(RESTING_JOB_MS) };
        let convergence_ms =
            convergence_ms.unwrap_or_else(|| self.recorder.time.convergence_ms() + self.retransmission_ms());
        let mut steps = HealedNodes { driver: self, nodes, clients, problem: None, has_idled: false };
        let open_work_ms = (self.plan.workload.name == OWN && !state.is_immediate()).then_some(longest_rest_ms);
        let ending = Ending {
            state: state.clone(),
            quiet_ms: self.plan.quiet_ms,
            convergence_ms,
            setting: "`converge_ms`",
            is_patient: true,
            is_wary: self.recorder.time.is_wary_of_final_reads(self.plan),
            suspects_replicas: self.terms.may_hide_replicas && !self.plan.deployment.open_load,
            open_work_ms,
            late_ms: self.plan.ending.late_ms,
            late_setting: "`converge_ms`",
        };
        let mut ended = ending.perform(&mut steps).await;

        let unread = ended.unread.take();
        self.recorder.ended.set(ended);

        let unread = unread.map(|unread| format!("{}, {unread}", attempts_of(Duration::from_millis(recovery_ms))));
        if let Some(problem) = unread.or(steps.problem) {
            // `outage` names a suspect refusal itself, so the list of gaps would repeat it.
            let gaps = if self.nodes.suspect_gap().is_some() { None } else { self.nodes.gaps() };
            return Err(self.outage(followed_by(problem, gaps)));
        }
        if self.clients.has_open_work() {
            let waited = Duration::from_millis(longest_rest_ms.max(convergence_ms));
            let problem =
                format!("the client still says that work is open, {waited:?} after the final reads last changed");
            return Err(Error::Inconclusive(format!(
                "{problem}. If it is not stuck, set `converge_ms` or `ready_ms` above that"
            )));
        }
        Ok(())
    }

    /// The time in which the nodes must serve again. Cuts on a timeline last for minutes, and TCP may then stay silent
    /// for as long as it was cut off.
    fn recovery_ms(&self) -> u64 {
        if self.plan.timeline().is_none() {
            return self.plan.recovery_ms;
        }

        let is_of_network =
            |fault: &&FaultRecord| Kind::named(&fault.kind).is_some_and(|kind| kind.group() == Group::Network);
        let faults = self.recorder.nemesis.borrow().records();
        let cut_ns: u64 =
            faults.iter().filter(is_of_network).filter_map(|fault| fault.ended?.checked_sub(fault.began?)).sum();
        self.plan.recovery_ms + LONGEST_RETRANSMISSION_MS.min(cut_ns / MILLISECOND)
    }

    /// The time for which TCP may stay silent after the healing. It doubles its pause after each loss, so the pause can
    /// be as long as the time in which packets were lost.
    fn retransmission_ms(&self) -> u64 {
        let healed_ms = self.recorder.phases.borrow().healed / MILLISECOND;
        let lossy_ms = self.recorder.time.lossy_ms(healed_ms, self.recorder.packets.get().lost);
        LONGEST_RETRANSMISSION_MS.min(lossy_ms)
    }

    /// Records that the system does not serve, as a failure if the terms forbid that.
    fn outage(&self, problem: String) -> Error {
        self.recorder.phases.borrow_mut().recovered = None;

        let (claim, sentence) = match self.terms.recovery {
            _ if let Some(suspicion) = self.nodes.suspect_gap() => {
                return Error::Inconclusive(format!("{problem}. {suspicion}"));
            }
            Recovery::Claimed => (Some(Claim::Rule(RECOVERS)), problem.clone()),
            _ if let Some(excuse) = self.nodes.excuse_for_outage() => {
                return Error::Inconclusive(format!("{excuse}; {problem}"));
            }
            Recovery::Expected if self.nodes.has_lost_node() || self.plan.workload.name == TESTS => {
                (None, problem.clone())
            }
            Recovery::Expected if self.recorder.clients.repeats.unanswered().is_some() => {
                (None, format!("other requests succeed, but {problem}"))
            }
            Recovery::Expected if self.has_stopped_serving() => {
                (None, format!("all nodes are ready, but no request succeeds any more: {problem}"))
            }
            _ if self.has_never_served() => return Error::Inconclusive(format!("{problem}. {FOR_NO_SUCCESS}")),
            Recovery::Expected | Recovery::NotExpected => {
                return Error::Inconclusive(format!("{problem}. {FOR_OUTAGE}"));
            }
        };
        let reason = self.nodes.unready_role().map_or("no service".to_owned(), |role| format!("{role} is not ready"));
        self.recorder.fail(NO_RECOVERY, claim, sentence, reason);
        Error::Inconclusive(problem)
    }

    /// True if the nodes are ready, but no request has ever succeeded.
    fn has_never_served(&self) -> bool {
        let shared = &self.recorder.clients;
        let history = shared.history.borrow();
        shared.phase.get() > Phase::Healed && history.so_far().operations().all(|one| one.outcome() != Outcome::Ok)
    }

    /// True if requests succeeded before the healing, but no read and no probe did after it.
    fn has_stopped_serving(&self) -> bool {
        let shared = &self.recorder.clients;
        let history = shared.history.borrow();
        // The `assign` before the final polls sends no request.
        let requests = history.so_far().operations().filter(|operation| operation.function() != "assign");
        let last_success = requests.filter(|operation| operation.outcome() == Outcome::Ok).last();

        let healed = Some(self.recorder.phases.borrow().healed);
        shared.phase.get() > Phase::Healed && last_success.is_some_and(|last| last.invoked_at() < healed)
    }
}

/// The attempts begin with the ending, which may be long after the last fault.
fn attempts_of(limit: Duration) -> String {
    format!("in {} s of attempts with all faults healed", limit.as_millis() as f64 / 1e3)
}

struct HealedNodes<'a> {
    driver: &'a Driver<'a>,
    nodes: Arc<[String]>,
    clients: Vec<Inspector>,
    /// Set if the probes did not succeed in time.
    problem: Option<String>,
    has_idled: bool,
}

impl Steps for HealedNodes<'_> {
    fn shared(&self) -> &Shared {
        &self.driver.recorder.clients
    }

    fn now_ms(&self) -> u64 {
        self.driver.recorder.now() / MILLISECOND
    }

    async fn settle(&mut self) {
        let deadline = Instant::now() + Duration::from_millis(self.driver.recovery_ms());
        self.driver.nodes.settle(deadline).await;
    }

    async fn pause(&mut self, milliseconds: u64) -> bool {
        sleep(Duration::from_millis(milliseconds)).await;
        true
    }

    /// Idle time is not free for programs that poll. As in the engine, every second seed may spend twice as much on it,
    /// every fourth four times, and so on.
    async fn idle(&mut self, milliseconds: u64) -> bool {
        let Driver { recorder, plan, .. } = self.driver;
        let last_turn = recorder.turns.get() + (IDLE_TURNS << plan.seed.trailing_ones().min(20));
        _ = timeout(Duration::from_millis(milliseconds), until(|| recorder.turns.get() > last_turn)).await;

        self.has_idled = true;
        true
    }

    async fn read_round(&mut self) {
        let workload = self.driver.clients;
        workload.begin_round(&self.nodes);
        self.shared().begin_round(self.driver.recovery_ms());

        let attempt = async |client: &mut ClientRun, reads: &[Planned], node: Option<&str>| {
            workload.read(client, reads, node).await
        };
        join_all(self.clients.iter_mut().map(|client| client.read_round(&attempt))).await;

        // The probes correct this time. A wrong state is read until its deadline, and gets none.
        if self.shared().unread().is_none() {
            self.driver.recorder.phases.borrow_mut().recovered.get_or_insert(self.driver.recorder.now());
        }
    }

    fn has_lagging_node(&self) -> bool {
        self.driver.nodes.has_lagging_node()
    }

    /// Unless the user has set a deadline, a rule that has not held yet may also wait for a job that rests.
    fn has_open_work(&self) -> bool {
        let Driver { clients, terms, .. } = self.driver;
        clients.has_open_work() || terms.convergence_ms.is_none() && !self.has_idled && clients.breaks_final_rule()
    }

    async fn probe(&mut self) -> bool {
        if !self.clients.iter().any(Inspector::has_probe) {
            return false;
        }

        let recorder = self.driver.recorder;
        let limit = Duration::from_millis(self.driver.recovery_ms());
        recorder.clients.begin_probes();
        let mut probes = pin!(join_all(self.clients.iter_mut().map(Inspector::probe_in_turn)));
        let has_served = loop {
            let answered = recorder.clients.repeats.answered();
            let has_served = timeout(limit, &mut probes).await.is_ok();
            if has_served || recorder.clients.repeats.answered() == answered {
                break has_served;
            }
        };

        if !has_served {
            let error = visible(&recorder.clients.last_error.take().unwrap_or_default());
            let problem = match recorder.clients.repeats.unanswered() {
                Some(read) => format!("{}, {read} got only errors or timeouts", attempts_of(limit)),
                None => format!("{}, a client could write at no node", attempts_of(limit)),
            };
            self.problem = Some(format!("{problem}; the last error was: {error}"));
            return false;
        }

        recorder.phases.borrow_mut().recovered = Some(recorder.now());
        true
    }
}
