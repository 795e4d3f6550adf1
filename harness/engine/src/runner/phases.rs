//! The phases of a run: setup, faults, recovery, idle phase and final reads.

use shakedown_checkers::history::EventPosition;
use shakedown_results::Phases;
use shakedown_results::plural;

use super::{Run, landmarks, unanswered};
use crate::clients::Phase;
use crate::simulation::host::LinkRules;
use crate::spec::RunSpec;

/// The final reads end when no client has completed one for this time, in milliseconds.
const FINAL_READS_MS: u64 = 10_000;

/// The part of a plan that decides when each phase ends.
pub(super) struct Timetable {
    has_setup: bool,
    stop_ms: u64,
    recovery_ms: u64,
    quiet_ms: u64,
    final_reads_ms: u64,
    healed: Vec<String>,
}

impl Timetable {
    pub fn of(spec: &RunSpec, has_setup: bool) -> Timetable {
        let RunSpec { stop_ms, recovery_ms, quiet_ms, .. } = *spec;
        let final_reads_ms = FINAL_READS_MS * u64::from(spec.deployment.timeout_factor);
        Timetable { has_setup, stop_ms, recovery_ms, quiet_ms, final_reads_ms, healed: spec.healed.to_vec() }
    }
}

impl Run {
    /// Returns the times of the phases, and the position of the first event after the idle phase.
    pub(super) async fn through_all_phases(&mut self, timetable: Timetable) -> (Phases, Option<EventPosition>) {
        let Timetable { has_setup, stop_ms, recovery_ms, quiet_ms, final_reads_ms, ref healed } = timetable;
        if has_setup {
            self.set_up(recovery_ms).await;
        }

        let begun = self.time();
        self.shared.enter(Phase::Faults);
        // Faults end when the clients stop, because a fault has no visible effect on an idle cluster.
        self.advance_until(stop_ms, Run::all_done).await;
        let actions = self.nemesis.heal(healed, self.step);
        self.perform(actions);
        let healed_at = self.time();

        let recovered = self.recover(healed, recovery_ms).await;
        if recovered.is_some() && healed.len() == self.nodes.len() {
            self.end_remaining_faults(recovery_ms).await;
        }

        let rests = (recovered.is_some() || self.may_block) && !self.broken && quiet_ms > 0;
        let quiet = if rests { Some(self.rest_and_read(quiet_ms, final_reads_ms).await) } else { None };

        let phases = Phases { begun, healed: healed_at, recovered, ended: self.time() };
        if recovered.is_some() && quiet.is_some() && !self.broken && healed.len() == self.nodes.len() {
            self.observers.finish(phases.ended, &mut self.findings);
        }
        (phases, quiet)
    }

    /// Advances to a step, unless the simulation fails or `is_over` becomes true.
    async fn advance_until(&mut self, end: u64, is_over: impl Fn(&Self) -> bool) {
        while !self.broken && self.step < end && !is_over(self) {
            self.advance().await;
        }
    }

    async fn set_up(&mut self, limit_ms: u64) {
        self.advance_until(limit_ms, Run::all_done).await;
        if !self.broken && !self.all_done() {
            let seconds = limit_ms as f64 / 1e3;
            let complaint = self.last_complaint();
            self.find("no-setup", format!("the setup did not complete within {seconds:.1} s{complaint}"));
            self.broken = true;
        }
    }

    /// Returns the time at which the cluster answered all clients again.
    async fn recover(&mut self, healed: &[String], limit_ms: u64) -> Option<u64> {
        // Operations in progress complete first.
        self.shared.enter(Phase::Recovery);
        self.shared.last_error.take();
        self.advance_until(self.step + limit_ms, |run| run.has_recovered(healed)).await;
        if self.has_recovered(healed) {
            return Some(self.time());
        }
        if !self.broken && !self.may_block {
            self.find("no-recovery", self.describe_missing_recovery(limit_ms));
        }
        None
    }

    /// Repeats the commands that failed to end their fault, and waits up to `limit_ms` for each. Otherwise, a removed
    /// node could answer the final reads from outside the cluster.
    async fn end_remaining_faults(&mut self, limit_ms: u64) {
        let end = self.step + limit_ms * self.shared.commands.repeat_failed() as u64;
        self.advance_until(end, |run| run.shared.commands.first_pending().is_none()).await;
    }

