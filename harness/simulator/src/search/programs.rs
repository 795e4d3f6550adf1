//! Draws the plans of simulated programs. A step of a program costs a hundred times that of a built-in system, so a plan
//! has few operations, each near a fault, and waits for conditions instead of times.
//!
//! ```text
//!   style ──► episodes ──► a timeline: faults, windows, and slots ──► operations for the slots
//! ```

pub mod boundaries;
mod episodes;
mod operations;
mod script;
mod style;

use rand::RngExt;
use shakedown_workloads::Workload;

use super::{Scenario, pick};
use crate::faults::{Injector, Kind};
use crate::plan::{DiskSpec, Machines, Offer, Plan, Runner, SimulatedPrograms, SwitchSpec, Timeline};
use crate::simulation::chance::Seed;
use crate::simulation::scheduling::choices::{Chance, ChoiceKind};
use episodes::Episodes;
use operations::Supply;
use style::Style;
pub use style::THEME_COUNT;

const MAX_PERCENT: u8 = 10;
const LONGEST_WAIT_MS: u16 = 8;
/// Runtimes start a worker for each CPU, and more workers make a run dearer.
const CPUS: [u8; 4] = [1, 2, 2, 4];
/// Go takes the CPU from a thread only after 10 ms.
const LONGEST_PARK_MS: u16 = 30;

/// A delete also hides the loss of the write before it, so some seeds have none.
const SHARE_WITH_DELETES: f64 = 0.6;

/// The steps that the load of a run may cost, for each second of its scenario and each operation that that asks for.
const STEPS_PER_SECOND: u64 = 20_000;
const STEPS_PER_OPERATION: u64 = 200;
/// The interval of the command `leader`, in a plan whose faults aim at the leader and in any other.
const AIMING_LEADER_MS: u64 = 300;
const IDLE_LEADER_MS: u64 = 2_400;

/// The settings of a system file from which plans are drawn.
pub struct Programs {
    pub faults: Vec<Candidate>,
    /// True if the user has listed the faults, and so wants the first one half of the time.
    pub are_listed: bool,
    /// The nodes that have clients, in the order of these.
    pub serving: Vec<String>,
    /// The longest wait for a leader. `None` if no command tells the leader.
    pub leader_ms: Option<u64>,
    pub has_failover: bool,
    pub fault_ms: Option<u64>,
    pub overlap: Option<bool>,
    /// The time after which a client gives up.
    pub timeout_ms: u64,
    /// `None` if each seed may draw the number.
    pub clients: Option<u32>,
    pub disk: DiskSpec,
    pub load: Load,
    /// True if a power loss was not asked for. It is then only for nodes that sync.
    pub spares_unsynced: bool,
    /// See [`Timeline::with_data`].
    pub with_data: Vec<String>,
    /// See [`Timeline::stock`].
    pub stock: Vec<String>,
    /// True for a key-value workload, whose values may be texts of any size.
    pub has_sizes: bool,
    /// True if the claims can be judged with deletes.
    pub may_delete: bool,
}

/// The size of an operation.
#[derive(Clone, Copy, PartialEq)]
pub enum Load {
    Requests,
    /// Each starts a program, which makes many requests.
    Commands,
    /// The caller adds a command that starts only once. The faults must spread over its time.
    OneCommand,
}

/// A fault that may be drawn.
#[derive(Clone, PartialEq)]
pub struct Candidate {
    pub kind: Kind,
    /// The nodes of its role, if it has one.
    pub role: Option<Vec<String>>,
    pub command: Option<Command>,
}

/// A fault of the user's.
#[derive(Clone, PartialEq)]
pub struct Command {
    pub name: String,
    /// True if its node is down meanwhile.
    pub stops: bool,
    /// True if it neither stops its node nor has an `undo`, as a compaction. It may then be cut short and run again.
    pub is_maintenance: bool,
    /// True if another node may be killed briefly while it runs.
    pub overlaps: bool,
}

