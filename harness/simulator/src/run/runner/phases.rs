//! The phases of a simulated run: the setup, the load with its faults, the healing, and the steps of the
//! [ending](crate::run::ending). `Run::through_all_phases` has their order.

mod administration;
mod healing;
mod outage;
mod unanswered;

use shakedown_record::Phases;
use shakedown_record::text::plural;

use super::{NO_SETUP, Run};
use crate::plan::{EndingPlan, Plan};
use crate::run::clients::{Phase, Shared, Unread};
use crate::run::ending::{Ended, Ending, FinalState, NO_RECOVERY, Steps};
use administration::Stuck;

/// In a plan that does not read first, the final reads end when none has succeeded for this time.
const FINAL_READS_MS: u64 = 10_000;
/// A final state that is right within this time deserves no warning.
const QUICK_CONVERGENCE_MS: u64 = 5_000;
/// In the harsh simulation, the setup may take as long as the load, and at least this time.
const SETUP_MS: u64 = 5_000;

/// The part of a plan that decides when each phase ends.
pub(super) struct PhaseLimits {
    /// `None` if the workload has no setup.
    setup_ms: Option<u64>,
    /// The step in which the load ends at the latest.
    stop_ms: u64,
    /// The time that the healed cluster gets for each thing that it must do.
    recovery_ms: u64,
    /// The nodes whose faults end with the load.
    healed: Vec<String>,
    ending: Ending,
    /// See [`EndingPlan::probes_first`].
    probes_first: bool,
    /// True if the messages that faults have delayed arrive at the healing.
    ends_delays: bool,
    final_reads_ms: u64,
}

impl PhaseLimits {
    /// Takes the limits from a plan. `state` decides when the final reads count as right.
    pub(crate) fn new(plan: &Plan, has_setup: bool, state: FinalState) -> PhaseLimits {
        let Plan { stop_ms, recovery_ms, quiet_ms, .. } = *plan;
        let EndingPlan { probes_first, ends_delays, patient, late_ms, .. } = plan.ending;

        let setup_ms = if plan.harsh().is_some() { SETUP_MS.max(stop_ms) } else { recovery_ms };
        let ending = Ending {
            state,
            quiet_ms,
            convergence_ms: recovery_ms,
            setting: ".recovery(…)",
            is_patient: patient,
            suspects_replicas: false,
            is_wary: false,
            open_work_ms: None,
            late_ms,
            late_setting: ".reread_after(…)",
        };

        PhaseLimits {
            setup_ms: if has_setup { Some(setup_ms) } else { None },
            stop_ms,
            recovery_ms,
            healed: plan.healed.clone(),
            ending,
            probes_first,
            ends_delays,
            final_reads_ms: FINAL_READS_MS * u64::from(plan.deployment.timeout_factor),
        }
    }
}

/// The result of all phases.
pub(super) struct Outcome {
    /// The times at which the phases began.
    pub phases: Phases,
    /// What the ending has found.
    pub ended: Ended,
}

impl Run {
    /// Runs the setup, the load with its faults, the healing and the ending, in this order.
    pub(super) async fn through_all_phases(&mut self, limits: PhaseLimits) -> Outcome {
        if let Some(setup_ms) = limits.setup_ms {
            self.set_up(setup_ms).await;
        }

        let begun = self.time();
        self.run_load(&limits).await;

        self.heal(&limits.healed, limits.ends_delays);
        self.allow_chooser_faults(false);
        let healed = self.time();

        let heals_all = limits.healed.len() == self.nodes.len();
        let mut healed_run = HealedRun { run: self, limits: &limits, heals_all, recovered: None, waited_ms: 0 };
        let ended = healed_run.end().await;
        let recovered = healed_run.recovered;

        // An invariant may demand that something happens eventually. That is checked only if all nodes were healed, the
        // cluster served again, and the run reached its final reads.
        let has_final_reads = self.shared.last_round().is_some();
        if heals_all && recovered.is_some() && has_final_reads {
            self.finish_invariants(limits.recovery_ms).await;
        }

        Outcome { phases: Phases { begun, healed, recovered, ended: self.time() }, ended }
    }

