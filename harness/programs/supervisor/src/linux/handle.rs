//! The simulation's side of a supervisor. It sends orders, and answers the socket calls of the programs.

mod connection;
mod sockets;
mod stopped_host;

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::OnceLock;
use std::task::Waker;
use std::time::Duration;

use super::protocol::{Notice, Order, PREEMPTION_WINDOW, Report, Start};
use super::{Context, owners, table};
use crate::files::{FileChange, Intent, Layer, Listed};
use crate::{Boot, Clocks, Command, Error, Event, Journal, Limit, Machines, ProgramId, Setup, Turn, World};
use connection::Connection;
use sockets::Sockets;
pub use stopped_host::StoppedHost;

/// Why programs can't be simulated on this machine, and what to allow. The first call starts a supervisor as a trial.
pub fn obstacle() -> Option<&'static str> {
    static OBSTACLE: OnceLock<Option<String>> = OnceLock::new();

    OBSTACLE.get_or_init(find_obstacle).as_deref()
}

fn find_obstacle() -> Option<String> {
    match Supervisor::trial().err()? {
        Error::Unsupported(machine) => Some(format!("this is {machine}")),
        failure @ Error::Failed(_) => Some(failure.to_string()),
    }
}

/// The programs of one run. Dropping it kills them, and removes their files.
pub struct Supervisor {
    connection: Connection,
    /// Orders without an answer, which leave with the next one that has one.
    orders: Vec<Order>,
    sockets: Sockets,
    programs: u32,
    statuses: BTreeMap<ProgramId, ExitStatus>,
    steps: u64,
    position: u64,
}

impl Supervisor {
    /// Starts the supervisor process, and pins this thread to its CPU.
    pub fn start(setup: &Setup) -> Result<Supervisor, Error> {
        Supervisor::start_with(setup, &Machines::default())
    }

    pub fn start_with(setup: &Setup, machines: &Machines) -> Result<Supervisor, Error> {
        let start =
            Start { setup: setup.clone(), machines: machines.clone(), adopted: owners::adopted(&setup.overlays) };
        let mut connection = Connection::open().context("the supervisor process can't start")?;
        connection.exchange(&start)?;

        Ok(Supervisor {
            connection,
            orders: Vec::new(),
            sockets: Sockets::new(setup.hosts.len()),
            programs: 0,
            statuses: BTreeMap::new(),
            steps: 0,
            position: 0,
        })
    }

    /// Starts a supervisor and a program. Only missing rights and an old kernel are [`Error::Unsupported`].
    pub fn trial() -> Result<(), Error> {
        let hosts = vec![("trial".to_owned(), Ipv4Addr::new(10, 0, 0, 1))];
        let setup = Setup { seed: 0, hosts, overlays: Vec::new(), mirrors_files: false };
        let command = Command { words: vec!["/".to_owned()], env: [].into(), directory: "/".into() };

        // Without a turn, the child is traced and filtered, but never executes its command.
        let mut supervisor = Supervisor::start(&setup)?;
        supervisor.spawn(0, &command);
        supervisor.ask(Order::TakeJournal).map(drop)
    }

    /// Starts a program in a process group of its own. It first runs in the host's next turn.
    pub fn spawn(&mut self, host: usize, command: &Command) -> ProgramId {
        self.spawn_with(host, command, None)
    }

    /// With `streams_of`, the program gets the standard streams of that process, which may be on another host.
    pub fn spawn_with(&mut self, host: usize, command: &Command, streams_of: Option<i32>) -> ProgramId {
        let program = ProgramId(self.programs);
        self.programs += 1;

        self.orders.push(Order::Spawn { program, host, command: command.clone(), streams_of });
        program
    }

    /// Queues bytes for the standard input of a program.
    pub fn write_input(&mut self, program: ProgramId, bytes: &[u8]) {
        self.orders.push(Order::WriteInput(program, bytes.to_vec()));
    }

    /// Closes the standard input of a program after the queued bytes.
    pub fn close_input(&mut self, program: ProgramId) {
        self.orders.push(Order::CloseInput(program));
    }

    /// Kills the process group of a program, if it still exists.
    pub fn kill(&mut self, program: ProgramId) {
        self.orders.push(Order::Kill(program));
    }

    /// Kills all processes of a host at once, and drops its sockets and pending events. Its files stay.
    pub fn kill_host(&mut self, host: usize) {
        self.sockets.close_all(host);
        self.orders.push(Order::KillHost(host));
    }

