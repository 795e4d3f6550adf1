//! Simulated time: the supervisor runs all programs as nodes of the engine's simulation. A plan always gives the same run,
//! and all that programs do is observed. Waiting is free, but each start of a program is costly.

mod plans;

use std::time::Duration;

use rand::{Rng, RngExt};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::json;
use shakedown_checkers::{History, read_rounds};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::reproduce::Reproducer;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{ClientPlan, Plan, PlanError, Step};
use shakedown_simulator::search::programs;
use shakedown_system::Local;
use tokio::time::Instant;

use super::{Draft, RunOnce, Time};
#[cfg(unix)]
use crate::cluster::simulation;
#[cfg(unix)]
use crate::cluster::testbed::{Hosts, NodeRun, PlainHosts, ServerRun};
use crate::definition::HANG_MS;
#[cfg(unix)]
use crate::driver::{Monitor, Notes};
#[cfg(unix)]
use crate::error::{DefinitionError, Error, MachineError};
use crate::pairing::plans::USUAL_FAULTS;
use crate::protocol::starts::Start;
use crate::reduce::repeat::Sampling;
use crate::stacks::WithStacks;
use crate::verdict::{Ran, overload};
use crate::workloads::served::Commands;

/// Beside a client, a test starts before one in this number of its operations.
const OPERATIONS_PER_START: u32 = 24;

pub(crate) struct SimulatedTime;

