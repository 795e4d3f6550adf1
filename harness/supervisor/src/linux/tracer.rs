//! The supervisor process: its state, and the loop that serves the handle. It has one thread, and at most one thread
//! of the programs runs at any time.

mod busy;
pub mod clock;
mod dispatch;
pub mod host;
mod instructions;
mod lifecycle;
pub mod memory;
pub mod procfs;
mod programs;
mod scheduler;
mod spins;
mod stops;
pub mod thread;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::AsFd;

use rustix::io::Errno;

use super::calls::disks::{self, Disks};
use super::calls::futex::Waiter;
use super::calls::network::Network;
use super::calls::status::Inodes;
use super::protocol::{Channel, MARKER, Order, Report};
use super::sys::tracee::{self, Tid};
use super::{Context, Privileged, sandbox, sys, table, trees};
use crate::{Error, Journal, ProgramId, Setup};
use host::Host;
use instructions::Cpu;
use programs::Program;
use thread::{Process, Thread};

pub struct Tracer {
    pub channel: Channel,
    pub hosts: Vec<Host>,
    pub processes: BTreeMap<Tid, Process>,
    pub threads: BTreeMap<Tid, Box<Thread>>,
    /// In the order of their arrival.
    pub futex_waiters: Vec<Waiter>,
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
    programs: BTreeMap<ProgramId, Program>,
    /// New threads whose first stop came before their creator reported them.
    early_children: BTreeSet<Tid>,
    cpu: Cpu,
    filter: Vec<libc::sock_filter>,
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
    let setup = channel.receive()?;

    let started = sandbox::enter(&setup).and_then(|sandbox| Ok((sandbox, Tracer::new(&setup)?)));
    let (sandbox, mut tracer) = match started {
        Ok(started) => started,
        Err(error) => return channel.send(&Report::Failed(error)),
    };
    _ = tracer.serve_orders(Report::Started { unprotected: sandbox.unprotected });

    // The kernel would kill them too, but would not add their CPU time to that of our children.
    sandbox.namespaces.signal_all(libc::SIGKILL);
    while tracee::wait(None) != Err(Errno::CHILD) {}
    Ok(())
}

impl Tracer {
    fn new(setup: &Setup) -> Result<Tracer, Error> {
        let hosts = setup.hosts.iter().map(|(name, address)| Host::new(name, *address, setup.seed));
        let journal = Journal {
            hosts: setup.hosts.iter().map(|(name, _)| name.clone()).collect(),
            call_names: table::TABLE.iter().map(|row| (row.number as u16, table::name(row.number).into())).collect(),
            ..Journal::default()
        };

        let tracer = Tracer {
            channel: open_channel().context("opening the channel")?,
            hosts: hosts.collect::<io::Result<_>>().context("creating the namespaces of a host")?,
            processes: BTreeMap::new(),
            threads: BTreeMap::new(),
            futex_waiters: Vec::new(),
            network: Network::new().context("creating the socket for doorbells")?,
            inodes: Inodes::new().context("examining the file systems")?,
            disks: Disks::new(setup).context("examining the directory of the hosts")?,
            journal,
            hosts_interact: false,
            ends_turn: false,
            watches_files: false,
            preempts: false,
            programs: BTreeMap::new(),
            early_children: BTreeSet::new(),
            cpu: Cpu::new().privileged("trapping the CPU's counter", "prctl(PR_SET_TSC) is not allowed")?,
            filter: table::filter(),
        };

        sys::process::start_ticks(stops::TICK_MICROS).context("starting the watchdog")?;
        Ok(tracer)
    }

    /// Returns once the handle is gone. After an error, only the journal can still be taken.
    fn serve_orders(&mut self, mut report: Report) -> io::Result<()> {
        loop {
            self.channel.send(&report)?;

            let orders: Vec<Order> = self.channel.receive()?;
            if !matches!(report, Report::Failed(_)) || matches!(orders[..], [Order::TakeJournal]) {
                report = orders
                    .into_iter()
                    .try_fold(Report::Done, |_, order| self.obey(order))
                    .unwrap_or_else(Report::Failed);
            }
        }
    }

    fn obey(&mut self, order: Order) -> Result<Report, Error> {
        match order {
            Order::Spawn { program, host, command } => self.spawn(program, host, command)?,
            Order::WriteInput(program, bytes) => self.write_input(program, &bytes),
            Order::CloseInput(program) => self.close_input(program),
            Order::BeginPreemptions => self.preempts = true,
            Order::Kill(program) => self.kill_program(program)?,
            Order::KillHost(host) => self.kill_host(host)?,
            Order::WatchOrphans(host, harmless) => self.watch_orphans(host, &harmless),
            Order::TerminateHost(host) => {
                for process in self.processes_of(host) {
                    self.signal_process(process, libc::SIGTERM)?;
                }
            }
            Order::WriteFile(path, bytes) => {
                trees::write_file(&path, &bytes).context(&format!("writing {}", path.display()))?
            }
            Order::EmptyDirectory(path) => {
                trees::empty_directory(&path).context(&format!("emptying {}", path.display()))?
            }
            Order::FillDisk { host, is_full } => self.disks.fill(host, is_full),
            Order::Scan(path) => return disks::scan(self, &path).map(Report::Tree).context("reading a host's files"),
            Order::Restore(path, tree) => trees::restore(&path, &tree).context("restoring a host's files")?,
            Order::Run { host, clocks, changes, watches_files } => {
                self.watches_files = watches_files;
                self.network.apply(&changes);
                self.inodes.note_first_date(clocks.date);
                return self.run_turn(host, clocks);
            }
            Order::TakeJournal => return Ok(Report::Journal(std::mem::take(&mut self.journal))),
        }
        Ok(Report::Done)
    }

    pub fn thread(&mut self, thread: Tid) -> &mut Thread {
        self.threads.get_mut(&thread).expect("the thread is alive")
    }

    pub fn process(&mut self, process: Tid) -> &mut Process {
        self.processes.get_mut(&process).expect("the process is alive")
    }

    pub fn processes_of(&self, host: usize) -> Vec<Tid> {
        self.processes.iter().filter(|(_, process)| process.host == host).map(|(id, _)| *id).collect()
    }

    pub fn threads_of(&self, process: Tid) -> Vec<Tid> {
        self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect()
    }

    pub fn program_name(&self, thread: Tid) -> &str {
        let process = self.threads.get(&thread).and_then(|thread| self.processes.get(&thread.process));
        process.map_or("?", |process| &self.journal.program_names[usize::from(process.name)])
    }
}