    /// Lets the running programs of a host outlive a first process that dies of SIGTERM. Such a program ends with the
    /// first of its orphans whose status in a shell is not `harmless`, or else when none is left.
    pub fn watch_orphans(&mut self, host: usize, harmless: Vec<i32>) {
        self.orders.push(Order::WatchOrphans(host, harmless));
    }

    /// Sends SIGTERM to all processes of a host.
    pub fn terminate_host(&mut self, host: usize) {
        self.orders.push(Order::TerminateHost(host));
    }

    /// Sends a signal to the oldest process of a host.
    pub fn signal_first(&mut self, host: usize, signal: i32) {
        self.orders.push(Order::SignalFirst { host, signal });
    }

    /// Starts to count preemption points. Until then, no thread is preempted.
    pub fn begin_preemptions(&mut self) {
        self.orders.push(Order::BeginPreemptions);
    }

    /// Writes a file where the programs see it, and creates its parents.
    pub fn write_file(&mut self, path: &Path, bytes: &[u8]) -> Result<(), Error> {
        self.ask(Order::WriteFile(path.to_owned(), bytes.to_vec())).map(drop)
    }

    /// Like [`Supervisor::write_file`], for a file that the programs can run.
    pub fn write_script(&mut self, path: &Path, text: &str) -> Result<(), Error> {
        self.ask(Order::WriteScript(path.to_owned(), text.to_owned())).map(drop)
    }

    /// Removes the contents of a directory that the programs see.
    pub fn empty_directory(&mut self, path: &Path) -> Result<(), Error> {
        self.ask(Order::EmptyDirectory(path.to_owned())).map(drop)
    }

    /// While the disk of a host is full, no file in its directory grows.
    pub fn fill_disk(&mut self, host: usize, is_full: bool) {
        self.orders.push(Order::FillDisk { host, is_full });
    }

    /// Lists all that is below a directory, with its data if files are mirrored. It counts as clean afterwards.
    pub fn scan(&mut self, directory: &Path) -> Result<Vec<Listed>, Error> {
        match self.ask(Order::Scan(directory.to_owned()))? {
            Report::Tree(tree) => Ok(tree),
            _ => Err(Error::Failed("a scan ended without a result".to_owned())),
        }
    }

    /// Leaves exactly these entries below a directory. A file that is still there keeps its number, and keeps its
    /// content unless its entry has data.
    pub fn restore(&mut self, directory: &Path, tree: Vec<Listed>) -> Result<(), Error> {
        self.ask(Order::Restore(directory.to_owned(), tree)).map(drop)
    }

    /// Saves the files of a host outside [`DIRECTORY`](crate::DIRECTORY) for its next boot. Returns the changes
    /// within it that were made through mappings.
    pub fn write_back(&mut self, host: usize) -> Result<Vec<FileChange>, Error> {
        match self.ask(Order::WriteBack(host))? {
            Report::Changes(changes) => Ok(changes),
            _ => Err(Error::Failed("a write-back ended without a result".to_owned())),
        }
    }

    /// Gives a host without processes a new boot id, and empties its `/run`, `/dev/shm` and System V objects. Its
    /// later turns may have an uptime that is lower by `lost_uptime`.
    pub fn reboot(&mut self, host: usize, boot: Boot, lost_uptime: Duration) {
        self.orders.push(Order::Reboot { host, boot, lost_uptime });
    }

    /// The changes of the files that only this host sees.
    pub fn layer(&mut self, host: usize) -> Result<Layer, Error> {
        match self.ask(Order::ReadLayer(host))? {
            Report::Layer(layer) => Ok(layer),
            _ => Err(Error::Failed("a layer was not sent".to_owned())),
        }
    }

    /// If files are mirrored, or the host has an image: those in [`Setup::overlays`] that a host has changed since the last call, or has ever
    /// mapped for writing.
    pub fn take_shared_changes(&mut self, host: usize) -> Result<Vec<PathBuf>, Error> {
        match self.ask(Order::TakeSharedChanges(host))? {
            Report::Paths(paths) => Ok(paths),
            _ => Err(Error::Failed("the changed files were not sent".to_owned())),
        }
    }

    /// Copies the files in each of [`Machines::kept`] to a new folder of the real one, whose name begins with `name`.
    pub fn keep(&mut self, name: &str) -> Result<(), Error> {
        self.ask(Order::Keep(name.to_owned())).map(drop)
    }

