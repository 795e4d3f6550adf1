//! Real time: a keeper runs the programs of each host, on the clock of this machine. No run repeats, faults need rights
//! and libraries, and the load of the machine may decide a deadline.

mod faketime;
pub(crate) mod timetable;

use std::time::Duration;

use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::json;
use shakedown_checkers::History;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::reproduce::Reproducer;
use shakedown_results::RunRecord;
#[cfg(unix)]
use shakedown_simulator::faults::{Group, Injector, Kind, Need};
use shakedown_simulator::plan::{ClientPlan, Plan, PlanError, Step};
use shakedown_simulator::search::Scenario;
use shakedown_system::Local;
use tokio::time::Instant;

use super::{Draft, RunOnce, Time};
#[cfg(unix)]
use crate::cluster::testbed::{Hosts, NodeRun, PlainHosts, ServerRun};
#[cfg(unix)]
use crate::cluster::{faketime_library, kept_testbed, missing_namespaces, missing_sync_filter};
use crate::definition::HANG_MS;
#[cfg(unix)]
use crate::driver::{Monitor, Notes};
#[cfg(unix)]
use crate::error::{DefinitionError, Error, MachineError};
use crate::pairing::plans::USUAL_FAULTS;
use crate::protocol::starts::Start;
use crate::reduce::repeat::Sampling;
use crate::verdict::Ran;
use crate::workloads::served::Commands;

/// The pause before each start of a repeated test.
const TEST_PAUSE_MS: u64 = 200;

pub(crate) struct RealTime;

