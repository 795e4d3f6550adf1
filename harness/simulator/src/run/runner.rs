//! Executes a plan in the simulated cluster, and records what happened as an [`Execution`]. The result is a pure
//! function of the plan.
//!
//! [`run`] and [`run_with`] build the cluster (`Run::start`), take it through its phases (`Run::through_all_phases`),
//! and collect the recording (`Run::finish`). The phases are:
//!
//! ```text
//!   set_up ────────► run_load ──────────► heal ─────► HealedRun::end ─────► finish_invariants
//!   the workload's   clients invoke the   the faults  final reads, probes   invariants that still
//!   setup, if any    planned operations   end         that write, and the   wait for an event get
//!                    under faults                     reads again           time to see it
//! ```
//!
//! A phase lets time pass with `Run::advance_until`. That is the loop of the simulation, and it comes after the entry
//! points in this file. One *step* is one simulated millisecond:
//!
//! ```text
//!   ┌─► skip_idle_steps               jump over the steps in which nothing is due
//!   │   advance
//!   │     1. begin_step               set the time
//!   │     2. inject_due_faults        the nemesis begins and ends faults
//!   │     3. run_hosts                nodes and clients run; the invariants see their events
//!   │     4. inject_reactive_faults   faults strike at what a node has just done
//!   │     5. carry_messages           the network delays, drops or delivers each message
//!   │     6. collect_exits            each exit or panic is excused, or becomes a finding
//!   │     7. end_step                 count the step
//!   └── until the phase is over, or its time is up
//! ```
//!
//! | module | content |
//! | --- | --- |
//! | `start` | builds the cluster: hosts, processes and the engine that runs them |
//! | `phases` | the order of the phases, their deadlines, and the report of a cluster that does not recover |
//! | `step` | the parts of a step: the actions of faults, triggers, exits and idle time |
//! | `events` | the trace, and its readers: the invariants and the digest |
//! | `warnings` | trouble that a service has survived, such as the panic of a thread |
//! | `finish`, `execution` | the end of a run, and its recording |
//! | `program_hosts` | the same network, disks and clocks for whole programs, which another package steps |

mod events;
mod execution;
mod finish;
mod phases;
mod program_hosts;
mod start;
mod step;
mod warnings;

use std::rc::Rc;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use shakedown_system::System;
use shakedown_workloads::{Invoke, Workload};

use crate::faults::CLIENTS;
use crate::plan::{Details, Plan, PlanError};
use crate::run::clients::{Holds, Shared, Step, steps_of};
use crate::run::ending::FinalState;
use crate::run::nemesis::Nemesis;
use crate::run::untyped::{self, Begin, Cluster};
use crate::simulation::disk::files::mount::Mounted;
use crate::simulation::engines::{self, Engine};
use crate::simulation::host::host_context::Recording;
pub use crate::simulation::host::host_context::TraceEvent;
use crate::simulation::host::process::Variable;
pub use crate::simulation::host::time::MILLISECOND;
use crate::simulation::host::{Host, ProcessExit, shared};
use crate::simulation::network::fabric::Fabric;
pub use crate::simulation::network::fabric::Passage;
use crate::simulation::network::mailboxes::Mailboxes;
use crate::simulation::trace::tap::Depth;
use events::digest::Digest;
use events::observers::Observers;
use events::trace_file::TraceFile;
use execution::ExitFacts;
use phases::PhaseLimits;
use start::StartedRun;
use start::engine::EngineChoice;
use start::hosts::Machine;
use start::size_limits::SizeLimits;
use step::triggers::Triggers;

pub use crate::simulation::network::kernel::Exchanges;
pub use events::trace_file::{TraceStorage, TraceStore};
pub use execution::{Execution, Finding, SystemCalls};
pub use program_hosts::{ProgramHosts, Wiretap};
pub use start::hosts::names as host_names;
pub(crate) use warnings::SHORTEST_HANG;
pub use warnings::{HUNG_REQUEST, THREAD_PANIC, WARNINGS, is_warning};

/// The name of the finding that the setup of the workload did not complete.
pub const NO_SETUP: &str = "no-setup";

/// The longest jump over idle time, so that the runner checks its own deadlines at least this often.
const LONGEST_SKIP_MS: u64 = 250;

