//! Chooses the details of the simulation for a plan. Each is on in half of the plans whose faults it affects, because
//! it replaces a behaviour that exposes other bugs.

use rand::RngExt;
use shakedown_system::ModeInfo;
use shakedown_workloads::Workload;

use crate::chance::Seed;
use crate::plan::{Plan, Simulation};

/// The faults that stop a process.
const STOPPING: [&str; 6] = ["crash", "kill", "power-loss", "wipe", "crash-loop", "rolling-restart"];

/// Switches details on, unless the workload's parameters have no place for them: they are not an object, or the workload
/// refuses other keys.
pub(super) fn draw(plan: &mut Plan, mode: &ModeInfo, workload: &impl Workload, seed: Seed) {
    let is_on = |detail: &str, kinds: &[&str]| {
        plan.faults.iter().any(|fault| kinds.contains(&fault.fault.name())) && seed.stream(detail).random_bool(0.5)
    };
    let simulation = Simulation {
        splits_broadcasts: is_on("simulation/broadcasts", &STOPPING),
        keeps_unsynced_names: is_on("simulation/names", &["power-loss"]),
        twins_lie: mode.endures.contains(&"twin") && is_on("simulation/lies", &["twin"]),
        ..plan.simulation()
    };
    let own = plan.parameters.clone();
    if plan.set_simulation(simulation).is_ok()
        && plan.parameters != own
        && workload.with_parameters(&plan.parameters).is_err()
    {
        plan.parameters = own;
    }
}
