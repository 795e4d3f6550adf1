//! Aims faults at whole regions.

use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::faults::{FaultKind, is_of_clients};
use crate::plan::{LASTING_MS, Plan, Region};
use crate::simulation::chance::Seed;

/// Makes half of the partitions between nodes cut off one region with its clients. The first `own` nodes are those of
/// the system itself.
///
/// Partitions of a role or a stand-in keep their target. So do lasting ones, which must match [`Plan::healed`].
pub(crate) fn cut_off(plan: &mut Plan, own: usize) {
    let regions = &plan.deployment.regions;
    let populated: Vec<&Region> = regions.iter().filter(|region| !region.nodes.is_empty()).collect();
    if populated.len() < 2 {
        return;
    }

    for fault in plan.faults.iter_mut().filter(|fault| fault.lasts_ms < LASTING_MS) {
        let FaultKind::Partition(partition) = &mut fault.fault else { continue };
        if !partition.sides.iter().flatten().all(|name| plan.nodes[..own].contains(name) || is_of_clients(name)) {
            continue;
        }

        let mut chance = Seed(fault.seed).stream("region");
        if chance.random_bool(0.5) {
            let lost = *populated.choose(&mut chance).expect("there are two regions");
            let others = regions.iter().filter(|other| *other != lost);
            partition.sides = vec![hosts(lost), others.flat_map(hosts).collect()];
        }
    }
}

fn hosts(region: &Region) -> Vec<String> {
    [&region.nodes[..], &[region.clients()]].concat()
}
