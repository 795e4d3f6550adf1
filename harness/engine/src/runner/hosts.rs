//! Creates the hosts of a run: one for each node, and one for all clients, for each half or for each region.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use shakedown_system::{Client, Clock, Disk, Local, Node, SeededRng};

use super::Supervisor;
use crate::chance::Seed;
use crate::clients::{self, Shared, Step, Task};
use crate::faults::{CLIENTS, Group, HALVES};
use crate::operator;
use crate::plan::{Deployment, Fault, FaultKind, Network, Plan, Region};
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::engine::{self, Driver, Engine, HostBackend, Process, SharedHost, Turmoil, UdpHosts};
use crate::simulation::fabric::Fabric;
use crate::simulation::host::{Host, Instance};
use crate::simulation::host_context;
use crate::simulation::mailboxes::Mailboxes;
use crate::simulation::process;
use crate::simulation::second_process::SecondProcess;
use crate::simulation::time;
use crate::untyped::{Begin, Cluster};

/// The names of all hosts: the nodes, then the hosts of the clients.
pub fn names(plan: &Plan, deployment: &Deployment) -> Arc<[Arc<str>]> {
    let of_clients: Vec<String> = match &deployment.regions[..] {
        [] if plan.clients_are_apart() => HALVES.map(str::to_owned).into(),
        [] => vec![CLIENTS.to_owned()],
        regions => regions.iter().map(Region::clients).collect(),
    };
    plan.nodes.iter().chain(&of_clients).map(|name| Arc::from(name.as_str())).collect()
}

/// Creates the simulator that runs the processes. A shared host comes with the driver of its steps.
pub(super) fn engine(
    plan: &Plan,
    shares_runtime: bool,
    processes: Vec<(Arc<str>, Process)>,
    mailboxes: &Arc<Mailboxes>,
) -> (Box<dyn Engine>, Option<Driver>) {
    match plan.simulation().network {
        Network::Turmoil => (Box::new(UdpHosts::new(plan.seed, processes, mailboxes)), None),
        Network::Direct if shares_runtime => {
            let (engine, driver) =
                SharedHost::new(plan.seed, processes.into_iter().map(|(_, process)| process).collect());
            (Box::new(engine), Some(driver))
        }
        Network::Direct => (Box::new(Turmoil::new(plan.seed, processes)), None),
    }
}

/// Gives each start of a host a new process of the operating system. The system's own nodes come first, and get the
/// supervisor's variables.
pub(super) fn started_by(
    supervisor: &Supervisor,
    own_nodes: usize,
    hosts: Vec<(Arc<str>, Process)>,
) -> Vec<(Arc<str>, Process)> {
    let started = |(host, (name, run)): (Host, (Arc<str>, Process))| {
        let (own_name, variables) =
            (name.clone(), if host < own_nodes { supervisor.variables.clone() } else { Vec::new() });
        let start = move || {
            process::start(host, &own_name, &variables);
            run()
        };
        (name, Box::new(start) as Process)
    };
    hosts.into_iter().enumerate().map(started).collect()
}

/// Creates the disks of all hosts, and the machines of the nodes.
pub(super) fn machines(
    plan: &Plan,
    deployment: &Deployment,
    hosts: &[Arc<str>],
) -> (Vec<Arc<SimulatedDisk>>, Vec<Machine>) {
    let disk = |(host, name)| {
        let mut disk = SimulatedDisk::new(plan.sync_ms, Seed(plan.seed).below(&format!("disk/{name}")));
        disk.is_of_clients = host >= plan.nodes.len();
        Arc::new(disk)
    };
    let disks: Vec<_> = hosts.iter().enumerate().map(disk).collect();
    let machine =
        |disk| Machine { disk, clock: clock(deployment), version: Rc::new(Cell::new(1)), second: Rc::default() };
    let machines = disks[..plan.nodes.len()].iter().cloned().map(machine).collect();
    (disks, machines)
}

