//! Moves a plan with a fixed timetable into the harsh simulation, as Maelstrom's tests have one. It keeps its operations
//! and faults, and gains the turns of threads, and the boundaries at which faults begin.

use super::{draw_machines, draw_preemptions};
use crate::faults::Kind;
use crate::plan::{DiskSpec, Onset, Plan, Trigger};
use crate::search::pick;
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;

/// Such a run has few faults, so one whose boundary does not come begins at the next multiple of this time.
pub(crate) const PATIENCE_MS: u64 = 300;
const BOUNDARIES: [Boundary; 5] = [Boundary::Send, Boundary::Send, Boundary::Receive, Boundary::Disk, Boundary::Disk];

pub fn simulate(plan: &mut Plan) {
    draw_machines(plan, DiskSpec::USUAL);
    draw_preemptions(plan, 0.75);

    // Such seeds come in pairs, because the kinds of faults alternate.
    if plan.seed % 4 >= 2 && plan.stop_ms >= 3 * PATIENCE_MS {
        move_faults_to_boundaries(plan);
    } else {
        let loses_power = plan.faults.iter().any(|fault| fault.kind() == Kind::PowerLoss);
        plan.edit_programs(|programs| programs.hangs_before_power_loss = loses_power);
    }
}

/// From its planned time on, each fault waits for a boundary of the first node that it names.
fn move_faults_to_boundaries(plan: &mut Plan) {
    for fault in &mut plan.faults {
        let Onset::At { at_ms } = fault.begins else { continue };
        let name = format!("boundary-{}", fault.id + 1);
        let node = fault.names().find(|name| plan.nodes.contains(name)).cloned();
        let boundary = pick(&BOUNDARIES, &mut Seed(fault.seed).stream("boundary"));

        fault.begins = Onset::On { on: name.clone(), node, nth: 1, plus_ms: 0 };
        // The time of the nemesis is that of the last complete step.
        let after_ms = at_ms.saturating_sub(1);
        plan.search.triggers.push(Trigger { name, after_ms, boundary, seed: fault.seed, call: None });
    }
}
