//! Creates the process of each host: a node of the system, or some of the clients.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use shakedown_system::tuning::{Switch, Terms};
use shakedown_system::{Client, Clock, Disk, Local, Node, SeededRng};

use super::hosts::{Machine, clock};
use crate::faults::Need;
use crate::plan::Plan;
use crate::run::clients::{self, Connect, Shared, Step, Task};
use crate::run::operator;
use crate::run::runner::Supervisor;
use crate::run::untyped::{AnyClient, Begin, Cluster};
use crate::simulation::chance::Seed;
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::engines::{self, HostBackend, Process};
use crate::simulation::host::{Host, Instance, host_context, process};
use crate::simulation::network::mailboxes::Mailboxes;

/// The client number of the operator. No client has it, so the operator has no fixed route.
const OPERATOR: u32 = u32::MAX;

/// Creates the processes of a run, and holds what they all have in common.
#[derive(Clone)]
pub(super) struct Processes {
    cluster: Rc<dyn Cluster>,
    mailboxes: Arc<Mailboxes>,
    hosts: Arc<[Arc<str>]>,
    nodes: Arc<[Arc<str>]>,
    seed: Seed,
    terms: Arc<Terms>,
}

impl Processes {
    pub(crate) fn new(
        plan: &Plan,
        cluster: &Rc<dyn Cluster>,
        mailboxes: &Arc<Mailboxes>,
        hosts: &Arc<[Arc<str>]>,
    ) -> Processes {
        Processes {
            cluster: Rc::clone(cluster),
            mailboxes: Arc::clone(mailboxes),
            hosts: Arc::clone(hosts),
            nodes: hosts[..plan.nodes.len()].into(),
            seed: Seed(plan.seed),
            terms: Arc::new(super::terms::of(plan)),
        }
    }

    /// Creates one process for each node.
    pub(crate) fn of_nodes(&self, plan: &Plan, machines: &[Machine]) -> Vec<Process> {
        let mut processes: Vec<Process> = Vec::new();
        for (host, machine) in machines.iter().enumerate() {
            let node = Rc::new(NodeHost {
                common: self.clone(),
                host,
                machine: machine.clone(),
                twins_lie: plan.details().twins_lie,
                starts: Cell::new(0),
            });
            processes.push(Box::new(move || Rc::clone(&node).start()));
        }
        processes
    }

    /// Creates one process for each host of clients. These hosts are numbered after the nodes.
    pub(crate) fn of_clients(
        &self,
        plan: &Plan,
        operations: Vec<Vec<Step>>,
        begin: &Begin,
        shared: &Rc<Shared>,
    ) -> Vec<Process> {
        let stand_ins = self.cluster.stand_ins();
        let own_nodes = plan.own_nodes(&stand_ins);
        let routes: Rc<[Route]> = (0..plan.clients.len()).map(|client| self.route(plan, own_nodes, client)).collect();

        // An operator polls in each step, so it runs only if a fault may need it.
        let needs_operator = plan.has_fault_that_needs(Need::Operator) || plan.has_fault_that_needs(Need::Versions);

        let mut processes: Vec<Process> = Vec::new();
        let first_host = self.nodes.len();
        let tasks_of_hosts = self.distribute(plan, operations, &routes);
        for (host, tasks) in (first_host..).zip(tasks_of_hosts) {
            let clients = Rc::new(ClientHost {
                common: self.clone(),
                host,
                clock: clock(plan),
                routes: Rc::clone(&routes),
                shared: Rc::clone(shared),
                begin: Rc::clone(begin),
                has_operator: host == first_host && self.cluster.has_operator() && needs_operator,
                own_nodes: own_nodes.len(),
                probes_first: plan.ending.probes_first,
                tasks: RefCell::new(tasks),
            });
            processes.push(Box::new(move || clients.start()));
        }
        processes
    }

    /// The order in which a client asks the nodes; the first one is its *home*. `None` leaves that order to the client.
    fn route(&self, plan: &Plan, own_nodes: &[String], client: usize) -> Route {
        if let Some(route) = plan.deployment.route(own_nodes, client as u32) {
            return Some(route.into());
        }

        if let Some(harsh) = plan.harsh()
            && let Some(common_home) = &harsh.home
        {
            return self.route_from(common_home, own_nodes.len());
        }

        if self.terms.tuning.has(Switch::EqualClients) {
            // The clients get their homes round-robin.
            let home = own_nodes.iter().cycle().nth(client)?;
            return self.route_from(home, own_nodes.len());
        }
        None
    }