/// Creates the clock of a machine, at the start of the run.
fn clock(deployment: &Deployment) -> Clock {
    let clock = Clock::new(time::elapsed);
    if deployment.timeout_factor > 1 {
        clock.speed_up(1.0 / f64::from(deployment.timeout_factor));
    }
    clock
}

/// Creates the network between the hosts.
pub(super) fn fabric(plan: &Plan, deployment: &Deployment, hosts: &[Arc<str>]) -> Fabric {
    let seed = |seed| Seed(seed).below("fabric").0;
    let branch = plan.branch.map(|branch| (branch.at_ms, seed(branch.seed)));
    let fabric = Fabric::new(seed(plan.seed), branch, hosts, plan.latency_ms);
    if deployment.regions.is_empty() {
        return fabric;
    }
    let of_nodes = plan.nodes.iter().map(|node| deployment.region_of(node).expect("the plan is valid"));
    let regions: Vec<usize> = of_nodes.chain(0..deployment.regions.len()).collect();
    fabric.with_round_trips(|from, to| deployment.rtt(regions[from], regions[to]))
}

pub(super) fn nodes(
    plan: &Plan,
    cluster: &Rc<dyn Cluster>,
    mailboxes: &Arc<Mailboxes>,
    machines: &[Machine],
    hosts: &[Arc<str>],
) -> Vec<(Arc<str>, Process)> {
    let (nodes, seed) = (Arc::<[_]>::from(&hosts[..plan.nodes.len()]), Seed(plan.seed));
    let twins_lie = plan.simulation().twins_lie;
    let host = |(host, name): (Host, &Arc<str>)| {
        let (cluster, nodes, machine) = (Rc::clone(cluster), nodes.clone(), machines[host].clone());
        let (name, mailboxes, starts) = (name.clone(), Arc::clone(mailboxes), Cell::new(0));
        let own_name = name.clone();
        let context = Rc::new(move |start: u32, disk: Arc<SimulatedDisk>, is_second: bool| {
            let stream = format!("node/{name}/{start}{}", if is_second { "/second" } else { "" });
            let has_new_disk = disk.is_replacement();
            let mut node = Node::new(
                (name.clone(), start),
                nodes.clone(),
                machine.clock.clone(),
                Disk::new(disk),
                SeededRng::new(seed.stream(&stream)),
                Arc::new(HostBackend::new(Instance { host, is_second }, Arc::clone(&mailboxes))),
            );
            node.has_new_disk = has_new_disk;
            node.version = machine.version.get();
            node.with_lies(is_second && twins_lie)
        });
        let Machine { disk, second, .. } = machines[host].clone();
        let process = move || {
            let start = starts.get() + 1;
            starts.set(start);
            let node = context(start, Arc::clone(&disk), false);
            let (cluster, context, second) = (Rc::clone(&cluster), Rc::clone(&context), Rc::clone(&second));
            engine::process(host, async move {
                let first = cluster.node(node);
                let second = second.run(|disk| cluster.node(context(start, disk, true)));
                tokio::select! {
                    biased;
                    ended = first => ended,
                    ended = second => ended,
                }
            })
        };
        (own_name, Box::new(process) as Process)
    };
    nodes.iter().enumerate().map(host).collect()
}

