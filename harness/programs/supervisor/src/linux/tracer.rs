//! The supervisor process: its state, and the loop that serves the handle. It has one thread, and at most one thread
//! of the programs runs at any time.

mod breakpoints;
pub(crate) mod clock;
mod dispatch;
mod gaps;
pub(crate) mod host;
mod instructions;
mod lifecycle;
pub(crate) mod memory;
mod preemptions;
pub(crate) mod procfs;
mod programs;
mod release;
mod scheduler;
mod spins;
mod stops;
mod switches;
mod terminals;
pub(crate) mod thread;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::AsFd;

use rustix::io::Errno;
use shakedown_machine::rights::Right;

use super::calls::disks::{self, Disks};
use super::calls::futex::Waiter;
use super::calls::network::Network;
use super::calls::status::Inodes;
use super::protocol::{Channel, MARKER, Order, Report, Start};
use super::sandbox::views::Views;
use super::sys::tracee::{self, Tid};
use super::{Context, Privileged, sandbox, sys, table, trees};
use crate::{Boot, Crash, Error, FileNote, Journal, Limit, Machines, ProgramId, SwitchNote};
use host::Host;
use instructions::Cpu;
use programs::Program;
use switches::Switcher;
use thread::{Process, Thread};

pub(crate) struct Tracer {
    pub channel: Channel,
    pub hosts: Vec<Host>,
    pub processes: BTreeMap<Tid, Process>,
    pub threads: BTreeMap<Tid, Box<Thread>>,
    /// In the order of their arrival.
    pub futex_waiters: Vec<Waiter>,
    pub views: Views,
    pub network: Network,
    pub inodes: Inodes,
    pub disks: Disks,
    pub journal: Journal,
    /// True once a descriptor of one host may become ready by the call of another one, as with a FIFO.
    pub hosts_interact: bool,
    /// True if the simulation wants the turn to end after the current call.
    pub ends_turn: bool,
    watches_files: bool,
    preempts: bool,
    switcher: Option<Switcher>,
    /// See [`Supervisor::steps`](crate::Supervisor::steps).
    steps: u64,
    /// The writes to logs, which are no steps.
    log_writes: u64,
    /// The ticks of the watchdog so far.
    ticks: u32,
    notes_files: bool,
    watches_locks: bool,
    stop_at: Option<u64>,
    /// The notes of the current turn.
    switch_notes: Vec<SwitchNote>,
    file_notes: Vec<FileNote>,
    crashes: Vec<(ProgramId, Crash)>,
    /// The limit that has ended the run.
    limit: Option<Limit>,
    /// True once a thread was parked although no cycle was found.
    has_parked_by_force: bool,
    programs: BTreeMap<ProgramId, Program>,
    /// New threads whose first stop came before their creator reported them.
    early_children: BTreeSet<Tid>,
    cpu: Cpu,
    filter: Vec<libc::sock_filter>,
    /// The filter on hosts with an image.
    filter_in_images: Vec<libc::sock_filter>,
}

/// Serves a run and exits, if this process was started as a supervisor. Call it first in `main`.
pub fn serve_if_supervisor() {
    if std::env::args_os().nth(1).is_some_and(|argument| argument == MARKER) {
        std::process::exit(serve().is_err().into());
    }
}

fn open_channel() -> io::Result<Channel> {
    Ok(Channel::new(io::stdin().as_fd().try_clone_to_owned()?.into()))
}

fn serve() -> io::Result<()> {
    let mut channel = open_channel()?;
    let mut tracer = match Tracer::new(channel.receive()?) {
        Ok(tracer) => tracer,
        Err(error) => return channel.send(&Report::Failed(error)),
    };
    _ = tracer.serve_orders();

    // The kernel would kill them too, but would not add their CPU time to that of our children.
    tracer.views.namespaces().signal_all(libc::SIGKILL);
    while tracee::wait(None) != Err(Errno::CHILD) {}
    Ok(())
}