    /// The route that begins at `home`, and wraps around after the last of the system's own nodes.
    fn route_from(&self, home: &str, own_nodes: usize) -> Route {
        let first = self.nodes[..own_nodes].iter().position(|node| node.as_ref() == home)?;
        Some((first..own_nodes).chain(0..first).collect())
    }

    /// Creates the task of each client, and spreads the tasks over the hosts of clients, round-robin. Returns the tasks
    /// of each host.
    fn distribute(&self, plan: &Plan, operations: Vec<Vec<Step>>, routes: &[Route]) -> Vec<Vec<Task>> {
        // The final reads go to the healed nodes, but not to the stand-ins for other services.
        let stand_ins = self.cluster.stand_ins();
        let healed: Arc<[String]> = plan.healed.iter().filter(|node| !stand_ins.contains(node)).cloned().collect();

        // Many clients contact only their home, the first node of their route. The final reads must reach every healed
        // node, so the clients open an extra session for each node that is nobody's home.
        let own_nodes = plan.own_nodes(&stand_ins).len();
        let mut nodes_without_client = healed.to_vec();
        for (client, route) in routes.iter().enumerate() {
            let home = match route {
                Some(route) => route[0],
                None => client % own_nodes.max(1),
            };
            nodes_without_client.retain(|node| *node != plan.nodes[home]);
        }

        let first_host = self.nodes.len();
        let mut tasks_of_hosts: Vec<Vec<Task>> = (first_host..self.hosts.len()).map(|_| Vec::new()).collect();
        for (client, operations) in operations.into_iter().enumerate() {
            let nth_host = client % tasks_of_hosts.len();
            tasks_of_hosts[nth_host].push(Task {
                host: first_host + nth_host,
                number: client as u32,
                operations,
                nodes: Arc::clone(&healed),
                visits: nodes_without_client.clone(),
            });
        }
        tasks_of_hosts
    }

    /// Pairs each process with the name of its host, and gives each of its starts a fresh environment. The system's own
    /// nodes come first, and get the supervisor's variables.
    pub(crate) fn named_with_environment(
        &self,
        supervisor: &Supervisor,
        own_nodes: usize,
        processes: Vec<Process>,
    ) -> Vec<(Arc<str>, Process)> {
        assert_eq!(processes.len(), self.hosts.len());

        let mut named = Vec::new();
        for (host, create_future) in processes.into_iter().enumerate() {
            let name = Arc::clone(&self.hosts[host]);
            let variables = if host < own_nodes { supervisor.variables.clone() } else { Vec::new() };
            let start: Process = Box::new(move || {
                process::start(host, &name, &variables);
                create_future()
            });
            named.push((Arc::clone(&self.hosts[host]), start));
        }
        named
    }
}

/// Starts the process of one node, and starts it again after each stop.
struct NodeHost {
    common: Processes,
    host: Host,
    machine: Machine,
    twins_lie: bool,
    /// The number of starts so far.
    starts: Cell<u32>,
}

impl NodeHost {
    /// Creates the future of the node's next process. It completes when that process exits.
    fn start(self: Rc<Self>) -> Local<'static, ()> {
        let nth_start = self.starts.get() + 1;
        self.starts.set(nth_start);
        let mut node = self.new_node_handle(Instance::first(self.host), nth_start, Arc::clone(&self.machine.disk));

        engines::process(self.host, async move {
            // Between the creation of this future and its first poll, a fault may have deleted the disk's last file.
            // The disk then counts as new.
            node.has_new_disk = self.machine.disk.is_replacement();

            // While the fault `twin` lasts, a second process with the same name runs on a copy of the disk. If either
            // process ends, the node has exited.
            let cluster = &self.common.cluster;
            let twin = Instance { host: self.host, is_second: true };
            let first = cluster.node(node);
            let second = self.machine.second.run(|disk| cluster.node(self.new_node_handle(twin, nth_start, disk)));
            tokio::select! {
                biased;
                ended = first => ended,
                ended = second => ended,
            }
        })
    }

    /// Creates the [`Node`] through which one process uses its network, clock and disk. `instance` is the node's usual
    /// process, or the second one that the fault `twin` runs beside it. `nth_start` counts the node's starts from 1.
    fn new_node_handle(&self, instance: Instance, nth_start: u32, disk: Arc<SimulatedDisk>) -> Node {
        let name = &self.common.nodes[self.host];
        let is_twin = instance.is_second;

        // Each process draws its own random numbers, so that neither a restart nor a twin repeats those of another.
        let suffix = if is_twin { "/second" } else { "" };
        let random_stream = format!("node/{name}/{nth_start}{suffix}");

        let backend = HostBackend::new(instance, Arc::clone(&self.common.mailboxes));
        let has_new_disk = disk.is_replacement();
        let mut node = Node::new(
            (Arc::clone(name), nth_start),
            Arc::clone(&self.common.nodes),
            self.machine.clock.clone(),
            Disk::new(disk),
            SeededRng::new(self.common.seed.stream(&random_stream)),
            Arc::new(backend),
        );
        node.has_new_disk = has_new_disk;
        node.version = self.machine.version.get();

        // The plan may ask a twin to break the protocol on purpose. The terms hold the plan's tuning of the system.
        let is_liar = is_twin && self.twins_lie;
        node.with_lies(is_liar).with_terms(Arc::clone(&self.common.terms))
    }
}