/// True if the simulation has this fault for the programs of a system file.
pub fn is_simulated(kind: Kind) -> bool {
    match kind {
        Kind::ClockDrift | Kind::ClockFreeze | Kind::LateMessage | Kind::Stall | Kind::Reset => true,
        Kind::Rot | Kind::Truncate => false,
        _ => kind.runs_in(Injector::Processes),
    }
}

impl Programs {
    /// Adds the faults and the operations to a plan that has its seed, its nodes and the times of its ending.
    pub fn draw<W: Workload>(&self, plan: &mut Plan, scenario: &Scenario, workload: &W) {
        let workload = workload.varied(&mut Seed(plan.seed).stream("workload"));
        plan.workload.name = workload.name().to_owned();
        plan.workload.parameters = workload.parameters();
        self.draw_with(plan, scenario, &workload);
    }

    fn draw_with(&self, plan: &mut Plan, scenario: &Scenario, supply: &dyn Supply) {
        let seed = Seed(plan.seed);
        let clients = self.clients.or(self.faults.is_empty().then_some(scenario.clients));
        let style = Style::draw(self, plan.seed, clients);

        let has_reads = operations::has_reads(supply, seed, style.clients);
        let mut script = Episodes::new(self, &style, plan, has_reads).draw(scenario);
        plan.clients = operations::fill(&mut script, &style, seed, supply);
        plan.stop_ms = script.now_ms;
        plan.faults = script.faults;

        let operations = scenario.operations.unwrap_or(0) as u64 * u64::from(style.clients);
        let budget = scenario.stop_ms * STEPS_PER_SECOND / 1_000 + operations * STEPS_PER_OPERATION;
        let leader_ms = if style.aims_at_leader { AIMING_LEADER_MS } else { IDLE_LEADER_MS };
        let timeline = Timeline {
            windows: script.windows,
            budget: Some(budget),
            leader_ms,
            spares_unsynced: self.spares_unsynced,
            with_data: self.with_data.clone(),
            stock: self.stock.clone(),
            gives_up_after: None,
        };
        plan.workload.values.offer = self.has_sizes.then(|| Offer {
            most_bytes: style.most_bytes,
            deletes: self.may_delete && seed.stream("has deletes").random_bool(SHARE_WITH_DELETES),
        });

        plan.latency_ms = [1, seed.stream("latency").random_range(1..=3)];
        draw_machines(plan, self.disk);
        plan.edit_programs(|programs| programs.timeline = Some(timeline));
        draw_preemptions(plan, if style.is_crowded { 1.0 } else { 0.7 });
        if style.switches {
            plan.edit_programs(|programs| {
                programs.cpus = programs.cpus.max(Some(2));
                programs.switches = Some(SwitchSpec { longest_ms: LONGEST_PARK_MS, sites: None, mappings: true });
            });
        }
    }
}

fn draw_machines(plan: &mut Plan, disk: DiskSpec) {
    let cpus = pick(&CPUS, &mut Seed(plan.seed).stream("cpus"));
    let machines = Machines { disk, ..Machines::default() };
    plan.runner = Runner::Programs(SimulatedPrograms { machines, cpus: Some(cpus), ..SimulatedPrograms::default() });
    plan.sync_ms = [1, pick(&[1, 3, 8], &mut Seed(plan.seed).stream("syncs"))];
}

/// Only a share of the plans has preemptions, because these can also hide a bug.
fn draw_preemptions(plan: &mut Plan, share: f64) {
    let random = &mut Seed(plan.seed).stream("programs");
    if random.random_bool(share) {
        let percent = pick(&[1, 3, MAX_PERCENT], random);
        let wait_ms = [0, pick(&[0, 2, LONGEST_WAIT_MS], random)];
        plan.edit_machines(|machines| {
            machines.chances.push(Chance { kind: ChoiceKind::Preemption, percent, after: None, wait_ms })
        });
    }
}

/// A program makes many calls for each request, so more or longer preemptions would make it miss its deadlines.
pub fn limit_preemptions(machines: &mut Machines) {
    for chance in &mut machines.chances {
        chance.percent = chance.percent.min(MAX_PERCENT);
        chance.wait_ms = [0, chance.wait_ms[1].min(LONGEST_WAIT_MS)];
    }
}

#[cfg(test)]
mod tests;