    /// Runs the threads of a host until all wait beyond this millisecond, or have used it up. The waker is called when
    /// the host needs a turn before [`Turn::next`]. Call it at most once for each host and millisecond.
    pub fn run(&mut self, host: usize, clocks: Clocks, world: &dyn World, waker: &Waker) -> Result<Turn, Error> {
        let changes = self.sockets.begin_turn(host, waker);
        let mut report = self.ask(Order::Run { host, clocks, changes, watches_files: world.watches_files() })?;

        loop {
            report = match report {
                Report::Socket { closed, socket, call } => {
                    self.sockets.close(&closed);
                    self.connection.exchange(&self.sockets.answer(host, socket, call, world))?
                }
                Report::Preemptions { first } => {
                    let window = first..first.saturating_add(PREEMPTION_WINDOW);
                    let chosen: Vec<_> = window.filter_map(|nth| Some((nth, world.preemption(nth)?))).collect();
                    self.connection.exchange(&chosen)?
                }
                Report::BeforeChange { call, file, path } => {
                    let intent = Intent { call: table::name(call), file };
                    self.connection.exchange(&world.before_change(intent, path.as_deref()))?
                }
                Report::Sync { changes, call } => {
                    changes.into_iter().for_each(|change| world.mirror(change));
                    self.connection.exchange(&world.sync(call))?
                }
                Report::Turn {
                    notices,
                    crashes,
                    gaps,
                    changes,
                    next,
                    closed,
                    woken_hosts,
                    switches,
                    files,
                    steps,
                    position,
                } => {
                    self.steps = steps;
                    self.position = position;
                    files.into_iter().for_each(|note| world.note_file(note));
                    switches.into_iter().for_each(|note| world.note_switch(note));
                    gaps.into_iter().for_each(|gap| world.note_gap(gap));
                    crashes.into_iter().for_each(|(program, crash)| world.note_crash(program, crash));
                    changes.into_iter().for_each(|change| world.mirror(change));
                    self.sockets.close(&closed);
                    for woken in woken_hosts {
                        self.sockets.wake(woken);
                    }
                    self.keep_statuses(&notices);
                    return Ok(Turn { events: notices.into_iter().map(event_of).collect(), next });
                }
                _ => return Err(Error::Failed("a turn ended without a result".to_owned())),
            };
        }
    }

    /// A measure of the CPU time so far that does not depend on the machine: the turns and the stops of threads.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Names an instant of the run. It grows with each step, and with each write to a log.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Stops the processes of a host for good, so that a debugger can attach to them. No turn may follow.
    pub fn release(&mut self, host: usize) -> Result<StoppedHost, Error> {
        let Report::Released { processes, view_of_tools } = self.ask(Order::Release(host))? else {
            return Err(Error::Failed("the stopped processes were not sent".to_owned()));
        };
        StoppedHost::open(self.connection.process(), processes, view_of_tools)
            .context("opening the namespaces of a host")
    }

    /// The limit behind the last error, if it was one.
    pub fn reached_limit(&mut self) -> Option<Limit> {
        self.orders.clear();
        if let Ok(Report::Limit(limit)) = self.ask(Order::TellLimit) { limit } else { None }
    }

    fn keep_statuses(&mut self, notices: &[Notice]) {
        for notice in notices {
            if let Notice::Ended { program, status: Some(status), .. } = *notice {
                self.statuses.insert(program, ExitStatus::from_raw(status));
            }
        }
    }

    /// Takes the status of a program after its [`Event::Ended`]. `None` if it did not start.
    pub fn take_status(&mut self, program: ProgramId) -> Option<ExitStatus> {
        self.statuses.remove(&program)
    }

    /// Takes the record of all calls, at the end of the run. If the supervisor process has died, the record is lost,
    /// and differs from every other.
    pub fn journal(&mut self) -> Journal {
        self.orders.clear();

        match self.ask(Order::TakeJournal) {
            Ok(Report::Journal(journal)) => journal,
            _ => Journal { is_lost: true, ..Journal::default() },
        }
    }

    fn ask(&mut self, order: Order) -> Result<Report, Error> {
        self.orders.push(order);
        self.connection.exchange(&std::mem::take(&mut self.orders))
    }
}

impl fmt::Debug for Supervisor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Supervisor").field("programs", &self.programs).finish_non_exhaustive()
    }
}

fn event_of(notice: Notice) -> Event {
    match notice {
        Notice::Wrote(program, stream, bytes) => Event::Wrote { program, stream, bytes },
        Notice::Reported(process, bytes) => Event::Reported { process, bytes },
        Notice::Refused { program, call } => Event::Refused { program, call: table::name(call) },
        Notice::Closed(program, stream) => Event::Closed { program, stream },
        Notice::Ended { program, result, .. } => Event::Ended { program, result },
        Notice::Preempted { nth, program, call } => Event::Preempted { nth, program, call: table::name(call) },
    }
}