/// The order in which a client asks the nodes, if the plan fixes it.
type Route = Option<Arc<[usize]>>;

/// A host that runs some of the clients, and perhaps the operator.
struct ClientHost {
    common: Processes,
    host: Host,
    clock: Clock,
    routes: Rc<[Route]>,
    shared: Rc<Shared>,
    begin: Begin,
    has_operator: bool,
    /// The number of nodes without the stand-ins.
    own_nodes: usize,
    probes_first: bool,
    /// Empty after the start. Clients never restart.
    tasks: RefCell<Vec<Task>>,
}

impl ClientHost {
    fn start(self: &Rc<Self>) -> Local<'static, ()> {
        for task in self.tasks.take() {
            self.spawn_client(task);
        }

        if self.has_operator {
            self.spawn_operator();
        }

        // The spawned tasks do all the work. The process itself must only stay alive.
        Box::pin(std::future::pending())
    }

    /// Spawns the task that sends the administrative commands of faults to the system, such as the removal of a node.
    fn spawn_operator(self: &Rc<Self>) {
        let host = Rc::clone(self);
        let new_handle = move || host.new_client_handle(OPERATOR, 0, "operator");

        let operator = operator::run(Rc::clone(&self.shared), Rc::clone(&self.common.cluster), new_handle);
        tokio::task::spawn_local(host_context::run_on(self.host, operator));
    }

    /// Spawns the task that takes one client through all phases of the run.
    fn spawn_client(self: &Rc<Self>, task: Task) {
        let sessions = Rc::new(Sessions { host: Rc::clone(self), client: task.number, opened: Cell::new(0) });
        let connect: Connect = Box::new(move |home| sessions.connect(home));

        let client = clients::client(Rc::clone(&self.shared), task, connect);
        let probes_first = self.probes_first;
        let all_phases = async move { client.await.follow_phases(probes_first).await };
        tokio::task::spawn_local(host_context::run_on(self.host, all_phases));
    }

    /// Creates the [`Client`] through which one session of a client uses the network and the clock. `stream` names the
    /// session's stream of random numbers.
    fn new_client_handle(&self, client: u32, session: u32, stream: &str) -> Client {
        let backend = Arc::new(HostBackend::new(Instance::first(self.host), Arc::clone(&self.common.mailboxes)));
        let chance = SeededRng::new(self.common.seed.stream(stream));

        // The operator's number lies outside of `routes`, so it gets no route.
        let route = self.routes.get(client as usize).cloned().flatten();

        Client::new(client, session, Arc::clone(&self.common.nodes), self.clock.clone(), chance, backend)
            .with_route(route)
            .with_terms(Arc::clone(&self.common.terms))
    }
}

/// The sessions of one client. Each has its own random stream.
struct Sessions {
    host: Rc<ClientHost>,
    client: u32,
    opened: Cell<u32>,
}

impl Sessions {
    /// Creates a client of the system. With a `home`, its sessions ask that node first.
    fn connect(self: &Rc<Self>, home: Option<&str>) -> Box<dyn AnyClient> {
        let host = &self.host;
        let route = home.and_then(|home| host.common.route_from(home, host.own_nodes));

        // `begin` creates the client, which calls the closure whenever it needs a new session.
        let sessions = Rc::clone(self);
        (host.begin)(Box::new(move || sessions.open(route.clone())))
    }

    /// Opens the client's next session. It asks the nodes in the order of `route`, or else in the client's usual order.
    fn open(&self, route: Route) -> Client {
        let session = self.opened.get();
        self.opened.set(session + 1);

        let stream = match session {
            0 => format!("client-run/{}", self.client),
            _ => format!("client-run/{}/{session}", self.client),
        };

        let client = self.host.new_client_handle(self.client, session, &stream);
        if route.is_some() { client.with_route(route) } else { client }
    }
}