/// Runs a plan against a system. The plan must be [valid](Plan::validate). Nothing is claimed, so the run does not wait
/// for convergence.
///
/// # Errors
/// If the workload does not know an operation of the plan.
pub fn run<S, W>(plan: &Plan, workload: &W, system: S) -> Result<Execution, PlanError>
where
    S: System,
    W: Workload,
    S::Client: Invoke<W>,
{
    let options = Options { plan_hash: &plan.content_hash(), traces: None, depth: None, has_spans: true };
    run_with(plan, workload, FinalState::default(), system, &Supervisor::default(), options)
}

/// Like [`run`], with options. The final reads are repeated until they satisfy `state`, or their
/// time runs out.
pub fn run_with<S, W>(
    plan: &Plan,
    workload: &W,
    state: FinalState,
    system: S,
    supervisor: &Supervisor,
    options: Options<'_>,
) -> Result<Execution, PlanError>
where
    S: System,
    W: Workload,
    S::Client: Invoke<W>,
{
    let operations = steps_of::<W>(plan)?;
    let holds = Holds::new::<W>(&plan.search)?;

    // The types of system and workload are erased here, so that the rest of the runner is compiled only once.
    let system = Rc::new(system);
    let create_client = untyped::client_factory(Rc::clone(&system), workload.clone());
    let cluster: Rc<dyn Cluster> = system;

    let has_setup = !workload.setup().is_empty();
    let limits = PhaseLimits::new(plan, has_setup, state);
    execute(plan, Load { operations, holds, begin: create_client }, limits, &cluster, supervisor, options)
}

/// Executes a plan, independently of the types of system and workload.
fn execute(
    plan: &Plan,
    load: Load,
    limits: PhaseLimits,
    cluster: &Rc<dyn Cluster>,
    supervisor: &Supervisor,
    options: Options<'_>,
) -> Result<Execution, PlanError> {
    let engine = EngineChoice::new(plan, cluster.shares_runtime())?;
    start::check_faults(plan, cluster.as_ref())?;

    let planned_operations = load.operations.iter().map(Vec::len).sum();
    let StartedRun { mut run, driver } = Run::start(plan, engine, load, cluster, supervisor, options);
    run.reserve_for(planned_operations);
    if let Some(depth) = options.depth {
        run.record_content(depth);
    }

    // The phases are a future because one engine, the shared host, needs them to run as a task inside turmoil. With
    // the other engines, the future never waits.
    let all_phases = async move {
        let outcome = run.through_all_phases(limits).await;
        (run, outcome)
    };
    let (run, outcome) = match driver {
        Some(driver) => driver.complete(all_phases),
        None => engines::at_once(all_phases),
    };

    Ok(run.finish(outcome, cluster.as_ref()))
}

impl Run {
    /// The loop of the simulation. It stops before the step `end`, or once `is_over` is true or the run is aborted.
    async fn advance_until(&mut self, end: u64, is_over: impl Fn(&Self) -> bool) {
        while !self.is_aborted && self.step < end && !is_over(self) {
            if self.may_skip_idle_steps() {
                // The end of a skip is exclusive, like `end`.
                let end_of_skip = end.min(self.step + LONGEST_SKIP_MS + 1);
                self.skip_idle_steps(end_of_skip).await;
            }
            self.advance().await;
        }
    }

    /// Simulates one millisecond.
    async fn advance(&mut self) {
        // 1. The time comes first, because every event of this step carries it.
        self.begin_step();

        // 2. Faults come before the hosts, so that a fault that is due now already affects this step. If a kill is to
        //    cut off a node's broadcast halfway, the actions are postponed, because the node must send it first.
        let postponed = self.inject_due_faults();

        // 3. Nodes and clients run. Their events are observed at once, because a fault may be waiting for one of them.
        self.run_hosts().await;

        // 4. What the hosts have sent has not reached the network yet. A fault can therefore still kill a node between
        //    an event, such as its election, and the messages that announce the event.
        self.inject_reactive_faults(postponed);

        // Hosts and faults have both acted now, so the records of what they did to disks and commands are complete.
        self.count_effects();
        self.collect_syncs();

        // 5. The network comes after all faults, so that a partition that began in this step applies to its messages.
        self.carry_messages();

        // 6. Exits come last, and after the remaining events, so that the trace shows what a process did before it
        //    shows that the process stopped.
        self.take_events();
        self.collect_exits();

        // 7. All events of the step are in the trace now, so a long trace can move to its file.
        self.end_step();
    }

