//! A schedule of short crashes at the boundaries of the disk. Between them the service runs undisturbed,
//! so that it gets as far as its next compaction.

use super::Generator;
use crate::faults::{Kind, THERE};
use crate::plan::{Fault, Onset, Plan, Trigger};
use crate::search::swarm::{pick, spread};
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;

pub(crate) const KINDS: [Kind; 3] = [Kind::Kill, Kind::PowerLoss, Kind::PowerLoss];
const PERIOD_MS: usize = 300;

impl Generator<'_> {
    pub(crate) fn add_disk_crashes(&self, plan: &mut Plan, kinds: &[Kind]) {
        for (id, after_ms) in (0..).zip((plan.stop_ms / 20..plan.stop_ms).step_by(PERIOD_MS)) {
            let name = format!("boundary-{}", id + 1);
            let seed = Seed(plan.seed).below(&name);
            let chance = &mut seed.stream("crash");

            let begins = Onset::On { on: name.clone(), node: None, nth: 1, plus_ms: pick(&[0, 0, 0, 1, 3], chance) };
            let fault = self.fault_of(&THERE.to_owned(), pick(kinds, chance), chance);
            plan.faults.push(Fault::new(id, seed.0, begins, spread(1..=10, chance), fault));
            plan.search.triggers.push(Trigger { name, after_ms, boundary: Boundary::Disk, seed: seed.0, call: None });
        }

        plan.search.limits_seed = Some(plan.seed);
    }
}