    /// Lets the workload prepare its data, without faults. Aborts the run if that does not complete in time.
    async fn set_up(&mut self, limit_ms: u64) {
        self.advance_until(limit_ms, Run::have_clients_finished).await;
        if self.is_aborted || self.have_clients_finished() {
            return;
        }

        let seconds = limit_ms as f64 / 1e3;
        let last_error = self.last_error_clause();
        self.add_finding(NO_SETUP, format!("the setup did not complete within {seconds:.1} s{last_error}"));
        self.is_aborted = true;
    }

    /// Lets the clients invoke their planned operations while the nemesis injects the faults.
    async fn run_load(&mut self, limits: &PhaseLimits) {
        self.shared.enter(Phase::Faults);
        self.allow_chooser_faults(true);

        // Faults end when the clients stop, because a fault has no visible effect on an idle cluster.
        self.advance_until(limits.stop_ms, Run::have_clients_finished).await;

        // The healing would kill a process that is still shutting down after SIGTERM. So a plan that asks for it
        // (`is_patient`) waits until such processes have exited, or their grace period is over.
        if limits.ending.is_patient
            && let Some(end) = self.nemesis.end_of_grace()
        {
            self.advance_until(end, |run| run.nemesis.end_of_grace().is_none()).await;
        }
    }

    /// Switches the faults on or off that the harsh simulation chooses as it runs, beside those of the nemesis.
    fn allow_chooser_faults(&self, are_allowed: bool) {
        if let Some(chooser) = &self.host_facts.chooser {
            chooser.set_faults(are_allowed);
        }
    }

    /// Gives the invariants that still wait for an event up to `limit_ms` to see it, and reports those that remain
    /// unmet. They need that time, because a backoff that began during the faults can outlast the final reads.
    async fn finish_invariants(&mut self, limit_ms: u64) {
        self.advance_until(self.step + limit_ms, |run| !run.observers.are_waiting()).await;
        if !self.is_aborted {
            self.observers.finish(self.time(), &mut self.findings);
        }
    }

    /// True if all clients have finished the current phase.
    fn have_clients_finished(&self) -> bool {
        self.shared.all_finished(self.shared.phase.get())
    }

    /// True if all clients have finished a phase. With `awaits_operator`, no command may be pending either.
    fn is_done_with(&self, phase: Phase, awaits_operator: bool) -> bool {
        if !self.shared.all_finished(phase) {
            return false;
        }
        !awaits_operator || self.shared.commands.pending() == 0
    }

    /// The number of phases that the clients together have yet to finish.
    fn unfinished_phases(&self) -> usize {
        [Phase::Faults, Phase::Recovery, Phase::FinalReads].into_iter().map(|phase| self.shared.unfinished(phase)).sum()
    }

    /// True if it is a failure when the healed cluster does not answer.
    fn must_recover(&self) -> bool {
        !self.is_aborted && !self.may_block
    }
}

/// A run after its healing. It performs the [`Steps`] of the ending in simulated time.
struct HealedRun<'a> {
    run: &'a mut Run,
    limits: &'a PhaseLimits,
    /// False if the plan leaves some nodes faulty. The operator's commands need not succeed then.
    heals_all: bool,
    /// The time at which the cluster served all clients again.
    recovered: Option<u64>,
    /// The sum of the pauses between repeated rounds of reads.
    waited_ms: u64,
}