impl Tracer {
    fn new(start: Start) -> Result<Tracer, Error> {
        let setup = &start.setup.clone();
        let Machines { notes_files, watches_locks, stop_at, .. } = start.machines;
        let switcher = start.machines.switches.clone().map(Switcher::new);
        let filter = table::filter(start.machines.switches.as_ref(), &[]);
        let filter_in_images = table::filter(start.machines.switches.as_ref(), &table::OF_USERS);
        let views = sandbox::enter(start)?;

        let hosts = setup.hosts.iter().enumerate().map(|(host, (name, address))| {
            let hostname = views.root_of(host).and_then(|root| root.hostname.as_ref());
            Host::new(name, hostname.unwrap_or(name), *address, setup.seed)
        });
        let journal = Journal {
            hosts: setup.hosts.iter().map(|(name, _)| name.clone()).collect(),
            call_names: table::TABLE.iter().map(|row| (row.number as u16, table::name(row.number).into())).collect(),
            ..Journal::default()
        };

        let mut tracer = Tracer {
            channel: open_channel().context("opening the channel")?,
            hosts: hosts.collect::<io::Result<_>>().context("creating the namespaces of a host")?,
            processes: BTreeMap::new(),
            threads: BTreeMap::new(),
            futex_waiters: Vec::new(),
            views,
            network: Network::new().context("creating the socket for doorbells")?,
            inodes: Inodes::new().context("examining the file systems")?,
            disks: Disks::new(setup).context("examining the directory of the hosts")?,
            journal,
            hosts_interact: false,
            ends_turn: false,
            watches_files: false,
            preempts: false,
            crashes: Vec::new(),
            limit: None,
            has_parked_by_force: false,
            programs: BTreeMap::new(),
            early_children: BTreeSet::new(),
            cpu: Cpu::new().needing(Right::Call("prctl"))?,
            filter,
            filter_in_images,
            switcher,
            steps: 0,
            log_writes: 0,
            ticks: 0,
            notes_files,
            watches_locks,
            stop_at,
            switch_notes: Vec::new(),
            file_notes: Vec::new(),
        };

        for host in 0..tracer.hosts.len() {
            tracer.views.boot(host, Boot::Fresh).context("creating the view of a host")?;
        }
        sys::process::start_ticks(watchdog::TICK_MICROS).context("starting the watchdog")?;
        Ok(tracer)
    }

    /// Returns once the handle is gone. After an error, only the journal can still be taken.
    fn serve_orders(&mut self) -> io::Result<()> {
        self.channel.send(&Report::Done)?;

        let mut failure: Option<Error> = None;
        loop {
            let orders: Vec<Order> = self.channel.receive()?;
            let examines = matches!(orders[..], [Order::TellLimit | Order::Release(_) | Order::TakeJournal]);

            let report = match &failure {
                Some(error) if !examines => Err(error.clone()),
                _ => orders.into_iter().try_fold(Report::Done, |_, order| self.obey(order)),
            };
            failure = failure.or_else(|| report.as_ref().err().cloned());
            self.channel.send(&report.unwrap_or_else(Report::Failed))?;
        }
    }