    /// Sends no requests for a while, then lets all clients read. Returns the position of the first event after the
    /// idle phase.
    ///
    /// A fault may have delayed messages by seconds, and replicas may differ until these arrive. The idle phase
    /// therefore lasts until some time after the last of them.
    async fn rest_and_read(&mut self, quiet_ms: u64, final_reads_ms: u64) -> EventPosition {
        self.shared.enter(Phase::Quiet);
        let last_arrival = self.mailboxes.last_arrival().unwrap_or(0);
        self.advance_until((self.step + quiet_ms).max(last_arrival + quiet_ms / 2), |_| false).await;

        let quiet = self.shared.begin_final_reads();
        self.await_final_reads(final_reads_ms).await;
        quiet
    }

    async fn await_final_reads(&mut self, limit_ms: u64) {
        // In a system that may block, clients can still be in earlier phases. Each such phase that ends counts in place
        // of one client's final reads. The histories of stored runs end by this rule.
        let overdue = self.open_phases() - self.clients;

        let mut until = self.step + limit_ms;
        while !self.broken && self.step < until && self.open_phases() > overdue {
            self.advance().await;
            if self.shared.has_seen.take() {
                until = self.step + limit_ms;
            }
        }

        let left = self.shared.unfinished(Phase::FinalReads);
        if !self.broken && !self.may_block && left > 0 {
            let all = plural(self.clients, "client");
            self.find("no-recovery", format!("{left} of {all} did not complete the final reads"));
        }
    }

    /// The number of phases that the clients together have yet to finish.
    fn open_phases(&self) -> usize {
        [Phase::Faults, Phase::Recovery, Phase::FinalReads].into_iter().map(|phase| self.shared.unfinished(phase)).sum()
    }

    /// True if every client has received an answer. If all nodes are healed, pending operator requests must have
    /// completed too.
    fn has_recovered(&self, healed: &[String]) -> bool {
        let waits = healed.len() == self.nodes.len() && self.shared.commands.first_pending().is_some();
        self.shared.all_finished(Phase::Recovery) && !waits
    }

    fn all_done(&self) -> bool {
        self.shared.all_finished(self.shared.phase.get())
    }

    fn describe_missing_recovery(&self, recovery_ms: u64) -> String {
        let waiting = self.shared.unfinished(Phase::Recovery);
        let missing = match self.shared.commands.first_pending() {
            Some(command) if waiting == 0 => format!("the operator request `{command}` did not complete"),
            _ => format!("{waiting} of {} completed no request", plural(self.clients, "client")),
        };

        let seconds = recovery_ms as f64 / 1000.0;
        let nodes = (0..self.nodes.len()).map(|host| self.describe_node(host)).collect::<Vec<_>>().join(", ");

        let since = self.step.saturating_sub(recovery_ms);
        let waits = unanswered::describe(&self.fabric.passages, since, &self.nodes);
        let waits = waits.map(|waits| format!("; {waits}")).unwrap_or_default();

        let error = self.shared.last_error.borrow();
        let error = error.as_ref().map(|error| format!("; the last error was: {error}")).unwrap_or_default();
        format!("{missing} within {seconds:.1} s after healing ({nodes}){waits}{error}{}", self.last_complaint())
    }

    /// For example, `n1 leader in term 3`.
    fn describe_node(&self, host: usize) -> String {
        let name = &self.nodes[host];
        if self.nemesis.is_down(host) {
            return format!("{name} down");
        }

        let mut events = landmarks(self.trace_file.as_ref(), &self.trace);
        let last = events.rfind(|event| event.host == host && event.event == "role");
        let Some(role) = last.and_then(|event| event.text("role")) else { return format!("{name} up") };

        for word in ["term", "epoch"] {
            if let Some(number) = last.and_then(|event| event.number(word)) {
                return format!("{name} {role} in {word} {number}");
            }
        }
        format!("{name} {role}")
    }

    /// The last warning of a node, or the error with which it ended. It may tell why the node does not serve.
    fn last_complaint(&self) -> String {
        let of_nodes = self.trace.iter().rev().filter(|event| event.host < self.nodes.len());
        let mut complaints = of_nodes.filter(|event| matches!(event.event, "log" | "stopped"));
        let last = complaints.find_map(|event| Some((&self.nodes[event.host], event.text("message")?)));
        last.map(|(node, message)| format!("; the last error of {node} was: {message}")).unwrap_or_default()
    }
}