/// Creates the client hosts, which are numbered after the nodes. The operator runs on the first one.
pub(super) fn clients(
    plan: &Plan,
    operations: Vec<Vec<Step>>,
    cluster: &Rc<dyn Cluster>,
    begin: &Begin,
    shared: &Rc<Shared>,
    mailboxes: &Arc<Mailboxes>,
    hosts: &[Arc<str>],
) -> Vec<(Arc<str>, Process)> {
    let (nodes, seed) = (Arc::<[_]>::from(&hosts[..plan.nodes.len()]), Seed(plan.seed));
    // Stand-ins take no part in the final reads.
    let stand_ins = cluster.stand_ins();
    let healed: Arc<[String]> = plan.healed.iter().filter(|node| !stand_ins.contains(node)).cloned().collect();
    let deployment = plan.deployment();
    // Stand-ins are listed last, and clients do not count them as nodes.
    let own_nodes = plan.nodes.split(|node| stand_ins.contains(node)).next().unwrap_or_default();
    let route = |client| deployment.route(own_nodes, client as u32).map(Arc::from);
    let routes: Rc<[Option<Arc<[usize]>>]> = (0..plan.clients.len()).map(route).collect();
    let process = |(host, operations): (Host, Vec<_>)| {
        let (clock, routes) = (clock(&deployment), Rc::clone(&routes));
        let (cluster, shared, mailboxes) = (Rc::clone(cluster), Rc::clone(shared), Arc::clone(mailboxes));
        let (nodes, healed, begin) = (nodes.clone(), Arc::clone(&healed), Rc::clone(begin));
        let has_operator = host == nodes.len() && cluster.has_operator() && plan.faults.iter().any(may_need_operator);
        // Clients never restart, so this runs only once.
        let operations = RefCell::new(operations);
        let process = move || {
            let (nodes, mailboxes) = (nodes.clone(), Arc::clone(&mailboxes));
            let (clock, routes) = (clock.clone(), Rc::clone(&routes));
            let client = Rc::new(move |number, session, stream: &str| {
                let backend = Arc::new(HostBackend::new(Instance::first(host), Arc::clone(&mailboxes)));
                let chance = SeededRng::new(seed.stream(stream));
                Client::new(number, session, nodes.clone(), clock.clone(), chance, backend)
                    .with_route(routes.get(number as usize).cloned().flatten())
            });
            for (number, operations) in operations.take() {
                let (sessions, context) = (Cell::new(0), Rc::clone(&client));
                let context = Rc::new(move || {
                    let session = sessions.replace(sessions.get() + 1);
                    context(number, session, &random_stream(number, session))
                });
                let task = Task { host, number, operations, nodes: Arc::clone(&healed) };
                let (shared, begin) = (Rc::clone(&shared), Rc::clone(&begin));
                let begin = move || {
                    let context = Rc::clone(&context);
                    begin(Box::new(move || context()))
                };
                let client = async move { drop(clients::client(shared, task, begin).await) };
                tokio::task::spawn_local(host_context::run_on(host, client));
            }
            if has_operator {
                let begin = move || client(u32::MAX, 0, "operator");
                let operator = operator::run(Rc::clone(&shared), Rc::clone(&cluster), begin);
                tokio::task::spawn_local(host_context::run_on(host, operator));
            }
            Box::pin(std::future::pending()) as Local<'static, ()>
        };
        (Arc::clone(&hosts[host]), Box::new(process) as Process)
    };
    let of_hosts = distribute(operations, hosts.len() - plan.nodes.len());
    (plan.nodes.len()..).zip(of_hosts).map(process).collect()
}

/// True if the fault can send a request to the operator. Without such a fault, the operator is not started, because it
/// would poll in each step.
fn may_need_operator(fault: &Fault) -> bool {
    matches!(FaultKind::group(fault.fault.name()), Some(Group::Cluster | Group::Rollout))
}

/// Distributes the clients to hosts, each with its number.
fn distribute(clients: Vec<Vec<Step>>, hosts: usize) -> Vec<Vec<(u32, Vec<Step>)>> {
    let mut of_hosts: Vec<Vec<_>> = (0..hosts).map(|_| Vec::new()).collect();
    for (number, operations) in (0..).zip(clients) {
        of_hosts[number as usize % hosts].push((number, operations));
    }
    of_hosts
}

/// Each new session of a client has its own random stream.
fn random_stream(client: u32, session: u32) -> String {
    match session {
        0 => format!("client-run/{client}"),
        session => format!("client-run/{client}/{session}"),
    }
}

/// The parts of a node that survive a restart of its process.
#[derive(Clone)]
pub(super) struct Machine {
    pub disk: Arc<SimulatedDisk>,
    pub clock: Clock,
    /// The version that the next process runs.
    pub version: Rc<Cell<u32>>,
    pub second: Rc<SecondProcess>,
}