    /// The current time, in simulated nanoseconds.
    fn time(&self) -> u64 {
        self.step * MILLISECOND
    }

    /// Adds a finding that fails the run in every mode.
    fn add_finding(&mut self, name: &'static str, sentence: String) {
        self.findings.push(Finding { name, claim: None, sentence, at: self.time() });
    }
}

/// A run in progress: the simulated cluster, and everything that has been recorded so far.
///
/// Hosts are numbered in this order: the system's own nodes, the stand-ins for services on which the system depends,
/// and the hosts of the clients.
struct Run {
    /// Receives the events and the exits of the hosts while they run.
    recording: Recording,
    /// The state that the clients share with the runner, such as the phase and the history.
    shared: Rc<Shared>,
    /// The state that all threads of the hosts share with the runner. Only the harsh simulation has its `chooser`.
    host_facts: Arc<shared::Shared>,
    /// The number of nodes, from the first on, that have a supervisor.
    supervised_nodes: usize,
    /// The number of nodes without the stand-ins.
    own_nodes: usize,
    /// The exits after which a supervisor has started the process again.
    restarts: Vec<ProcessExit>,
    /// For each process, the first panic of a thread of its own. The process survives that, as a real one does.
    thread_panics: FxHashMap<Host, ProcessExit>,
    /// The disk and the clock of each node.
    machines: Vec<Machine>,
    /// Keeps the disks mounted until the run ends.
    _disks: Mounted,
    /// Carries the datagrams.
    mailboxes: Arc<Mailboxes>,
    /// Runs the processes, and carries the data of their connections.
    engine: Box<dyn Engine>,
    /// Decides whether and when each message arrives.
    fabric: Fabric,
    /// Decides when each fault begins and ends. The runner performs its actions.
    nemesis: Nemesis,
    triggers: Triggers,
    size_limits: SizeLimits,
    /// The system's own invariants.
    observers: Observers,
    /// The names of the nodes, with the stand-ins.
    nodes: Vec<String>,
    seed: u64,
    details: Details,
    client_count: usize,
    /// True if the system may stop answering and still be correct.
    may_block: bool,
    /// The current step: simulated milliseconds since the start.
    step: u64,
    /// The idle time that the harsh simulation has skipped.
    skipped_ms: u64,
    /// True once the hosts have run in the current step.
    has_stepped: bool,
    /// The number of times that the disks have written old changes back.
    write_backs: u64,
    /// The events that have not been moved to `trace_file`.
    trace: Vec<TraceEvent>,
    trace_file: Option<TraceFile>,
    /// Creates `trace_file`. `None` if the trace stays in memory.
    trace_store: Option<Arc<dyn TraceStore>>,
    findings: Vec<Finding>,
    /// The details of the findings that are panics or exits.
    exits: Vec<ExitFacts>,
    /// The number of events of each kind.
    reach: FxHashMap<&'static str, u64>,
    digest: Digest,
    /// True if the simulation itself or the workload's setup has failed. No further step is simulated then.
    is_aborted: bool,
}

/// The clients of a run, without the type of its workload.
struct Load {
    /// The planned operations of each client.
    operations: Vec<Vec<Step>>,
    holds: Holds,
    /// Creates a client.
    begin: Begin,
}

/// The way in which the processes of the system's own nodes are started.
#[derive(Clone, Default)]
pub struct Supervisor {
    /// True if a process that exits or returns is started again.
    pub restarts: bool,
    /// The environment variables of each process.
    pub variables: Vec<(String, Variable)>,
}

/// The inputs of a run that do not affect what happens in it.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The result of [`Plan::content_hash`]. Computing it again would add 1 % to the time of a run.
    pub plan_hash: &'a str,
    /// Receives a long trace while it grows. Without a store, the trace stays in memory.
    pub traces: Option<&'a Arc<dyn TraceStore>>,
    /// The content to record in addition to the trace.
    pub depth: Option<Depth>,
    /// False to leave out the causes of datagrams and syncs, which only a page shows.
    pub has_spans: bool,
}

/// The name of a node. All hosts of clients have the same name here.
pub fn host_name(nodes: &[String], host: Host) -> &str {
    nodes.get(host).map_or(CLIENTS, String::as_str)
}
