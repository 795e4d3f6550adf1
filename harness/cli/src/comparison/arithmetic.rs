//! Computes the latency of a request from the [path](Path) of its mode, the round trips and the duration of a sync. It
//! looks at no message of the run, so it shows where an implementation waits for more than its protocol needs.

pub(crate) mod words;

use shakedown_checkers::{Operation, Value};
use shakedown_simulator::plan::Deployment;
use shakedown_system::paths::{Leg, Path, Paths, Placement, Quorum};
use shakedown_systems::stores::quorum_cache::ring::Ring;
use shakedown_systems::transactions::two_phase_commit::shard_of;

use crate::comparison::copies;
use crate::comparison::plans::LoadTest;

/// The arithmetic of one run. Nodes are given by their positions, and times in steps of the simulation.
pub(crate) struct Arithmetic<'a> {
    test: &'a LoadTest<'a>,
    paths: Paths,
    /// The region of each node.
    regions: Vec<usize>,
    /// By the regions at both ends.
    round_trips: Vec<Vec<f64>>,
    /// For each client.
    nearest: Vec<usize>,
    leader: usize,
    ring: Ring,
}

/// The places that one request visits.
struct Route {
    region_of_client: usize,
    /// The node that the client asks.
    entry: usize,
    /// The nodes with its keys.
    homes: Vec<usize>,
}

impl<'a> Arithmetic<'a> {
    pub(crate) fn new(
        test: &'a LoadTest<'a>,
        placed: &Deployment,
        nodes: &[String],
        leader: usize,
    ) -> Option<Arithmetic<'a>> {
        let paths = test.paths()?;
        let regions: Vec<usize> = nodes.iter().map(|node| placed.region_of(node)).collect::<Option<_>>()?;
        let clients = 0..test.setting.clients(&test.load.record) as u32;
        let nearest = clients.map(|client| Some(placed.route(nodes, client)?[0])).collect::<Option<_>>()?;

        let local = test.setting.latency_steps().iter().sum();
        let all = || 0..placed.regions.len();
        let round_trips =
            all().map(|from| all().map(|to| placed.rtt(from, to).unwrap_or(local) as f64).collect()).collect();

        let ring = copies::ring(test, placed, nodes)?;
        Some(Arithmetic { test, paths, regions, round_trips, nearest, leader, ring })
    }

    /// The latency without and with the detour of the path, in milliseconds.
    pub(crate) fn latency(&self, operation: Operation<'_>, is_read: bool) -> [f64; 2] {
        let Path { begins_at_leader, legs, on_one_shard, detour } =
            if is_read { self.paths.read } else { self.paths.write };
        let client = operation.process() as usize % self.nearest.len();
        let route = Route {
            region_of_client: client % self.round_trips.len(),
            entry: if begins_at_leader { self.leader } else { self.nearest[client] },
            homes: self.homes(&keys(operation)),
        };
        let time = |legs: &[Leg]| legs.iter().map(|leg| self.time(*leg, &route)).sum::<f64>();

        let legs = match on_one_shard {
            Some(legs) if route.homes.iter().all(|home| *home == route.homes[0]) => legs,
            _ => legs,
        };
        let direct = time(&[Leg::Client]) + time(legs);
        let steps = [direct, direct + detour.map_or(0.0, |(_, legs)| time(legs))];
        steps.map(|steps| steps / self.test.setting.steps_per_ms as f64)
    }

    fn homes(&self, keys: &[u32]) -> Vec<usize> {
        let nodes = self.regions.len();
        match self.paths.placement {
            Placement::Everywhere => (0..nodes).collect(),
            Placement::Shards => keys.iter().map(|key| shard_of(*key, nodes as u8).into()).collect(),
            Placement::Ring { copies, spare, .. } => {
                self.ring.preference(keys[0]).into_iter().take(copies.min(nodes - spare)).map(usize::from).collect()
            }
        }
    }

    fn time(&self, leg: Leg, route: &Route) -> f64 {
        let LoadTest { setting, design, .. } = *self.test;
        let Route { entry, ref homes, .. } = *route;

        match (leg, self.paths.placement) {
            (Leg::Sync, _) => setting.sync_steps.iter().sum::<u64>() as f64 / 2.0,
            (Leg::Heartbeat(period), _) => {
                setting.terms(design).slowdown().to_simulated(period.as_millis() as u64) as f64
            }
            (Leg::Client, _) => self.round_trips[route.region_of_client][self.regions[entry]],
            (Leg::Leader, _) => self.round_trip(entry, self.leader),
            (Leg::Majority, _) => self.of_majority(|node| self.round_trip(self.leader, node)),
            (Leg::ReadQuorum, Placement::Ring { read, .. }) => self.of_quorum(read, route),
            (Leg::WriteQuorum, Placement::Ring { write, .. }) => self.of_quorum(write, route),
            (Leg::Shards | Leg::ReadQuorum | Leg::WriteQuorum, _) => self.of_quorum(Quorum::Of(homes.len()), route),
            (Leg::Acceptors, _) => {
                let votes = homes.iter().map(|shard| {
                    let onwards = self.of_majority(|node| self.round_trip(*shard, node) + self.round_trip(node, entry));
                    (self.round_trip(entry, *shard) + onwards) / 2.0
                });
                votes.fold(0.0, f64::max)
            }
        }
    }

    fn round_trip(&self, from: usize, to: usize) -> f64 {
        if from == to { 0.0 } else { self.round_trips[self.regions[from]][self.regions[to]] }
    }

    fn of_majority(&self, time: impl Fn(usize) -> f64) -> f64 {
        let nodes = self.regions.len();
        slowest_of_fastest(nodes / 2 + 1, (0..nodes).map(time).collect())
    }

    fn of_quorum(&self, quorum: Quorum, route: &Route) -> f64 {
        let in_region =
            |region: usize| Vec::from_iter(route.homes.iter().copied().filter(|node| self.regions[*node] == region));
        let local = Some(in_region(self.regions[route.entry])).filter(|local| !local.is_empty());
        let local = local.as_ref().unwrap_or(&route.homes);
        let time = |size: usize, nodes: &[usize]| {
            slowest_of_fastest(size, nodes.iter().map(|node| self.round_trip(route.entry, *node)).collect())
        };

        match quorum {
            Quorum::Of(size) => time(size, &route.homes),
            Quorum::LocalOne => time(1, local),
            Quorum::Local => time(local.len() / 2 + 1, local),
            Quorum::Each => {
                let copies = (0..self.round_trips.len()).map(in_region).filter(|copies| !copies.is_empty());
                copies.map(|copies| time(copies.len() / 2 + 1, &copies)).fold(0.0, f64::max)
            }
        }
    }
}

fn slowest_of_fastest(count: usize, mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    times[count.min(times.len()) - 1]
}

/// A workload with a single object keeps it under the key 0.
fn keys(operation: Operation<'_>) -> Vec<u32> {
    let number = |key: Option<&Value>| if let Some(Value::Int(key)) = key { *key as u32 } else { 0 };
    let of_step = |step: &Value| if let Value::List(parts) = step { number(parts.get(1)) } else { 0 };

    match (operation.function(), operation.argument()) {
        ("txn", Value::List(steps)) => steps.iter().map(of_step).collect(),
        _ => vec![number(operation.key())],
    }
}

#[cfg(test)]
mod tests;