impl HealedRun<'_> {
    /// Performs the ending that the plan asks for: the final reads, and the *probes*, requests that show that the
    /// cluster accepts writes again.
    async fn end(&mut self) -> Ended {
        let has_final_reads = self.limits.ending.quiet_ms > 0;
        if has_final_reads && !self.limits.probes_first {
            return self.end_with_reads_first().await;
        }

        let may_read = self.probe().await;
        if has_final_reads && may_read {
            self.settle().await;
            self.read_once().await;
        }
        Ended::default()
    }

    /// The usual ending: final reads, then probes that write, then the reads again. The reads come first, because a
    /// write can repair or hide damage.
    async fn end_with_reads_first(&mut self) -> Ended {
        let may_read = self.prepare_first_reads().await;
        if !may_read {
            return Ended::default();
        }

        // `perform` decides the sequence, and calls back into the `Steps` of `self` for each part.
        let mut ended = self.limits.ending.perform(self).await;
        if ended.skipped_probes {
            // Usually the probes prove the recovery. They were skipped because the reads returned a wrong state, and
            // those answers show that the cluster serves again.
            self.recovered = Some(self.run.time());
        }

        if ended.has_converged {
            self.warn_if_slow();
        }
        if let Some(failed_read) = ended.unread.take() {
            ended.unread = self.judge_missing_read(failed_read);
        }
        ended
    }

    /// Waits for the open operations of the load, and undoes what remains of the faults. Returns false if the run
    /// cannot go on to the final reads.
    async fn prepare_first_reads(&mut self) -> bool {
        self.run.shared.enter(Phase::Healed);
        let has_load_completed = self.await_clients(Phase::Faults).await;

        // In a system that may block, some operations never complete. Such a system is read anyway.
        let may_read = has_load_completed || self.run.may_block;
        if self.run.is_aborted || !may_read {
            return false;
        }

        // A node that a fault has removed must rejoin, because reads at a node outside the cluster would be wrong.
        if let Err(stuck) = self.end_remaining_faults().await
            && self.run.must_recover()
        {
            self.end_with_stuck_command(stuck).await;
            return false;
        }
        true
    }

    /// Reports a command of the operator that does not succeed, but only if the cluster serves its clients. Otherwise
    /// `await_recovery` reports the outage, which explains the command too.
    async fn end_with_stuck_command(&mut self, stuck: Stuck) {
        if self.await_recovery().await {
            self.run.report_stuck(stuck, self.limits.recovery_ms);
        }
    }

    /// Warns if the final state of a harsh run took long to converge.
    fn warn_if_slow(&mut self) {
        // A backoff that began during the faults can explain a wait, but only one as long as the faults (`stop_ms`).
        let is_slow = self.waited_ms > self.limits.stop_ms.max(QUICK_CONVERGENCE_MS);
        let is_harsh = self.run.shared.skips_idle_time;
        if is_slow && is_harsh {
            self.run.warn_of_slow_convergence(self.waited_ms);
        }
    }

    /// Handles a final read that never succeeded. Returns the read if it proves no outage but rules out a pass. Returns
    /// `None` if it is ignored, or has become the finding `no-recovery`.
    fn judge_missing_read(&mut self, unread: Unread) -> Option<Unread> {
        // The system owes no answer, or the run has already failed for the lack of one.
        if !self.run.must_recover() || self.recovered.is_none() {
            return None;
        }

        // A read that returns errors at every node does not prove an outage, but it rules out a pass.
        let fails_everywhere = unread.error.is_some() && !unread.is_read_elsewhere;
        if fails_everywhere {
            return Some(unread);
        }

        let seconds = self.limits.recovery_ms as f64 / 1e3;
        self.run.add_finding(NO_RECOVERY, format!("for {seconds:.1} s after the load and any faults, {unread}"));
        None
    }

    /// Lets each client retry its probe. Returns true if all probes succeed in time.
    async fn await_recovery(&mut self) -> bool {
        self.run.shared.begin_probes();
        let has_recovered = self.await_clients(Phase::Recovery).await;
        if has_recovered {
            self.recovered = Some(self.run.time());
        }
        has_recovered
    }

    /// Waits until all clients have finished a phase. If all nodes are healed, the operator's pending commands must
    /// complete too. Returns false if the time runs out, which is a finding for a system that must recover.
    async fn await_clients(&mut self, phase: Phase) -> bool {
        let awaits_operator = self.heals_all;
        let run = &mut *self.run;

        // The operator may have many commands to finish, and the clients many unanswered operations to repeat. The time
        // limit begins again as long as one of them makes progress.
        loop {
            let pending_before = run.shared.commands.pending();
            let answered_before = run.shared.repeats.answered();

            let deadline = run.step + self.limits.recovery_ms;
            run.advance_until(deadline, |run| run.is_done_with(phase, awaits_operator)).await;
            if run.is_done_with(phase, awaits_operator) {
                return true;
            }

            let operator_progresses = run.shared.all_finished(phase) && run.shared.commands.pending() < pending_before;
            let clients_progress = run.shared.repeats.answered() > answered_before;
            if !operator_progresses && !clients_progress {
                break;
            }
        }

        if run.must_recover() {
            self.report_timeout(phase);
        }
        false
    }

    /// Blames the operator's command if the clients have finished the phase, and else the missing recovery.
    fn report_timeout(&mut self, phase: Phase) {
        let limit_ms = self.limits.recovery_ms;
        if self.run.shared.all_finished(phase)
            && let Some(command) = self.run.shared.commands.first()
        {
            self.run.report_stuck(Stuck(command), limit_ms);
        } else {
            let sentence = self.run.describe_missing_recovery(phase, limit_ms);
            self.run.add_finding(NO_RECOVERY, sentence);
        }
    }

    /// Repeats the failed commands that end a fault. Does nothing if the plan leaves some nodes faulty.
    async fn end_remaining_faults(&mut self) -> Result<(), Stuck> {
        if self.heals_all { self.run.end_remaining_faults(self.limits.recovery_ms).await } else { Ok(()) }
    }

    /// Repeats the failed commands that a healed cluster must carry out.
    async fn finish_administration(&mut self) -> Result<(), Stuck> {
        self.end_remaining_faults().await?;
        if self.heals_all && self.run.must_recover() {
            self.run.repeat_required_commands(self.limits.recovery_ms).await?;
        }
        Ok(())
    }

    /// The final reads of a plan that does not read first.
    async fn read_once(&mut self) {
        let run = &mut *self.run;
        run.shared.begin_round(self.limits.final_reads_ms);

        // Usually each client has one phase left, the final reads, so the wait ends after `client_count` phases have
        // finished. In a system that may block, a client can still be in an earlier phase, whose end counts too.
        // Stored runs must replay unchanged, so this rule has to stay.
        let unfinished_at_end = run.unfinished_phases() - run.client_count;
        let is_over = |run: &Run| run.unfinished_phases() <= unfinished_at_end || run.shared.is_round_over();
        run.advance_until(u64::MAX, is_over).await;

        let unfinished = run.shared.unfinished(Phase::FinalReads);
        if run.must_recover() && unfinished > 0 {
            let all = plural(run.client_count, "client");
            run.add_finding(NO_RECOVERY, format!("{unfinished} of {all} did not complete the final reads"));
        }
    }

    /// The step in which the last message in flight arrives, or 0 if there is none. The packets of connections count
    /// only if all nodes are healed.
    fn last_arrival(&self) -> u64 {
        let last_packet = if self.heals_all { self.run.engine.last_arrival() } else { None };
        let last_datagram = self.run.mailboxes.last_arrival();
        last_packet.unwrap_or(0).max(last_datagram.unwrap_or(0))
    }
}

