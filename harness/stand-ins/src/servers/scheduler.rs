//! Runs the processes of a server, one at a time. A process gets a turn when it has input, a signal or an expired
//! timeout, and keeps it until it would block. Among several such processes, the seed chooses.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use rustix::process::{Signal, kill_process};
use shakedown_engine::failure::capture::unanswered_requests;
use shakedown_machine::unix::with_file_rights_of;
use shakedown_system::SeededRng;

use super::connection::{Connection, MAX_OUTPUT};
use super::directory::Directory;
use super::gate::{self, Channel, Pid, Reply, Request, Time};
use super::installation::Installation;

/// The server's output, in its data directory.
const LOG: &str = "server.log";
/// The wall-clock limit for a start, which includes recovery.
const START_LIMIT: Duration = Duration::from_secs(60);

/// The simulated time for which a server may sleep before it listens. Uptimes must be greater.
pub(crate) const BOOT: Duration = Duration::from_millis(500);

/// The way to start a server in its data directory.
pub(crate) struct Launch {
    pub installation: Installation,
    pub arguments: Vec<String>,
    /// Variables for the gate.
    pub variables: &'static [&'static str],
    /// The socket on which the server listens.
    pub socket: &'static str,
    /// Files that name the process of an earlier start, and would prevent another one.
    pub lock_files: &'static [&'static str],
    /// True if each connection gets a process of its own.
    pub forks_backends: bool,
    /// The wall-clock time for which the server may compute without waiting.
    pub watchdog: Duration,
}

struct Process {
    real: i32,
    parent: Option<Pid>,
    /// `None` once the process has ended.
    channel: Option<Channel>,
    wakes_at: Option<Duration>,
}

/// A running server. Dropping it kills the server.
pub(crate) struct Scheduler {
    child: Child,
    listener: UnixListener,
    socket: PathBuf,
    log: PathBuf,
    /// The owner of the socket and the log.
    user: Option<u32>,
    forks_backends: bool,
    watchdog: Duration,
    rng: SeededRng,
    time: Time,
    first_pid: Pid,
    pub next_pid: Pid,
    processes: BTreeMap<Pid, Process>,
    runnable: BTreeSet<Pid>,
    /// The process whose turn it is. It stays set if the turn fails.
    running: Option<Pid>,
    is_starting: bool,
    pub connections: BTreeMap<u32, Connection>,
    /// The connections that the server has not accepted yet, oldest first.
    backlog: VecDeque<u32>,
    /// The connections that have news, or whose own process had a turn. The caller clears the set.
    pub active: BTreeSet<u32>,
    /// The calls that the gate has refused. The caller clears the set.
    pub refusals: BTreeSet<&'static str>,
}

impl Scheduler {
    /// Starts a server, and runs it until all its processes wait.
    pub(crate) fn start(
        launch: &Launch,
        data: &Directory,
        time: Time,
        rng: SeededRng,
        pid: Pid,
    ) -> io::Result<Scheduler> {
        for stale in [gate::SOCKET, launch.socket].iter().chain(launch.lock_files) {
            _ = data.as_owner(|| fs::remove_file(data.path.join(stale)));
        }

        let listener = listen(data)?;
        let log = data.path.join(LOG);
        let output = data.as_owner(|| File::create(&log))?;
        let child = (launch.installation.gated(&launch.installation.program, data)?)
            .args(&launch.arguments)
            .envs(["SHAKEDOWN_SCHEDULED"].iter().chain(launch.variables).map(|name| (name, "1")))
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()?;

        let mut scheduler = Scheduler {
            child,
            listener,
            socket: data.socket(launch.socket),
            log,
            user: data.owner,
            forks_backends: launch.forks_backends,
            watchdog: launch.watchdog,
            rng,
            time: Time { uptime: time.uptime - BOOT, ..time },
            first_pid: pid,
            next_pid: pid,
            processes: BTreeMap::new(),
            runnable: BTreeSet::new(),
            running: None,
            is_starting: true,
            connections: BTreeMap::new(),
            backlog: VecDeque::new(),
            active: BTreeSet::new(),
            refusals: BTreeSet::new(),
        };
        scheduler.adopt(scheduler.child.id() as i32, None)?;
        scheduler.run()?;

        // Valkey sleeps before it listens. That takes none of the simulation's time, and the date stays.
        while let Some(uptime) = scheduler.next_timeout().filter(|at| *at <= time.uptime && !scheduler.socket.exists())
        {
            scheduler.set_time(Time { uptime, ..time });
            scheduler.run()?;
        }

        scheduler.set_time(time);
        scheduler.run()?;
        scheduler.is_starting = false;
        // Before version 15, PostgreSQL tries to open a socket for its statistics, and works without.
        scheduler.refusals.clear();
        Ok(scheduler)
    }

