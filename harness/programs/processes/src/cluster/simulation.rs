//! The hosts of a run in simulated time. The engine has their network, disks and clocks, and the supervisor runs their programs.
//!
//! ```text
//!   each millisecond:   tasks of the driver ──► a turn of each host that has work ──► the network
//!                            orders, input          output, exits, calls for sockets
//! ```

mod containers;
mod disks;
mod docker_shim;
mod environment;
mod file_uses;
mod gaps;
mod host;
mod names;
mod pipes;
mod probing;
mod shims;
mod stops;
mod surroundings;
mod testbed;
mod world;

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};
use std::time::Duration;

use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Plan, SwitchSpec};
use shakedown_simulator::run::runner::{ProgramHosts, host_names};
use shakedown_supervisor::containers::NAME_SERVER;
use shakedown_supervisor::files::Layer;
use shakedown_supervisor::{Clocks, Event, FileNote, Limit, Machines, REPORTS, Setup, Supervisor, Switches};

use super::host::{Failed, Host};
use super::testbed::Testbed;
use crate::driver::{Recorder, assertions};
use crate::error::{Error, MachineError};
use crate::probes::wire::Wire;
use containers::Containers;
use disks::Disks;
use docker_shim::DockerShim;
use environment::Environment;
use gaps::Gaps;
use host::SimulatedHost;
use pipes::Pipes;
use world::OfHost;

pub(crate) use stops::Stop;
pub use stops::{StopAt, Stopped, stop_and_visit};
pub(crate) use surroundings::Surroundings;
pub(crate) use testbed::{start_for_servers, start_hosts, start_plain_hosts};

/// This many idle milliseconds cost as much as a step of the supervisor.
const MS_PER_STEP: u64 = 8;

/// Checks that this machine can simulate programs.
pub fn check() -> Result<(), MachineError> {
    match shakedown_supervisor::obstacle() {
        Some(obstacle) => Err(MachineError::NoSimulation { obstacle }),
        None => Ok(()),
    }
}

/// The parent of the hosts' directories. It exists only for the programs.
pub(crate) fn directory() -> &'static Path {
    Path::new(shakedown_supervisor::DIRECTORY)
}

fn hosts_of(plan: &Plan) -> Vec<names::Entry> {
    host_names(plan).iter().map(|name| name.to_string()).zip((0..).map(ProgramHosts::address)).collect()
}

pub(crate) struct Simulation {
    recorder: Rc<Recorder>,
    /// It is dropped before the hosts, whose sockets it holds.
    supervisor: RefCell<Supervisor>,
    hosts: RefCell<ProgramHosts>,
    disks: RefCell<Disks>,
    slots: Vec<Slot>,
    pipes: RefCell<Pipes>,
    environment: RefCell<Environment>,
    /// `None` without services.
    docker: Option<RefCell<DockerShim>>,
    /// Each use of a file, with its node and its time.
    files: RefCell<Vec<(String, u64, FileNote)>>,
    project: PathBuf,
    containers: Containers,
    /// See [`Surroundings::files_of_setups`].
    files_of_setups: Vec<Option<Arc<[u8]>>>,
    stop: Option<Stop>,
    /// See [`Timeline::gives_up_after`](shakedown_simulator::plan::Timeline::gives_up_after).
    gives_up_after: Option<u64>,
    /// The start, unless it is the usual one.
    moved_date: Option<Duration>,
    has_failed: Cell<bool>,
    has_reached_limit: Cell<bool>,
    /// The parked threads: the milliseconds of each, and its instruction.
    switches: RefCell<Vec<(Range<u64>, String)>>,
    /// True if the plan names the instructions. Otherwise, the switches are too many for the trace.
    lists_sites: bool,
    /// The milliseconds so far.
    elapsed: Cell<u64>,
    wire: Option<Wire>,
}

/// The state of a host between its turns.
#[derive(Default)]
struct Slot {
    name: String,
    is_paused: Cell<bool>,
    /// The uptime of its next timer.
    due: Cell<Option<Duration>>,
    signal: Arc<Signal>,
    gaps: RefCell<Gaps>,
}