    fn obey(&mut self, order: Order) -> Result<Report, Error> {
        if let Some(host) = host_of_paths(&order, self.views.plain_host()) {
            self.views.enter(host).context("entering the view of a host")?;
        }

        match order {
            Order::Spawn { program, host, command, streams_of } => {
                self.spawn(program, host, command, streams_of.map(Tid))?
            }
            Order::WriteInput(program, bytes) => self.write_input(program, &bytes),
            Order::CloseInput(program) => self.close_input(program),
            Order::BeginPreemptions => self.preempts = true,
            Order::Kill(program) => self.kill_program(program)?,
            Order::KillHost(host) => {
                self.kill_host(host)?;
                self.views.empty_memory(host).context("emptying the tmpfs of a container")?;
            }
            Order::WatchOrphans(host, harmless) => self.watch_orphans(host, &harmless),
            Order::TerminateHost(host) => {
                for process in self.processes_of(host) {
                    self.signal_process(process, libc::SIGTERM)?;
                }
            }
            Order::SignalFirst { host, signal } => {
                if let Some(first) = self.processes_of(host).first() {
                    self.signal_process(*first, signal)?;
                }
            }
            Order::WriteFile(path, bytes) => {
                trees::write_file(&path, &bytes).context(&format!("writing {}", path.display()))?
            }
            Order::WriteScript(path, text) => trees::write_script(&path, &text).context("writing a script")?,
            Order::EmptyDirectory(path) => {
                trees::empty_directory(&path).context(&format!("emptying {}", path.display()))?
            }
            Order::FillDisk { host, is_full } => self.disks.fill(host, is_full),
            Order::Scan(path) => return disks::scan(self, &path).map(Report::Tree).context("reading a host's files"),
            Order::Restore(path, tree) => trees::restore(&path, &tree).context("restoring a host's files")?,
            Order::WriteBack(host) => return disks::write_back(self, host).map(Report::Changes),
            Order::Reboot { host, boot, lost_uptime } => {
                self.views.boot(host, boot).context("creating the view of a host")?;
                self.hosts[host].reboot(lost_uptime).context("rebooting a host")?;
            }
            Order::ReadLayer(host) => return self.views.read_layer(host).map(Report::Layer).context("reading a layer"),
            Order::TakeSharedChanges(host) => return Ok(Report::Paths(self.hosts[host].shared_files.take_changed())),
            Order::Keep(name) => self.views.keep(&name).context("copying the files to keep")?,
            Order::Run { host, clocks, changes, watches_files } => {
                self.watches_files = watches_files;
                self.network.apply(&changes);
                self.inodes.note_first_date(clocks.date);
                return self.run_turn(host, clocks);
            }
            Order::Release(host) => {
                let processes = self.release(host).context("releasing a host")?;
                return Ok(Report::Released { processes, view_of_tools: self.views.view_of_tools(host) });
            }
            Order::TellLimit => return Ok(Report::Limit(self.limit)),
            Order::TakeJournal => return Ok(Report::Journal(std::mem::take(&mut self.journal))),
        }
        Ok(Report::Done)
    }

    /// See [`Supervisor::position`](crate::Supervisor::position).
    fn position(&self) -> u64 {
        self.steps + self.log_writes
    }

    fn is_at_stop(&self) -> bool {
        self.stop_at.is_some_and(|position| self.position() >= position)
    }

    pub(crate) fn thread(&mut self, thread: Tid) -> &mut Thread {
        self.threads.get_mut(&thread).expect("the thread is alive")
    }

    pub(crate) fn process(&mut self, process: Tid) -> &mut Process {
        self.processes.get_mut(&process).expect("the process is alive")
    }

    pub(crate) fn processes_of(&self, host: usize) -> Vec<Tid> {
        self.processes.iter().filter(|(_, process)| process.host == host).map(|(id, _)| *id).collect()
    }

    pub(crate) fn threads_of(&self, process: Tid) -> Vec<Tid> {
        self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect()
    }

    pub(crate) fn program_name(&self, thread: Tid) -> &str {
        let process = self.threads.get(&thread).and_then(|thread| self.processes.get(&thread.process));
        process.map_or("?", |process| &self.journal.program_names[usize::from(process.name)])
    }
}

/// The host in whose view an order uses paths. All views agree on the directories of the hosts.
fn host_of_paths(order: &Order, plain_host: usize) -> Option<usize> {
    match *order {
        Order::Spawn { host, .. } | Order::Run { host, .. } | Order::WriteBack(host) => Some(host),
        Order::TakeSharedChanges(host) | Order::Release(host) => Some(host),
        Order::WriteFile(..)
        | Order::WriteScript(..)
        | Order::EmptyDirectory(_)
        | Order::Scan(_)
        | Order::Restore(..) => Some(plain_host),
        _ => None,
    }
}