    /// Sets the clocks, and wakes the processes whose timeouts have expired.
    pub(crate) fn set_time(&mut self, time: Time) {
        self.time.uptime = time.uptime;
        // Within a millisecond, the gate counts the microseconds.
        if time.date.as_millis() != self.time.date.as_millis() {
            self.time.date = Duration::from_millis(time.date.as_millis() as u64);
        }
        let due = self.processes.iter().filter(|(_, process)| process.wakes_at.is_some_and(|at| at <= time.uptime));
        self.runnable.extend(due.map(|(pid, _)| *pid));
    }

    pub(crate) fn time(&self) -> Time {
        self.time
    }

    /// The uptime at which the next timeout expires.
    pub(crate) fn next_timeout(&self) -> Option<Duration> {
        self.processes.values().filter_map(|process| process.wakes_at).min()
    }

    /// Opens a connection, and lets the server accept it.
    pub(crate) fn connect(&mut self, id: u32) -> io::Result<()> {
        self.connections.insert(id, with_file_rights_of(self.user, || Connection::open(&self.socket, self.first_pid))?);
        self.backlog.push_back(id);
        self.turn(self.first_pid, 0, Instant::now() + self.watchdog)
    }

    /// Adds input to a connection. No bytes mean its end.
    pub(crate) fn send(&mut self, id: u32, bytes: &[u8]) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match bytes {
            [] => connection.end_input(),
            _ => connection.input.extend(bytes),
        }
        if connection.write() {
            self.runnable.insert(connection.owner);
        }
    }

    pub(crate) fn reset(&mut self, id: u32) {
        if let Some(connection) = self.connections.get(&id) {
            connection.reset();
            self.runnable.insert(connection.owner);
        }
    }

    /// True if a server that has ended did so without an error.
    pub(crate) fn has_succeeded(&mut self) -> io::Result<bool> {
        Ok(self.child.wait()?.success())
    }

    /// Sends SIGINT, which asks the server to shut down.
    pub(crate) fn interrupt(&mut self) -> io::Result<()> {
        self.runnable.insert(self.first_pid);
        Ok(kill_process(rustix::process::Pid::from_child(&self.child), Signal::INT)?)
    }

    /// Gives out turns until all processes wait.
    ///
    /// # Errors
    /// `TimedOut` from the watchdog, and `UnexpectedEof` if the server has ended.
    pub(crate) fn run(&mut self) -> io::Result<()> {
        let limit = Instant::now() + if self.is_starting { START_LIMIT } else { self.watchdog };
        loop {
            // In another order than that of their creation, the first processes would sleep to wait for each other.
            let choices = if self.is_starting { 1 } else { self.runnable.len().max(1) };
            let Some(&pid) = self.runnable.iter().nth(self.rng.next_u64() as usize % choices) else { return Ok(()) };
            self.turn(pid, 0, limit)?;
        }
    }

    /// Runs a process until it waits or ends. `value` is that of the first reply.
    fn turn(&mut self, pid: Pid, mut value: i32, limit: Instant) -> io::Result<()> {
        let mut accepted = None;
        self.runnable.remove(&pid);
        while let Some(Process { channel: Some(channel), wakes_at, .. }) = self.processes.get_mut(&pid) {
            self.running = Some(pid);
            let reply = Reply { value, pid, time: self.time, seed: self.rng.next_u64() };
            let Some((request, date)) = channel.resume(reply, limit)? else {
                return Err(self.stuck(pid, &format!("{:?} of wall-clock time", self.watchdog)));
            };
            (self.time.date, value) = (date, 0);
            match request {
                Request::Waits { until, to_write } => {
                    *wakes_at = until;
                    if !self.transfer(pid, to_write)? {
                        break;
                    }
                }
                Request::Accepted => accepted = self.backlog.pop_front().filter(|_| self.forks_backends),
                Request::Forked { real } => {
                    value = self.adopt(real, Some(pid))?;
                    if let Some(connection) = accepted.take().and_then(|id| self.connections.get_mut(&id)) {
                        connection.owner = value;
                    }
                }
                Request::Signals(receiver) => {
                    self.runnable.insert(receiver);
                    value = self.processes.get(&receiver).map_or(0, |process| process.real);
                }
                Request::Reaped { real } => {
                    let child = self.processes.extract_if(.., |_, process| process.real == real).next();
                    value = child.map_or(0, |(pid, _)| pid);
                }
                Request::Refused(what) => _ = self.refusals.insert(what),
                Request::Ended => self.ended(pid, limit)?,
            }
        }
        self.running = None;
        Ok(())
    }

    /// Waits until a new process has connected, and returns its id.
    fn adopt(&mut self, real: i32, parent: Option<Pid>) -> io::Result<Pid> {
        let began = Instant::now();
        let stream = loop {
            match self.listener.accept() {
                Ok((stream, _)) => break stream,
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
                Err(_) if self.child.try_wait()?.is_some() => return Err(self.has_ended()),
                Err(_) if parent.is_none() && self.socket.exists() || began.elapsed() > START_LIMIT => {
                    return Err(io::Error::other(
                        "the server ignores LD_PRELOAD; use one that links glibc dynamically",
                    ));
                }
                Err(_) => {}
            }
        };
        let pid = self.next_pid;
        self.next_pid += 1;
        self.processes.insert(pid, Process { real, parent, channel: Some(Channel::new(stream)?), wakes_at: None });
        self.runnable.insert(pid);
        Ok(pid)
    }

    /// The parent's turn follows at once, because only the parent can wait until the kernel has finished the exit.
    fn ended(&mut self, pid: Pid, limit: Instant) -> io::Result<()> {
        self.running = None;
        let Some(Process { real, parent: Some(parent), channel, wakes_at }) = self.processes.get_mut(&pid) else {
            return Err(self.has_ended());
        };
        (*channel, *wakes_at) = (None, None);
        let (parent, real) = (*parent, *real);
        self.turn(parent, real, limit)?;
        self.transfer(pid, false).map(drop)
    }

    /// Moves bytes through the connections of a process. Returns true if that may have unblocked the process.
    fn transfer(&mut self, pid: Pid, waits_to_write: bool) -> io::Result<bool> {
        let mut continues = false;
        for (id, connection) in self.connections.iter_mut().filter(|(_, connection)| connection.owner == pid) {
            let has_output = connection.read();
            if has_output || connection.is_closed_by_server || self.forks_backends {
                self.active.insert(*id);
            }

            continues |= has_output && waits_to_write;
            continues |= connection.write();
            if connection.output.len() > MAX_OUTPUT {
                return Err(self.stuck(pid, &format!("{} MiB of output on one connection", MAX_OUTPUT >> 20)));
            }
        }
        Ok(continues)
    }

    /// The error of the watchdog, with the requests that the process has not answered.
    fn stuck(&self, pid: Pid, limit: &str) -> io::Error {
        let own = self.connections.values().filter(|connection| connection.owner == pid);
        let requests = own.flat_map(|connection| unanswered_requests(&connection.input, &connection.output));
        let requests: Vec<String> = requests.take(8).map(|request| format!("`{request}`")).collect();
        let message = match &requests[..] {
            _ if self.is_starting => format!("the server did not start within {START_LIMIT:?}"),
            [] => format!("the watchdog stopped the server after {limit}"),
            _ => format!("the watchdog stopped the server after {limit}, in {}", requests.join(" or ")),
        };
        io::Error::new(ErrorKind::TimedOut, message)
    }

    fn has_ended(&self) -> io::Error {
        let log = with_file_rights_of(self.user, || fs::read(&self.log)).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().filter(|line| !line.trim().is_empty()).collect();
        let last = lines[lines.len().saturating_sub(5)..].join(" | ");
        io::Error::new(ErrorKind::UnexpectedEof, format!("the server has ended; its last lines: {last}"))
    }
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        let busy = self.running.and_then(|pid| rustix::process::Pid::from_raw(self.processes.get(&pid)?.real));
        if let Some(busy) = busy {
            _ = kill_process(busy, Signal::KILL);
        } else if self.processes.is_empty() {
            _ = self.child.kill();
        }
        self.processes.clear();
        _ = self.child.wait();
    }
}

/// Binds the socket of the gate. `accept` gives up after a moment, so that its caller notices a server that has ended.
fn listen(data: &Directory) -> io::Result<UnixListener> {
    let path = data.socket(gate::SOCKET);
    // The standard library offers the option only for streams.
    let socket = UnixStream::from(OwnedFd::from(data.as_owner(|| UnixListener::bind(&path))?));
    socket.set_read_timeout(Some(Duration::from_millis(50)))?;
    Ok(OwnedFd::from(socket).into())
}
