//! Moves a plan of programs into the harsh simulation. It keeps its operations and faults, and gains what only a
//! simulation can choose: the turns of threads, and the boundaries at which faults begin.

use rand::RngExt;

use super::pick;
use crate::plan::spec::{EngineSpec, Harsh, RunSpec};
use crate::plan::{Moment, Trigger};
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;
use crate::simulation::scheduling::choices::{Chance, ChoiceKind};

/// True for the seeds whose faults begin at boundaries. They come in pairs, because the kinds of faults alternate.
pub fn strikes_at_boundaries(seed: u64) -> bool {
    seed % 4 >= 2
}

pub fn simulate(plan: &mut RunSpec) {
    let random = &mut Seed(plan.seed).stream("programs");

    // Some plans lack preemptions, because these can also hide a bug.
    let mut harsh = Harsh::default();
    if random.random_ratio(3, 4) {
        let percent = pick(&[1, 3, 10], random);
        let wait_ms = [0, pick(&[0, 2, 8], random)];
        harsh.chances.push(Chance { kind: ChoiceKind::Preemption, percent, after: None, wait_ms });
    }
    plan.engine = EngineSpec::Harsh(harsh);

    if strikes_at_boundaries(plan.seed) {
        move_faults_to_boundaries(plan);
    }
}

/// From its planned time on, each fault waits for a message of the first node that it names.
fn move_faults_to_boundaries(plan: &mut RunSpec) {
    for fault in &mut plan.faults {
        let Moment::At { at_ms } = fault.begins else { continue };
        let name = format!("boundary-{}", fault.id + 1);
        let node = fault.names().find(|name| plan.nodes.contains(name)).cloned();
        let boundary =
            pick(&[Boundary::Send, Boundary::Send, Boundary::Receive], &mut Seed(fault.seed).stream("boundary"));

        fault.begins = Moment::On { on: name.clone(), node, nth: 1, plus_ms: 0 };
        plan.search.triggers.push(Trigger { name, after_ms: at_ms, boundary, seed: fault.seed });
    }
}
