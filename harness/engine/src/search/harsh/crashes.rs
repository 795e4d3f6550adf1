//! Replaces the faults of a plan by short crashes at the boundaries of the disk. Between them the service runs undisturbed,
//! so that it gets as far as its next compaction.

use super::ServiceProfile;
use crate::faults::{Kind, THERE};
use crate::plan::spec::FaultSpec;
use crate::plan::{Moment, Plan, SearchSetting, Trigger};
use crate::search::swarm::{pick, spread};
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;

const KINDS: [Kind; 3] = [Kind::Kill, Kind::PowerLoss, Kind::PowerLoss];
const PERIOD_MS: usize = 300;

pub fn replace(service: &ServiceProfile, plan: &mut Plan, faults: &mut Vec<FaultSpec>) {
    let possible = service.possible(plan);
    let kinds: Vec<Kind> = KINDS.into_iter().filter(|kind| possible.contains(kind)).collect();
    if kinds.is_empty() {
        return;
    }

    faults.clear();
    let mut triggers = Vec::new();
    for (id, after_ms) in (0..).zip((plan.stop_ms / 20..plan.stop_ms).step_by(PERIOD_MS)) {
        let name = format!("boundary-{}", id + 1);
        let seed = Seed(plan.seed).below(&name);
        let chance = &mut seed.stream("crash");

        let begins = Moment::On { on: name.clone(), node: None, nth: 1, plus_ms: pick(&[0, 0, 0, 1, 3], chance) };
        let fault = service.fault_of(&THERE.to_owned(), pick(&kinds, chance), chance);
        faults.push(FaultSpec::new(id, seed.0, begins, spread(1..=10, chance), fault));
        triggers.push(Trigger { name, after_ms, boundary: Boundary::Disk, seed: seed.0 });
    }

    let limits_seed = Some(plan.seed);
    plan.healed = plan.nodes.clone();
    plan.change_search(|search| *search = SearchSetting { triggers, limits_seed, ..SearchSetting::default() });
}