impl Steps for HealedRun<'_> {
    fn shared(&self) -> &Shared {
        &self.run.shared
    }

    fn now_ms(&self) -> u64 {
        self.run.step
    }

    /// Gives the nodes time without requests before a round of reads, so that their replicas can converge.
    async fn settle(&mut self) {
        let ending = &self.limits.ending;
        let follows_probes = self.run.shared.phase.get() == Phase::Recovery;
        if follows_probes {
            self.run.shared.enter(Phase::Quiet);
        } else if ending.state.is_immediate() {
            // No check gives the nodes time to converge, so the reads begin at once.
            return;
        }

        // A fault may have delayed messages by seconds, and replicas may differ until these arrive.
        let after_quiet_time = self.run.step + ending.quiet_ms;
        let after_last_message = self.last_arrival() + ending.quiet_ms / 2;
        self.run.rest_until(after_quiet_time.max(after_last_message)).await;
    }

    async fn pause(&mut self, milliseconds: u64) -> bool {
        self.waited_ms += milliseconds;
        self.run.advance_until(self.run.step + milliseconds, |_| false).await;
        !self.run.is_aborted
    }

    async fn idle(&mut self, milliseconds: u64) -> bool {
        self.run.sleep_until(self.run.step + milliseconds).await;
        !self.run.is_aborted
    }

    async fn read_round(&mut self) {
        // The round has its own deadline, which moves with each read that succeeds.
        self.run.shared.begin_round(self.limits.recovery_ms);
        self.run.advance_until(u64::MAX, |run| run.shared.is_round_over()).await;
    }

    /// Waits until the cluster accepts writes and the operator's commands again. Returns true if reads are to follow.
    async fn probe(&mut self) -> bool {
        if self.await_recovery().await {
            let administration = self.finish_administration().await;
            if let Err(stuck) = administration
                && self.run.must_recover()
            {
                self.run.report_stuck(stuck, self.limits.recovery_ms);
                return false;
            }
        }

        // A system that may block is read even if its probes got no answer.
        let may_read = self.recovered.is_some() || self.run.may_block;
        may_read && !self.run.is_aborted
    }
}
