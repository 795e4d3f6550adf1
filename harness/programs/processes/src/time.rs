//! The differences between real and simulated time. [`Time`] names each of them, `real.rs` and `simulated.rs` give the two
//! answers, and no other module asks which time it is.
//!
//! The system file or `--simulate` chooses the time of new plans. A plan then carries that choice, and its runs follow it.

pub(crate) mod real;
mod simulated;

use std::time::Duration;

use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_checkers::History;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::reproduce::Reproducer;
use shakedown_results::RunRecord;
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::search::Scenario;
use shakedown_system::{Local, ModeInfo, SystemInfo};
use tokio::time::Instant;

#[cfg(unix)]
use crate::cluster::testbed::{Hosts, NodeRun, PlainHosts, ServerRun};
use crate::definition::{Choice, Definition};
#[cfg(unix)]
use crate::driver::{Monitor, Notes};
#[cfg(unix)]
use crate::error::{Error, MachineError};
use crate::pairing::starts::Starts;
use crate::protocol::session::Clients;
use crate::protocol::starts::Start;
use crate::reduce::repeat::Sampling;
use crate::verdict::Ran;
use crate::workloads::served::Commands;

pub(crate) fn choose(is_simulated: bool) -> &'static dyn Time {
    if is_simulated { &simulated::SimulatedTime } else { &real::RealTime }
}

pub(crate) fn of_plan(plan: &Plan) -> &'static dyn Time {
    choose(plan.programs().is_some())
}

impl Definition {
    /// The time of the plans that it draws.
    pub(crate) fn time(&self) -> &'static dyn Time {
        choose(self.is_simulated())
    }

    /// Makes the choice that a stored plan has made, whatever the file says.
    pub(crate) fn take_time_of(&mut self, plan: &Plan) {
        self.set_simulated(plan.programs().is_some());
    }
}

/// A kind of time in which programs run. The methods follow a seed from its plan to its reduced failure.
///
/// Those that need a cluster exist only on Unix.
pub(crate) trait Time: Sync {
    // Names

    /// The option that chooses this time.
    fn option(&self) -> &'static str;

    /// Follows the seed in the name of a run.
    fn name_suffix(&self) -> &'static str;

    // Plans

    /// The kinds of faults that are drawn unless the user lists some.
    fn usual_faults(&self) -> Vec<Kind>;

    /// True if each round of faults waits until all restarted nodes are ready.
    fn waits_for_restarts(&self) -> bool;

    /// Checks that this machine can inject a kind of fault.
    #[cfg(unix)]
    fn check_fault(&self, kind: Kind) -> Result<(), Error>;

    /// Checks that this machine has all else that a run with these faults needs.
    #[cfg(unix)]
    fn check_machine(&self, kinds: &[Kind]) -> Result<(), MachineError>;

    /// True if plans do without a kind that this machine can't inject, unless `--faults` names it.
    fn may_leave_out(&self, kind: Kind) -> bool;

    /// The shortest load that has room for faults of the duration that a system file states.
    fn shortest_load_ms(&self, fault_ms: u64) -> u64;

