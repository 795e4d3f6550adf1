//! The hosts of a run in real time: a keeper for each, the router between them, and libfaketime for their clocks.

use std::cell::{OnceCell, RefCell};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, chown};
use std::path::Path;
use std::rc::Rc;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use shakedown_results::FaultRecord;
use shakedown_simulator::faults::{Kind, Need};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::nemesis::Action;
use shakedown_simulator::run::runner::{MILLISECOND, host_names};
use shakedown_simulator::stand_ins::installed::{NOBODY, Scratch};
use shakedown_system::Local;

use super::addresses::isolated;
use super::clock::Clock;
use super::evidence::TextFile;
use super::host::Host;
use super::keeper::protocol::{Program, Site};
use super::kept_host::{KeptHost, missing_namespaces};
use super::localhost::Localhost;
use super::recipe::Recipe;
use super::reports::{Folder, Reports};
use super::router::Router;
use super::testbed::{Hosts, PlainHost, PlainHosts, ServerRun, Testbed};
use crate::definition::{Address, Circumstances};
use crate::driver::{Recorder, doubts};
use crate::error::{Error, MachineError};
use crate::verdict::Ran;

struct KeptTestbed {
    recorder: Rc<Recorder>,
    /// The router takes them when it starts. Empty without namespaces.
    links: RefCell<Vec<OwnedFd>>,
    router: OnceCell<Rc<Router>>,
    localhost: Localhost,
    /// `None` for plain hosts.
    reports: Option<Reports>,
    /// One for each node, if the servers have libfaketime.
    clocks: Vec<Clock>,
    /// The nodes that have read a wrong clock, each with the time at which that clock was set again.
    misled: RefCell<Vec<(usize, u64)>>,
    /// They keep other runs away from the ports of hosts without namespaces.
    reservations: Vec<UdpSocket>,
    /// It has the directories of all hosts.
    scratch: Scratch,
}

pub(crate) fn start_hosts(run: &ServerRun<'_>) -> Result<Hosts, Error> {
    let ServerRun { definition, plan, recorder, .. } = *run;
    let has_distances = plan.latency_ms[1] > 0 || !plan.deployment.rtt_ms.is_empty();
    if has_distances && let Some(reason) = missing_namespaces() {
        let need = "latencies and regions need namespaces".to_owned();
        return Err(MachineError::MissingFeature { need, reason }.into());
    }

    raise_limit_of_files();
    let is_isolated = missing_namespaces().is_none();
    let refuses_root = definition.roles.iter().any(|role| role.refuses_root);
    let user = (refuses_root && !is_isolated && rustix::process::geteuid().is_root()).then_some(NOBODY);
    let mut testbed = KeptTestbed::new(recorder, user)?;
    let root = testbed.scratch.path().to_owned();

    let password_file = root.join("password.txt");
    let password = draw_password(&password_file, user)?;
    let has_sync_faults = plan.has_fault_that_needs(Need::SyncFilter);
    let circumstances = Circumstances {
        password,
        password_file,
        is_exposed: !is_isolated,
        has_sync_faults,
        prefers_syncfs: false,
        shared_with_nobody: user.map(|_| root.clone()),
    };

    let names = host_names(plan);
    let mut addresses: Vec<Address> = names.iter().enumerate().map(|(at, name)| isolated(at, name, &root)).collect();
    if !is_isolated {
        testbed.move_to_localhost(&mut addresses)?;
    }

    let hosts_file = root.join("hosts.txt");
    let lines: String = addresses.iter().map(|Address { host, name, .. }| format!("{host} {name}\n")).collect();
    fs::write(&hosts_file, format!("127.0.0.1 localhost\n{lines}"))?;

    let can_fill = plan.faults.iter().any(|fault| fault.kind() == Kind::DiskFull);
    let mut all = Vec::new();
    for (at, Address { name, host: address, directory, .. }) in addresses.iter().cloned().enumerate() {
        let is_node = at < plan.nodes.len();
        let user = if is_node && definition.role_at(at).refuses_root { user } else { None };
        let copy = (is_node && has_sync_faults).then(|| directory.with_extension("copy"));
        for directory in copy.iter().chain([&directory]) {
            DirBuilder::new().mode(0o700).create(directory)?;
            chown(directory, user, user)?;
        }

        let hosts_file = is_isolated.then(|| hosts_file.clone());
        let (host, link) = KeptHost::open(&Site { name, address, directory, hosts_file, can_fill, copy, user })?;
        all.push(Rc::new(host) as Rc<dyn Host>);
        testbed.links.get_mut().extend(link);
    }

    if run.has_faketime {
        for node in &addresses[..plan.nodes.len()] {
            testbed.clocks.push(Clock::create(&node.directory.with_extension("clock"))?);
        }
    }
    testbed.reports = Some(Reports::create(recorder, root.join("reports.d"))?);
    Ok(Hosts { addresses, circumstances, all, testbed: Rc::new(testbed) })
}

