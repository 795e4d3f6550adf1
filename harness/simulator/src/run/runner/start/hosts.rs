//! Creates the hosts of a run: one for each node, and one for all clients, for each half or for each region.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use shakedown_system::Clock;

use crate::faults::{CLIENTS, HALVES};
use crate::plan::{Plan, Region};
use crate::simulation::chance::Seed;
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::host::second_process::SecondProcess;
use crate::simulation::host::time;
use crate::simulation::network::fabric::Fabric;

/// The version of the system that a node runs until a fault installs another.
const FIRST_VERSION: u32 = 1;

/// The names of all hosts: the nodes, then the hosts of the clients. The clients share one host, unless each region has
/// its own, or a fault treats the two halves of the clients differently.
pub fn names(plan: &Plan) -> Arc<[Arc<str>]> {
    let regions = &plan.deployment.regions;
    let of_clients: Vec<String> = if !regions.is_empty() {
        regions.iter().map(Region::clients).collect()
    } else if plan.clients_are_apart() {
        HALVES.map(str::to_owned).into()
    } else {
        vec![CLIENTS.to_owned()]
    };

    plan.nodes.iter().chain(&of_clients).map(|name| Arc::from(name.as_str())).collect()
}

/// Creates the disks of all hosts.
pub(crate) fn disks(plan: &Plan, hosts: &[Arc<str>]) -> Vec<Arc<SimulatedDisk>> {
    let mut disks = Vec::new();
    for (host, name) in hosts.iter().enumerate() {
        let mut disk = SimulatedDisk::new(plan.sync_ms, Seed(plan.seed).below(&format!("disk/{name}")));
        disk.is_of_clients = host >= plan.nodes.len();
        disk.spec = plan.machines().map(|machines| machines.disk_of(name));
        disks.push(Arc::new(disk));
    }
    disks
}

/// Creates the machines of the nodes.
pub(crate) fn machines(plan: &Plan, disks: &[Arc<SimulatedDisk>]) -> Vec<Machine> {
    let mut machines = Vec::with_capacity(plan.nodes.len());
    for disk in &disks[..plan.nodes.len()] {
        let clock =
            if plan.machines().is_some() { Clock::driving_timers(time::elapsed) } else { Clock::new(time::elapsed) };
        machines.push(Machine {
            disk: Arc::clone(disk),
            clock: slowed(clock, plan),
            version: Rc::new(Cell::new(FIRST_VERSION)),
            second: Rc::default(),
        });
    }
    machines
}

/// Creates the clock of a machine, at the start of the run.
pub(crate) fn clock(plan: &Plan) -> Clock {
    slowed(Clock::new(time::elapsed), plan)
}

/// Slows a clock down, if the plan stretches the timeouts of the system.
fn slowed(clock: Clock, plan: &Plan) -> Clock {
    if let Some(rate) = plan.slowdown().rate() {
        clock.speed_up(rate);
    }
    clock
}

/// Creates the network between the hosts.
pub(crate) fn fabric(plan: &Plan, hosts: &[Arc<str>]) -> Fabric {
    // A branch of a plan draws the latencies from another seed, from `at_ms` on.
    let branch = plan.branch.map(|branch| (branch.at_ms, fabric_seed(branch.seed)));
    let fabric = Fabric::new(fabric_seed(plan.seed), branch, hosts, plan.latency_ms);

    let deployment = &plan.deployment;
    if deployment.regions.is_empty() {
        return fabric;
    }

    // The nodes are followed by one host of clients for each region, in the order of the regions.
    let of_nodes = plan.nodes.iter().map(|node| deployment.region_of(node).expect("the plan is valid"));
    let of_clients = 0..deployment.regions.len();
    let regions: Vec<usize> = of_nodes.chain(of_clients).collect();
    assert_eq!(regions.len(), hosts.len(), "each host is in one region");
    fabric.with_round_trips(|from, to| deployment.rtt(regions[from], regions[to]))
}

fn fabric_seed(seed: u64) -> u64 {
    Seed(seed).below("fabric").0
}

/// The parts of a node that survive a restart of its process.
#[derive(Clone)]
pub(crate) struct Machine {
    pub disk: Arc<SimulatedDisk>,
    pub clock: Clock,
    /// The version that the next process runs.
    pub version: Rc<Cell<u32>>,
    /// Runs on a copy of the disk while the fault `twin` lasts.
    pub second: Rc<SecondProcess>,
}
