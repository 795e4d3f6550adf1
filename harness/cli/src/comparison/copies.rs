//! Counts the copies of the data that a failure takes.

use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::comparison::Copies;
use shakedown_simulator::faults::FaultKind;
use shakedown_simulator::plan::{Deployment, Plan};
use shakedown_system::Mechanism;
use shakedown_system::paths::Placement;
use shakedown_systems::stores::quorum_cache::ring::{Ring, VIRTUAL_NODES};

use crate::comparison::plans::LoadTest;

/// This many keys reach nearly every combination of nodes on a ring.
const SAMPLED_KEYS: u32 = 1_000;

/// Returns `None` if the failure takes no node, or if the system does not say where its copies are.
pub(crate) fn count(judged: &JudgedRun, test: &LoadTest<'_>) -> Option<Copies> {
    let nodes = &judged.plan.nodes;
    let kill = judged.record.applied_faults.iter().find(|fault| fault.kind == "kill");
    let lost_hosts = kill.map(|kill| &kill.targets).or_else(|| smaller_side(&judged.plan))?;
    let is_lost = |node: usize| lost_hosts.contains(&nodes[node]);

    let holders = holders(judged, test)?;
    let losses = || holders.iter().map(|of_key| of_key.iter().filter(|node| is_lost(**node)).count());

    let mut copies = Copies::default();
    copies.all = holders.first()?.len();
    copies.lost = losses().max()?;
    copies.differs_by_key = losses().min() != Some(copies.lost);
    copies.witness_lost = test.design.has_witness().then(|| is_lost(nodes.len() - 1));
    Some(copies)
}

/// The hosts on the side of the plan's partition that has fewer nodes, or in the half that is cut off.
pub(crate) fn smaller_side(plan: &Plan) -> Option<&Vec<String>> {
    let nodes = |side: &&Vec<String>| side.iter().filter(|host| plan.nodes.contains(host)).count();
    plan.faults.iter().find_map(|fault| match &fault.fault {
        FaultKind::Partition(partition) => partition.sides.iter().min_by_key(nodes),
        _ => None,
    })
}

/// The groups of nodes that store the same keys, by their positions.
fn holders(judged: &JudgedRun, test: &LoadTest<'_>) -> Option<Vec<Vec<usize>>> {
    let nodes = judged.plan.nodes.len();
    if test.design.has_lock() {
        return None;
    }
    if test.design.has_witness() {
        return Some(vec![(0..nodes - 1).collect()]);
    }
    if let Some(Placement::Ring { copies, spare, .. }) = test.design.paths.map(|paths| paths.placement) {
        return holders_on_ring(judged, test, copies.min(nodes - spare));
    }

    match test.design.mechanism {
        Some(Mechanism::AtomicCommit { .. } | Mechanism::Compensation) => {
            Some((0..nodes).map(|shard| vec![shard]).collect())
        }
        _ => (test.mode.properties.copies? >= nodes).then(|| vec![(0..nodes).collect()]),
    }
}

/// The ring on which `quorum-cache` places its keys. Returns `None` if a node is in no region.
pub(crate) fn ring(test: &LoadTest<'_>, deployment: &Deployment, nodes: &[String]) -> Option<Ring> {
    let ring = Ring::new(&(0..nodes.len() as u8).collect(), VIRTUAL_NODES);
    // Without `--regions`, the regions of a deployment are only the sides of a partition.
    if test.setting.regions.is_none() {
        return Some(ring);
    }

    Some(ring.over_zones(nodes.iter().map(|node| deployment.region_of(node)).collect::<Option<_>>()?))
}

fn holders_on_ring(judged: &JudgedRun, test: &LoadTest<'_>, copies: usize) -> Option<Vec<Vec<usize>>> {
    let ring = ring(test, &judged.plan.deployment, &judged.plan.nodes)?;
    let keys = 0..test.load.record.keys.unwrap_or(1).min(SAMPLED_KEYS);
    Some(keys.map(|key| ring.preference(key).into_iter().take(copies).map(usize::from).collect()).collect())
}
