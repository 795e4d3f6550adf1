//! Moves a plan of programs into the harsh simulation. It keeps its operations and faults, and gains what only a
//! simulation can choose: the turns of threads, and the boundaries at which faults begin.

use rand::RngExt;

use super::pick;
use crate::faults::{Kind, Runner};
use crate::plan::spec::{DiskSpec, EngineSpec, Harsh, RunSpec};
use crate::plan::{Moment, Trigger};
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;
use crate::simulation::scheduling::choices::{Chance, ChoiceKind};

/// A run of programs has few faults, so one whose boundary does not come begins at the next multiple of this time.
pub const PATIENCE_MS: u64 = 300;
const BOUNDARIES: [Boundary; 5] = [Boundary::Send, Boundary::Send, Boundary::Receive, Boundary::Disk, Boundary::Disk];
const MOST_PERCENT: u8 = 10;
const LONGEST_WAIT_MS: u16 = 8;
/// Runtimes start a worker for each CPU, and more workers make a run dearer.
const CPUS: [u8; 4] = [1, 2, 2, 4];

/// True if the simulation has this fault for the programs of a system file.
pub fn is_simulated(kind: Kind) -> bool {
    match kind {
        Kind::ClockDrift | Kind::ClockFreeze | Kind::LateMessage | Kind::Stall | Kind::Reset => true,
        Kind::Rot | Kind::Truncate => false,
        _ => kind.runs_in(Runner::Processes),
    }
}

/// True if the faults of a drawn plan begin at boundaries. Such seeds come in pairs, because the kinds of faults alternate.
pub fn strikes_at_boundaries(plan: &RunSpec) -> bool {
    plan.seed % 4 >= 2 && plan.stop_ms >= 3 * PATIENCE_MS
}

pub fn simulate(plan: &mut RunSpec, disk: DiskSpec) {
    let random = &mut Seed(plan.seed).stream("programs");
    let cpus = pick(&CPUS, &mut Seed(plan.seed).stream("cpus"));
    let mut harsh = Harsh { cpus: Some(cpus), disk: Some(disk), ..Harsh::default() };

    // Some plans lack preemptions, because these can also hide a bug.
    if random.random_ratio(3, 4) {
        let percent = pick(&[1, 3, MOST_PERCENT], random);
        let wait_ms = [0, pick(&[0, 2, LONGEST_WAIT_MS], random)];
        harsh.chances.push(Chance { kind: ChoiceKind::Preemption, percent, after: None, wait_ms });
    }
    // A hang would move a power loss away from its boundary.
    harsh.hangs_before_power_loss =
        plan.faults.iter().any(|fault| fault.kind() == Kind::PowerLoss) && !strikes_at_boundaries(plan);
    plan.engine = EngineSpec::Harsh(harsh);
    plan.sync_ms = [1, pick(&[1, 3, 8], random)];

    if strikes_at_boundaries(plan) {
        move_faults_to_boundaries(plan);
    }
}

/// A program makes many calls for each request, so more or longer preemptions would make it miss its deadlines.
pub(crate) fn limit_preemptions(harsh: &mut Harsh) {
    for chance in &mut harsh.chances {
        chance.percent = chance.percent.min(MOST_PERCENT);
        chance.wait_ms = [0, chance.wait_ms[1].min(LONGEST_WAIT_MS)];
    }
}

/// From its planned time on, each fault waits for a boundary of the first node that it names.
pub fn move_faults_to_boundaries(plan: &mut RunSpec) {
    for fault in &mut plan.faults {
        let Moment::At { at_ms } = fault.begins else { continue };
        let name = format!("boundary-{}", fault.id + 1);
        let node = fault.names().find(|name| plan.nodes.contains(name)).cloned();
        let boundary = pick(&BOUNDARIES, &mut Seed(fault.seed).stream("boundary"));

        fault.begins = Moment::On { on: name.clone(), node, nth: 1, plus_ms: 0 };
        // The time of the nemesis is that of the last complete step.
        plan.search.triggers.push(Trigger { name, after_ms: at_ms.saturating_sub(1), boundary, seed: fault.seed });
    }
}