    /// Adds the operations and the faults to the empty plan of a system file.
    fn draw(&self, plan: &mut Plan, draft: &Draft<'_>);

    /// Adds starts of the user's repeated tests beside the operations of the clients.
    fn add_tests(&self, plan: &mut Plan, tests: &Commands, chance: &mut Xoshiro256PlusPlus);

    /// Puts the start of a test before the first fault. `timeout_ms` is the limit of that test.
    fn begin_with_test(&self, plan: &mut Plan, start: &Start, timeout_ms: u64);

    /// Completes a plan whose operations and faults already have fixed times, as those of Maelstrom's tests do.
    fn adopt_timetable(&self, plan: &mut Plan);

    /// The settings of a plan that only the other time uses.
    fn unused_settings(&self, plan: &Plan) -> Vec<&'static str>;

    // Hosts

    /// True if each host is like a container: it has one user, and can have an image and volumes.
    #[cfg(unix)]
    fn has_containers(&self) -> bool;

    /// Starts the hosts of a system file's servers and clients.
    #[cfg(unix)]
    fn start_hosts(&self, run: ServerRun<'_>) -> Result<Hosts, Error>;

    /// Starts a host for each of Maelstrom's nodes.
    #[cfg(unix)]
    fn start_plain_hosts(&self, run: NodeRun<'_>) -> Result<PlainHosts, Error>;

    // The clock

    /// The time since a run was launched. `stepped` is the sum of the steps that a simulation has taken since.
    fn since_launch(&self, launched: Instant, stepped: Duration) -> Duration;

    /// Starts to watch the load of the machine, if that can change a run.
    #[cfg(unix)]
    fn start_monitor(&self, launched: Instant) -> Option<Monitor>;

    /// The least pause between two runs of the command `leader`. `planned` is the plan's, and `since_change` the time since
    /// a fault or a role has changed.
    fn pause_between_probes(&self, planned: Duration, since_change: Duration) -> Duration;

    // Faults

    /// True if the success of a test lets the first fault begin.
    fn lets_faults_begin(&self, have_all_tests_succeeded: bool) -> bool;

    /// Ends when the faults that are due may strike.
    fn before_faults(&self) -> Local<'static, ()>;

    /// True if a power loss can take data from a node that is set up.
    fn has_data_to_lose(&self, is_server_running: bool) -> bool;

    /// The time for which a disk hangs before its power fails.
    fn hang_before_power_loss(&self, plan: &Plan) -> Option<Duration>;

    /// Advice for a server that has exited with these lines, if the way in which syncs are intercepted may be the cause.
    fn blame_sync_filter(&self, last_lines: &str) -> Option<&'static str>;

    // The ending

    /// The default time to converge, once messages flow again.
    fn convergence_ms(&self) -> u64;

    /// The time before the healing in which TCP may have lost packets. `lost` counts those that the router has dropped.
    fn lossy_ms(&self, healed_ms: u64, lost: u64) -> u64;

    /// See [`Ending::is_wary`](shakedown_simulator::run::ending::Ending::is_wary).
    fn is_wary_of_final_reads(&self, plan: &Plan) -> bool;

    // Notes

    /// Follows the real time in a note on the progress of a run.
    fn remark_on_progress(&self, since_launch: Duration) -> String;

    /// Announces the cost of a run, from the real time that the first success of a repeated test took.
    #[cfg(unix)]
    fn announce_cost(&self, notes: &Notes, test: &str, took: Duration);

    /// Advice for a run whose programs have asked for so much calm that most faults were dropped.
    fn advice_on_calm(&self) -> &'static str;

    // Verdicts

    /// Runs the plan of a system file, and any other plans that its verdict needs.
    fn run(&self, plan: Plan, run_once: RunOnce<'_>) -> Result<JudgedRun, PlanError>;

    /// The number of steps beyond its last invoked one that each client needs in the plan of a prolonged run.
    fn steps_ahead(&self) -> usize;

    /// Records the liveness checks that the reduced failure of a system file needs.
    fn count_probes(&self, record: &mut RunRecord, plan: &Plan, history: &History);

    /// Withdraws the failures that the early end of a run explains.
    fn excuse_early_end(&self, record: &mut RunRecord, ran: &Ran);

    /// Adds what was observed below the programs to the record and to the traffic.
    fn add_observations(&self, record: &mut RunRecord, plan: &Plan, ran: &mut Ran);

    /// True if a diagram that has no room for all requests shows those of this operation.
    fn shows_requests_of(&self, operation: u64, proof: &[u64]) -> bool;

    // Failures

    /// Replays and reduces plans. `sampling` suits these programs if their runs differ.
    fn reproducer(&self, sampling: &'static Sampling) -> &'static dyn Reproducer;
}

/// All that the plan of a system file is drawn from, besides its seed.
pub(crate) struct Draft<'a> {
    pub definition: &'a Definition,
    pub system: &'a SystemInfo,
    pub mode: &'a ModeInfo,
    pub scenario: &'a Scenario,
    pub choices: &'a [Choice<'a>],
    pub starts: &'a Starts<'a>,
    pub workload: &'a dyn Clients,
}

/// Runs a plan and judges it. With `true`, the servers read the date through libfaketime.
pub(crate) type RunOnce<'a> = &'a dyn Fn(Plan, bool) -> Result<JudgedRun, PlanError>;