impl Time for RealTime {
    fn option(&self) -> &'static str {
        "--simulate=false"
    }

    fn name_suffix(&self) -> &'static str {
        ""
    }

    fn usual_faults(&self) -> Vec<Kind> {
        USUAL_FAULTS.to_vec()
    }

    fn waits_for_restarts(&self) -> bool {
        false
    }

    #[cfg(unix)]
    fn check_fault(&self, kind: Kind) -> Result<(), Error> {
        if !kind.runs_in(Injector::Processes) {
            return Err(DefinitionError::Invalid(format!("{kind} needs --simulate")).into());
        }

        if kind.needs(Need::SyncFilter) {
            if let Some(reason) = missing_sync_filter() {
                let need = format!("{kind} needs a seccomp listener");
                return Err(MachineError::MissingFeature { need, reason }.into());
            }
        } else if kind.needs(Need::Namespaces)
            && let Some(reason) = missing_namespaces()
        {
            return Err(MachineError::MissingFeature { need: format!("{kind} needs namespaces"), reason }.into());
        }
        Ok(())
    }

    #[cfg(unix)]
    fn check_machine(&self, kinds: &[Kind]) -> Result<(), MachineError> {
        if kinds.iter().any(|kind| kind.group() == Group::Clock) {
            faketime_library()?;
        }
        Ok(())
    }

    /// Many machines allow no namespaces. A note explains why faults of the network are left out there.
    fn may_leave_out(&self, kind: Kind) -> bool {
        kind.needs(Need::Namespaces)
    }

    /// One whole fault, and the calm times around it.
    fn shortest_load_ms(&self, fault_ms: u64) -> u64 {
        2 * fault_ms
    }

    fn draw(&self, plan: &mut Plan, draft: &Draft<'_>) {
        // The engine's faults are too short for real servers, so it draws only the operations.
        let nodes = Some(plan.nodes.len() as u32);
        let calm = Scenario { nodes, stop_ms: plan.stop_ms, faults: Some(Vec::new()), ..draft.scenario.clone() };
        let drawn = draft.workload.plan_of_scenario(&calm, plan.seed, draft.system);
        plan.clients = drawn.clients;
        plan.workload.parameters = drawn.workload.parameters;

        timetable::add_timetable(plan, draft.definition, draft.mode, draft.choices);
    }

    /// The tests get a client of their own, so that they hold up no other.
    fn add_tests(&self, plan: &mut Plan, tests: &Commands, chance: &mut Xoshiro256PlusPlus) {
        let starts = (0..plan.stop_ms.div_ceil(TEST_PAUSE_MS)).filter_map(|_| tests.draw(chance));
        let operations = starts.map(|start| Step { after_ms: TEST_PAUSE_MS, operation: json!(start) }).collect();
        plan.clients.push(ClientPlan { operations });
    }

    fn begin_with_test(&self, plan: &mut Plan, start: &Start, _timeout_ms: u64) {
        if let Some(client) = plan.clients.last_mut() {
            client.operations.insert(0, Step { after_ms: 0, operation: json!(start) });
        }
    }

    fn adopt_timetable(&self, _: &mut Plan) {}

    /// Syncs and messages take the time that the machine gives them.
    fn unused_settings(&self, plan: &Plan) -> Vec<&'static str> {
        let mut unused = Vec::new();
        if plan.sync_ms != [0, 0] {
            unused.push("sync_ms");
        }
        if plan.branch.is_some() {
            unused.push("branch");
        }
        unused
    }

    #[cfg(unix)]
    fn has_containers(&self) -> bool {
        false
    }

    #[cfg(unix)]
    fn start_hosts(&self, run: ServerRun<'_>) -> Result<Hosts, Error> {
        kept_testbed::start_hosts(&run)
    }

    #[cfg(unix)]
    fn start_plain_hosts(&self, run: NodeRun<'_>) -> Result<PlainHosts, Error> {
        Ok(kept_testbed::start_plain_hosts(run.recorder)?)
    }

    fn since_launch(&self, launched: Instant, _stepped: Duration) -> Duration {
        launched.elapsed()
    }

    #[cfg(unix)]
    fn start_monitor(&self, launched: Instant) -> Option<Monitor> {
        Some(Monitor::start(launched.into_std()))
    }

    /// Waiting takes as long with probes as without.
    fn pause_between_probes(&self, _planned: Duration, _since_change: Duration) -> Duration {
        Duration::ZERO
    }

    /// The first fault waits for nothing else, and each test must have its first success without faults.
    fn lets_faults_begin(&self, have_all_tests_succeeded: bool) -> bool {
        have_all_tests_succeeded
    }

    fn before_faults(&self) -> Local<'static, ()> {
        Box::pin(async {})
    }

    /// Only the writes during the hang are lost, and only a running server makes any.
    fn has_data_to_lose(&self, is_server_running: bool) -> bool {
        is_server_running
    }

    /// Without a model of the file system, only a disk that hangs can lose data.
    fn hang_before_power_loss(&self, _: &Plan) -> Option<Duration> {
        Some(Duration::from_millis(HANG_MS))
    }

    /// A signal can interrupt a sync on its way to the keeper, which it can't on a real disk.
    fn blame_sync_filter(&self, last_lines: &str) -> Option<&'static str> {
        let last_lines = last_lines.to_lowercase();
        let was_interrupted = ["interrupted system call", "eintr"].iter().any(|text| last_lines.contains(text));
        was_interrupted.then_some("Faults of syncs need a server that repeats a sync after EINTR")
    }

    fn convergence_ms(&self) -> u64 {
        10_000
    }

    /// All packets pass through the router.
    fn lossy_ms(&self, healed_ms: u64, lost: u64) -> u64 {
        if lost == 0 { 0 } else { healed_ms }
    }

    fn is_wary_of_final_reads(&self, _: &Plan) -> bool {
        true
    }

    fn remark_on_progress(&self, _since_launch: Duration) -> String {
        String::new()
    }

    /// A run takes the time that the user has asked for.
    #[cfg(unix)]
    fn announce_cost(&self, _: &Notes, _test: &str, _took: Duration) {}

    fn advice_on_calm(&self) -> &'static str {
        "ask for less time, or use --simulate"
    }

    /// Faults of the clock need libfaketime, which may itself break a server.
    fn run(&self, plan: Plan, run_once: RunOnce<'_>) -> Result<JudgedRun, PlanError> {
        faketime::run_with_controls(plan, run_once)
    }

    fn steps_ahead(&self) -> usize {
        0
    }

    /// Only the report of an exact reduction counts them.
    fn count_probes(&self, _: &mut RunRecord, _: &Plan, _: &History) {}

    /// Only an overload excuses a missed deadline.
    fn excuse_early_end(&self, _: &mut RunRecord, _: &Ran) {}

    /// Nothing watches the messages between servers, or their files.
    fn add_observations(&self, _: &mut RunRecord, _: &Plan, _: &mut Ran) {}

    fn shows_requests_of(&self, operation: u64, proof: &[u64]) -> bool {
        proof.contains(&operation)
    }

    /// One plan gives different runs, so replays and reductions count how often it fails.
    fn reproducer(&self, sampling: &'static Sampling) -> &'static dyn Reproducer {
        sampling
    }
}