pub(crate) fn start_plain_hosts(recorder: &Rc<Recorder>) -> io::Result<PlainHosts> {
    let testbed = KeptTestbed::new(recorder, None)?;

    let mut all = Vec::new();
    for name in &recorder.nodes {
        let directory = testbed.scratch.path().join(name);
        fs::create_dir(&directory)?;
        let (host, _) = KeptHost::open(&Site::plain(name, &directory))?;
        all.push(PlainHost { host: Rc::new(host), directory });
    }
    Ok(PlainHosts { all, testbed: Rc::new(testbed) })
}

impl KeptTestbed {
    /// The group `guest` may enter its directory.
    fn new(recorder: &Rc<Recorder>, guest: Option<u32>) -> io::Result<KeptTestbed> {
        Ok(KeptTestbed {
            recorder: Rc::clone(recorder),
            links: RefCell::default(),
            router: OnceCell::new(),
            localhost: Localhost::default(),
            reports: None,
            clocks: Vec::new(),
            misled: RefCell::default(),
            reservations: Vec::new(),
            scratch: Scratch::new(guest)?,
        })
    }

    /// Without namespaces, hosts differ only in their ports.
    fn move_to_localhost(&mut self, addresses: &mut [Address]) -> io::Result<()> {
        for address in addresses {
            let (reservation, ports) = reserve_ports()?;
            self.reservations.push(reservation);
            address.host = Ipv4Addr::LOCALHOST;
            address.ports = ports;
        }
        Ok(())
    }

    fn move_clock(&self, node: usize, by: i64) {
        if self.clocks[node].has_misled() {
            self.misled.borrow_mut().push((node, self.recorder.step.get() * MILLISECOND));
        }
        self.clocks[node].move_by(by).unwrap_or_else(|error| self.recorder.abort(error.to_string()));
    }

    /// Only programs that call the C library see another date.
    fn discount_unread_clocks(&self, faults: &mut [FaultRecord]) {
        let nodes = &self.recorder.nodes;
        let misled = self.misled.borrow();

        for fault in faults.iter_mut().filter(|fault| doubts::moves_clock(&fault.kind)) {
            let during = fault.began.unwrap_or(0) + 1..=fault.ended.unwrap_or(u64::MAX);
            if !misled.iter().any(|(node, at)| during.contains(at) && fault.targets.contains(&nodes[*node])) {
                fault.effects.clear();
            }
        }
    }
}

impl Testbed for KeptTestbed {
    fn run(&self, main: Local<'_, ()>) -> io::Result<()> {
        self.recorder.block_on(main)
    }

    fn prepare(&self, plan: &Plan, recipes: &mut [Recipe]) -> Result<(), Error> {
        for (recipe, clock) in recipes.iter_mut().zip(&self.clocks) {
            let variables = clock.variables()?;
            recipe.servers.iter_mut().for_each(|server| server.env.extend(variables.clone()));
        }

        // The router has tasks of its own, so it can't start before the main one.
        _ = self.router.set(Router::start(&self.recorder, plan, self.links.take())?);
        Ok(())
    }

    fn perform(&self, action: Action) -> Option<Action> {
        let Action::MoveClock { node, by } = action else { return Some(action) };
        self.move_clock(node, by);
        None
    }

    fn deliver(&self) {
        if let Some(router) = self.router.get() {
            router.flush();
        }
        if let Some(reports) = &self.reports {
            reports.read_requests();
        }
    }

    fn open_reports(&self, program: &mut Program, host: &str) -> Option<Folder> {
        Some(self.reports.as_ref()?.open(program, host))
    }

    fn publish_ports(&self, nodes: Vec<Rc<dyn Host>>) -> Local<'_, Result<(), Error>> {
        Box::pin(async move { Ok(self.localhost.publish(nodes.iter()).await?) })
    }

    fn lead_localhost(&self, host: &dyn Host, home: usize) {
        self.localhost.lead(host, home);
    }

    fn record_in(&self, ran: &mut Ran) -> Vec<TextFile> {
        self.discount_unread_clocks(&mut ran.execution.faults);
        Vec::new()
    }
}

/// The seed is public, so the password does not come from it.
fn draw_password(file: &Path, reader: Option<u32>) -> io::Result<String> {
    let mut bytes = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    let password = format!("{:032x}", u128::from_le_bytes(bytes));

    File::options().write(true).create_new(true).mode(0o600).open(file)?.write_all(password.as_bytes())?;
    chown(file, reader, reader).map(|()| password)
}

/// Each client program takes three descriptors, and macOS allows 256 by default.
fn raise_limit_of_files() {
    /// macOS refuses more.
    const WANTED: u64 = 10_240;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < WANTED) {
        _ = setrlimit(Resource::Nofile, Rlimit { current: Some(maximum.unwrap_or(WANTED).min(WANTED)), maximum });
    }
}

/// Finds three free ports below those that the system hands out. The run holds the port before them, so that no other
/// run takes them while a node is down.
fn reserve_ports() -> io::Result<(UdpSocket, [u16; 3])> {
    let reserve = |first: u16| {
        let (reservation, ports) =
            (UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?, [first + 1, first + 2, first + 3]);
        ports.iter().all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok()).then_some((reservation, ports))
    };
    (21_000..25_000).step_by(4).find_map(reserve).ok_or_else(|| io::Error::other("there are no free ports"))
}