/// Set by an order for a host, and by a change of its sockets.
#[derive(Default)]
struct Signal(AtomicBool);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Simulation {
    pub(crate) fn start(
        plan: &Plan,
        recorder: &Rc<Recorder>,
        surroundings: Surroundings,
    ) -> Result<Rc<Simulation>, Error> {
        check()?;
        let Surroundings { project, containers, shared, real, kept, layer, files_of_setups, earliest_date, stop, wire } =
            surroundings;
        let programs = plan.programs().expect("the plan asks for the simulation");

        let setup = Setup {
            seed: plan.seed,
            hosts: hosts_of(plan),
            overlays: [&shared[..], &containers.bound].concat(),
            mirrors_files: plan.faults.iter().any(|fault| fault.kind() == Kind::PowerLoss),
        };
        let cpus = vec![programs.cpus.unwrap_or(1).into(); plan.nodes.len()];
        let switches = programs.switches.clone().map(|SwitchSpec { longest_ms, sites, mappings }| Switches {
            seed: ProgramHosts::seed_of_switches(plan),
            hosts: plan.nodes.len(),
            longest_ms: longest_ms.into(),
            sites,
            mappings,
        });
        let lists_sites = switches.as_ref().is_some_and(|switches| switches.sites.is_some());
        let machines = Machines {
            cpus,
            containers: containers.all.clone(),
            aliases: containers.aliases.clone(),
            layer,
            real,
            kept,
            switches,
            notes_files: !plan.has_windows(),
            watches_locks: wire.is_some(),
            stop_at: if let Some(Stop { at: StopAt::Position(position), .. }) = stop { Some(position) } else { None },
        };
        let mut supervisor = Supervisor::start_with(&setup, &machines)?;
        let script = assertions::script_to_stop_faults(Path::new(REPORTS));
        supervisor.write_script(&directory().join(assertions::STOP_FAULTS), &script)?;

        let docker = containers.published.as_ref().map(|_| DockerShim::install(&mut supervisor)).transpose()?;

        let mut hosts = ProgramHosts::new(plan);
        if let Some(published) = &containers.published {
            hosts.publish(published.clone().into_iter());

            let known = Vec::from_iter(containers.aliases.iter().map(|aliases| [&setup.hosts[..], aliases].concat()));
            hosts.serve_names(NAME_SERVER.into(), move |host, question| names::answer(question, &known[host]));
        }
        let moved_date = (earliest_date > hosts.start_date).then_some(earliest_date);
        hosts.start_date = moved_date.unwrap_or(hosts.start_date);

        Ok(Rc::new(Simulation {
            recorder: Rc::clone(recorder),
            supervisor: RefCell::new(supervisor),
            disks: RefCell::new(Disks::new(&plan.nodes, &hosts.disks)),
            hosts: RefCell::new(hosts),
            slots: setup.hosts.into_iter().map(|(name, _)| Slot { name, ..Slot::default() }).collect(),
            pipes: RefCell::default(),
            environment: RefCell::default(),
            docker: docker.map(RefCell::new),
            files: RefCell::default(),
            project,
            containers,
            files_of_setups,
            stop,
            gives_up_after: plan.timeline().and_then(|timeline| timeline.gives_up_after),
            moved_date,
            has_failed: Cell::new(false),
            has_reached_limit: Cell::new(false),
            switches: RefCell::default(),
            lists_sites,
            elapsed: Cell::new(0),
            wire,
        }))
    }

    pub(crate) fn host(self: &Rc<Self>, position: usize) -> Rc<dyn Host> {
        Rc::new(SimulatedHost { simulation: Rc::clone(self), position })
    }

    pub(crate) fn write_file(&self, path: &Path, content: &str) -> Result<(), shakedown_supervisor::Error> {
        self.supervisor.borrow_mut().write_file(path, content.as_bytes())
    }

    pub(crate) fn let_syncs_keep_names(&self) {
        self.disks.borrow_mut().mirror.sync_keeps_name = true;
    }

    /// The changes of a host outside its data directory and the shared ones.
    pub(crate) fn layer(&self, host: usize) -> Result<Layer, shakedown_supervisor::Error> {
        self.supervisor.borrow_mut().layer(host)
    }

    pub(crate) fn has_carried_messages(&self) -> bool {
        self.hosts.borrow().has_carried_messages()
    }

    /// Gives the supervisor an order for a host, which then gets a turn.
    fn order<R>(&self, host: usize, act: impl FnOnce(&mut Supervisor) -> R) -> R {
        self.slots[host].signal.wake_by_ref();
        self.hosts.borrow().on(host, || act(&mut self.supervisor.borrow_mut()))
    }