impl Time for SimulatedTime {
    fn option(&self) -> &'static str {
        "--simulate"
    }

    fn name_suffix(&self) -> &'static str {
        "-simulated"
    }

    /// Simulated TCP has no use for a copy of a packet. The simulation sees which nodes sync, and spares the others their
    /// power losses.
    fn usual_faults(&self) -> Vec<Kind> {
        let kinds = USUAL_FAULTS.map(|kind| if kind == Kind::Duplicate { Kind::Reset } else { kind });
        [&kinds[..], &[Kind::PowerLoss]].concat()
    }

    fn waits_for_restarts(&self) -> bool {
        true
    }

    #[cfg(unix)]
    fn check_fault(&self, kind: Kind) -> Result<(), Error> {
        if !programs::is_simulated(kind) {
            let problem = format!("{kind} is not simulated for programs: choose other --faults, or --simulate=false");
            return Err(DefinitionError::Invalid(problem).into());
        }
        Ok(())
    }

    #[cfg(unix)]
    fn check_machine(&self, _: &[Kind]) -> Result<(), MachineError> {
        simulation::check()
    }

    /// No simulated fault depends on the machine.
    fn may_leave_out(&self, _: Kind) -> bool {
        false
    }

    /// The timeline grows with its faults.
    fn shortest_load_ms(&self, _fault_ms: u64) -> u64 {
        0
    }

    fn draw(&self, plan: &mut Plan, draft: &Draft<'_>) {
        plans::draw(plan, draft);
    }

    fn add_tests(&self, plan: &mut Plan, tests: &Commands, chance: &mut Xoshiro256PlusPlus) {
        plan.clients.iter_mut().for_each(|client| intersperse(client, tests, chance));
    }

    /// The start gets a window of its own on the timeline.
    fn begin_with_test(&self, plan: &mut Plan, start: &Start, timeout_ms: u64) {
        plan.begin_with(json!(start), plan.recovery_ms + 3 * timeout_ms);
    }

    /// The plan gains the turns of threads, and the boundaries at which faults begin.
    fn adopt_timetable(&self, plan: &mut Plan) {
        programs::boundaries::simulate(plan);
    }

    fn unused_settings(&self, _: &Plan) -> Vec<&'static str> {
        Vec::new()
    }

    #[cfg(unix)]
    fn has_containers(&self) -> bool {
        true
    }

    #[cfg(unix)]
    fn start_hosts(&self, run: ServerRun<'_>) -> Result<Hosts, Error> {
        simulation::start_hosts(run)
    }

    #[cfg(unix)]
    fn start_plain_hosts(&self, run: NodeRun<'_>) -> Result<PlainHosts, Error> {
        simulation::start_plain_hosts(run)
    }

    fn since_launch(&self, _launched: Instant, stepped: Duration) -> Duration {
        stepped
    }

    /// A busy machine only makes a run take longer.
    #[cfg(unix)]
    fn start_monitor(&self, _launched: Instant) -> Option<Monitor> {
        None
    }

    /// Each probe starts a program, which would be most of the cost of idle time.
    fn pause_between_probes(&self, planned: Duration, since_change: Duration) -> Duration {
        planned.max(since_change / 4)
    }

    /// The timeline has already waited for the first start of each test.
    fn lets_faults_begin(&self, _have_all_tests_succeeded: bool) -> bool {
        true
    }

    /// What a program printed before its fault must still be read.
    fn before_faults(&self) -> Local<'static, ()> {
        Box::pin(tokio::task::yield_now())
    }

    /// The disk knows which writes are not durable yet, also those of a process that has ended.
    fn has_data_to_lose(&self, _is_server_running: bool) -> bool {
        true
    }

    fn hang_before_power_loss(&self, plan: &Plan) -> Option<Duration> {
        plan.programs()?.hangs_before_power_loss.then_some(Duration::from_millis(HANG_MS))
    }

    /// The supervisor answers syncs itself.
    fn blame_sync_filter(&self, _last_lines: &str) -> Option<&'static str> {
        None
    }

    /// Waiting is cheap here. Go's keepalive finds a dead peer after 150 s, and few backoffs and leases are longer.
    fn convergence_ms(&self) -> u64 {
        180_000
    }

    /// The network counts its losses only at the end of the run.
    fn lossy_ms(&self, healed_ms: u64, _lost: u64) -> u64 {
        healed_ms
    }

    /// A plan with fixed times has a fixed ending too.
    fn is_wary_of_final_reads(&self, plan: &Plan) -> bool {
        plan.timeline().is_some()
    }

    fn remark_on_progress(&self, since_launch: Duration) -> String {
        format!(" ({:.1} s simulated)", since_launch.as_secs_f64())
    }

    #[cfg(unix)]
    fn announce_cost(&self, notes: &Notes, test: &str, took: Duration) {
        notes.estimate(test, took);
    }

    fn advice_on_calm(&self) -> &'static str {
        "ask for less time"
    }

    /// The simulation moves the clocks itself, so one run decides.
    fn run(&self, plan: Plan, run_once: RunOnce<'_>) -> Result<JudgedRun, PlanError> {
        run_once(plan, false)
    }

    /// A replay would draw another pause for the step for which a client was waiting.
    fn steps_ahead(&self) -> usize {
        1
    }

    /// Shrinking can't remove the probes of programs, so each client has one.
    fn count_probes(&self, record: &mut RunRecord, plan: &Plan, history: &History) {
        if record.is_reduced() && fails_after_probes_began(record, history) {
            record.marks.probes = plan.clients.len();
        }
    }

    /// Once the simulation has ended a run, no program can meet a deadline.
    fn excuse_early_end(&self, record: &mut RunRecord, ran: &Ran) {
        if ran.is_cut_short && ran.observations.is_some() {
            overload::withdraw_all_deadlines(record);
        }
    }

    fn add_observations(&self, record: &mut RunRecord, plan: &Plan, ran: &mut Ran) {
        // A run that could not start has none.
        let Some(observations) = ran.observations.take() else { return };

        ran.facts.environment = Some(observations.environment.into());
        if record.verdict == VerdictWord::Invalid && !ran.execution.passages.is_empty() {
            observations.add_to(&mut ran.traffic, plan, &ran.secrets);
        }
    }

    /// Without a proof, any request may be the one that a server has failed on.
    fn shows_requests_of(&self, operation: u64, proof: &[u64]) -> bool {
        proof.is_empty() || proof.contains(&operation)
    }

    /// One run decides on a plan, so the engine replays and reduces it. Further replays take the stacks.
    fn reproducer(&self, _: &'static Sampling) -> &'static dyn Reproducer {
        &WithStacks
    }
}

/// A timeline skips most of its time, so only the operations tell where a start would meet a fault.
fn intersperse(client: &mut ClientPlan, commands: &Commands, chance: &mut impl Rng) {
    for mut step in std::mem::take(&mut client.operations) {
        if chance.random_ratio(1, OPERATIONS_PER_START)
            && let Some(start) = commands.draw(chance)
        {
            client.operations.push(Step { after_ms: std::mem::take(&mut step.after_ms), operation: json!(start) });
        }
        client.operations.push(step);
    }
}

fn fails_after_probes_began(record: &RunRecord, history: &History) -> bool {
    let Some(probes) = history.nemesis().iter().find(|note| note.function == read_rounds::PROBES) else { return false };
    let Some(failure) = record.anomalies.iter().find(|anomaly| anomaly.claimed) else { return false };

    failure.at.is_none() || failure.at > probes.time
}