    fn step(&self) {
        if self.has_failed.get() {
            // No task may wait for these programs.
            self.pipes.take();
            return;
        }
        if let Err(error) = self.begin_step() {
            return self.fail(0, error);
        }

        let before = self.steps();
        self.elapsed.update(|elapsed| elapsed + 1);
        if let Some(wire) = &self.wire {
            wire.tape().now_ms = self.elapsed.get();
        }
        for host in 0..self.slots.len() {
            if self.has_work(host)
                && let Err(error) = self.take_turn(host)
            {
                return self.fail(host, error);
            }
            if self.is_at_position() {
                return self.visit_nodes();
            }
        }
        if self.ends_before_time() {
            return self.visit_nodes();
        }
        self.hosts.borrow_mut().end_step(&mut self.recorder.nemesis.borrow_mut());
        self.recorder.exchanges.set(Some(self.hosts.borrow().exchanges));

        if self.recorder.began.get().is_some() {
            self.recorder.steps_of_load.update(|steps| steps + self.steps() - before);
        }
        if self.gives_up_after.is_some_and(|most| self.recorder.steps_of_load.get() > most) {
            self.has_failed.set(true);
            self.recorder.give_up("the run has reached `gives_up_after` of its plan".to_owned());
        }
    }

    /// The cost of the run so far.
    fn steps(&self) -> u64 {
        self.supervisor.borrow().steps() + self.elapsed.get() / MS_PER_STEP + self.recorder.charged_steps.get()
    }

    fn begin_step(&self) -> Result<(), shakedown_supervisor::Error> {
        let supervisor = &mut *self.supervisor.borrow_mut();
        let mut hosts = self.hosts.borrow_mut();
        let mut disks = self.disks.borrow_mut();

        if self.recorder.began.get().is_some() && hosts.begin_load() {
            supervisor.begin_preemptions();
            disks.begin_load(supervisor)?;
        }
        if hosts.is_write_back_due() {
            disks.write_back(supervisor)?;
        }
        disks.begin_step();
        self.docker.iter().try_for_each(|docker| docker.borrow_mut().send_replies(supervisor))
    }

    fn has_work(&self, host: usize) -> bool {
        let Slot { is_paused, due, signal, .. } = &self.slots[host];
        let is_due = |due| due < self.hosts.borrow().uptime(host) + Duration::from_millis(1);
        !is_paused.get()
            && !self.is_frozen(host)
            && (signal.0.swap(false, Ordering::Relaxed) || due.get().is_some_and(is_due))
    }

    fn take_turn(&self, host: usize) -> Result<(), shakedown_supervisor::Error> {
        let hosts = &*self.hosts.borrow();
        let slot = &self.slots[host];
        let clocks = Clocks { uptime: hosts.uptime(host), date: hosts.date(host) };
        let waker = Waker::from(Arc::clone(&slot.signal));
        let world = OfHost::new(self, hosts, host);

        let turn = hosts.on(host, || self.supervisor.borrow_mut().run(host, clocks, &world, &waker))?;
        slot.due.set(turn.next);
        self.recorder.turns.update(|turns| turns + 1);

        let mut pipes = self.pipes.borrow_mut();
        for event in turn.events {
            match event {
                Event::Wrote { program, stream, bytes } => pipes.write(program, stream, &bytes),
                Event::Closed { program, stream } => pipes.close(program, stream),
                Event::Ended { program, result } => {
                    let status = self.supervisor.borrow_mut().take_status(program);
                    pipes.end(program, status.map_or(result.map_err(Failed::Other), Failed::unless_success));
                }
                Event::Reported { process, bytes } => {
                    if !self.docker.as_ref().is_some_and(|docker| docker.borrow_mut().read(process, &bytes)) {
                        self.recorder.read_assertions(process, &bytes, &slot.name);
                    }
                }
                // The world has got these as a gap, and as a note.
                Event::Refused { .. } | Event::Preempted { .. } => {}
            }
        }
        Ok(())
    }

    fn time_under_load(&self) -> Option<Duration> {
        self.recorder.began.get().map(|_| Duration::from_nanos(self.recorder.now()))
    }

    fn fail(&self, host: usize, error: shakedown_supervisor::Error) {
        self.has_failed.set(true);
        let shakedown_supervisor::Error::Unsupported(what) = error else {
            return self.recorder.abort(error.to_string());
        };

        let limit = self.supervisor.borrow_mut().reached_limit();
        self.has_reached_limit.set(limit.is_some());

        let sentence = format!("on {}, the simulation does not support {what}", self.slots[host].name);
        self.recorder.give_up(match limit {
            Some(Limit::Size) => sentence,
            Some(Limit::Computing) => {
                format!("{sentence}{}{}", self.advise_real_time("If it is not stuck, use"), self.stack_of_held(host))
            }
            None => sentence + &self.advise_real_time("Real time works:"),
        });
    }
}
