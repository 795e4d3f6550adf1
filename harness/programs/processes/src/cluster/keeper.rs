//! The keeper of a host: a second process of this program that starts, signals and reaps the host's processes.
//!
//! Only a process with one thread can create a user namespace. And when the run ends in any way, the keeper reads the end
//! of its orders, and takes all its processes with it.

mod damage;
mod power;
mod programs;
pub(crate) mod protocol;
mod segments;
mod syncs;
mod tunnels;

use std::io::{self, BufRead};
use std::net::TcpStream;
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, thread};

use rustix::process::{Pid, Signal, WaitOptions, wait};
use shakedown_machine::Namespaces;
use shakedown_machine::rights::{Denied, Right};
use signal_hook::iterator::Signals;

use super::router::MTU;
use crate::error::MachineError::{self, MissingRight};
use crate::error::{Error, HostError};
use crate::process_tree;
use programs::Programs;
use protocol::{ARGUMENT, Answer, Order, Program, Site};
use segments::Segments;
use syncs::Syncs;
use tunnels::Relays;

/// Acts as a keeper or a supervisor and exits, if a run has started this process as one. Call it before any thread is started.
pub fn serve_if_keeper() {
    shakedown_supervisor::serve_if_supervisor();
    if env::args_os().nth(1).is_some_and(|argument| argument == ARGUMENT) {
        std::process::exit(serve().is_err().into());
    }
}

fn serve() -> io::Result<()> {
    let replies = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let site: Site = serde_json::from_str(&env::args().nth(2).unwrap_or_default())?;
    let keeper = Keeper::new(site, replies.try_clone()?);
    protocol::send(&replies, &(0, keeper.as_ref().map(|_| "").map_err(HostError::failed)))?;
    let mut keeper = keeper.map_err(|error| io::Error::other(error.to_string()))?;
    process_tree::adopt_orphans()?;

    enum Input {
        Order(u64, Order),
        ChildEnded,
        End,
    }
    let (sender, inputs) = mpsc::channel();
    let ends = [Signal::CHILD, Signal::TERM, Signal::INT, Signal::HUP];
    let (mut signals, signalled) = (Signals::new(ends.map(Signal::as_raw))?, sender.clone());
    let input_of = |signal| if signal == Signal::CHILD.as_raw() { Input::ChildEnded } else { Input::End };
    thread::spawn(move || signals.forever().try_for_each(|signal| signalled.send(input_of(signal)).ok()));
    thread::spawn(move || {
        let orders = io::stdin().lock().lines().map_while(|line| serde_json::from_str(&line.ok()?).ok());
        orders
            .map(|(id, order)| Input::Order(id, order))
            .chain([Input::End])
            .try_for_each(|input| sender.send(input).ok())
    });
    for input in inputs {
        match input {
            Input::Order(id, order) => keeper.obey(id, order),
            Input::ChildEnded => keeper.reap(WaitOptions::NOHANG),
            Input::End => break,
        }
    }
    keeper.kill_all();
    keeper.segments.iter().for_each(Segments::remove_own);
    Ok(())
}

/// Enters new namespaces, and sends their link to the run. An error says what is missing, and how to allow it.
fn isolate(site: &Site, hosts: &Path) -> Result<Namespaces, MachineError> {
    let namespaces = Namespaces::try_enter(&site.name).map_err(|denied| match denied.error.raw_os_error() {
        None => MissingRight("this system has none; use Linux, for example in a virtual machine".to_owned()),
        Some(_) => MissingRight(denied.to_string()),
    })?;
    let link = namespaces.open_link(site.address, MTU as i32).map_err(|error| {
        MissingRight(format!(
            "/dev/net/tun can't be used: {error}. Run `sudo modprobe tun; sudo chmod 666 /dev/net/tun`; a container \
             needs `--device /dev/net/tun`"
        ))
    })?;

    namespaces.bind(hosts, Path::new("/etc/hosts")).map_err(|error| denial(Right::Mounts, error))?;
    namespaces.mount("proc", Path::new("/proc")).map_err(|error| denial(Right::Proc, error))?;
    let prepare = || {
        // A killed server would leave its shared memory there.
        if !site.directory.starts_with("/dev/shm") {
            namespaces.mount("tmpfs", Path::new("/dev/shm"))?;
        }
        if site.can_fill {
            let permissions = site.directory.metadata()?.permissions();
            namespaces.mount("tmpfs", &site.directory)?;
            fs::set_permissions(&site.directory, permissions)?;
        }
        protocol::send_files(io::stdout(), &[link.as_fd()])
    };
    prepare().map_err(|error| MissingRight(format!("mounting fails in them: {error}")))?;
    Ok(namespaces)
}

fn denial(right: Right, error: io::Error) -> MachineError {
    MissingRight(Denied { right, error }.to_string())
}

struct Keeper {
    site: Site,
    namespaces: Option<Namespaces>,
    replies: UnixStream,
    programs: Programs,
    /// The usual size of the disk, while it is full.
    capacity: Option<u64>,
    is_paused: bool,
    syncs: Option<Syncs>,
    /// Whether the load changed the directory before the first power loss. A restart may rewrite a pid file.
    has_data: Option<bool>,
    /// `None` in namespaces, which take their segments with them.
    segments: Option<Segments>,
    relays: Relays,
}

impl Keeper {
    fn new(site: Site, replies: UnixStream) -> Result<Keeper, Error> {
        // Root must not follow the links that a server puts into its directory.
        if let Some(user) = site.user {
            shakedown_machine::unix::become_user(user)
                .map_err(|error| MissingRight(format!("can't become `nobody`: {error}")))?;
        }

        let namespaces = site.hosts_file.as_deref().map(|hosts| isolate(&site, hosts)).transpose()?;
        Ok(Keeper {
            syncs: site.copy.is_some().then(Syncs::supervise).transpose()?,
            segments: namespaces.is_none().then(Segments::watch),
            site,
            namespaces,
            replies,
            programs: Programs::default(),
            relays: Relays::default(),
            capacity: None,
            has_data: None,
            is_paused: false,
        })
    }

    fn obey(&mut self, id: u64, order: Order) {
        let any = |found| if found { Ok(()) } else { Err(io::Error::other("the host has no process")) };
        let done = match order {
            Order::Run(program) => match self.spawn(&program) {
                Ok(child) => return self.programs.add(id, child),
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied && self.site.user.is_some() => {
                    Err(io::Error::other(format!("the node runs as `nobody`, who may not run {}", program.words[0])))
                }
                Err(error) => Err(error),
            },
            Order::Cancel(id) => any(self.programs.kill(id)),
            Order::Pause => any(self.pause(true)),
            Order::Resume => any(self.pause(false)),
            Order::Terminate(harmless) => {
                self.programs.expect_sigterm(&harmless);
                any(self.signal_all(Signal::TERM))
            }
            Order::SignalFirst { .. } => Err(io::Error::other("only the simulation has containers")),
            Order::Kill => any(self.kill_all()),
            Order::Wipe | Order::Erase => empty(&self.site.directory),
            // Without namespaces, all hosts have the same `localhost`.
            Order::Publish if self.namespaces.is_none() => return self.reply(id, Answer::Ok("{}".to_owned())),
            Order::Publish => {
                let published =
                    self.relays.publish(self.site.address).map(|tunnels| serde_json::json!(tunnels).to_string());
                return self.reply(id, published);
            }
            Order::Forward(tunnels) => return self.relays.forward(tunnels),
            Order::Write(name, content) => self.write(&name, &content),
            // The copy of a power loss has all earlier writes.
            Order::Settle => Ok(()),
            Order::Fill(is_full) => self.fill(is_full),
            Order::Connect(port) => {
                TcpStream::connect_timeout(&(self.site.address, port).into(), Duration::from_millis(100)).map(drop)
            }
            Order::FindPort if self.relays.ports_of_programs().is_empty() => {
                return self.reply(id, Err(HostError::NoPort));
            }
            Order::FindPort => Ok(()),
            Order::HoldSyncs => self.hold_syncs(),
            Order::CutPower(load_began) => {
                let cut = self.cut_power(load_began).map(|cut| serde_json::json!(cut).to_string());
                return self.reply(id, cut);
            }
            Order::Syncs(fault, what) => return self.reply(id, Answer::Ok(self.syncs().set(fault, what).to_string())),
            Order::Damage(damage) => return self.reply(id, damage::apply(&self.site.directory, damage)),
        };
        self.reply(id, done.map(|()| String::new()));
    }

    fn syncs(&self) -> &Syncs {
        self.syncs.as_ref().expect("a plan with faults of syncs has the filter")
    }

    fn pause(&mut self, is_paused: bool) -> bool {
        self.is_paused = is_paused;
        self.signal_all(if is_paused { Signal::STOP } else { Signal::CONT })
    }

    fn reply(&self, id: u64, answer: Result<String, impl Into<HostError>>) {
        let reply: Answer = answer.map_err(Into::into);
        // If the run has ended, so do the orders.
        _ = protocol::send(&self.replies, &(id, reply));
    }

    fn spawn(&self, program: &Program) -> io::Result<Pid> {
        let [input, output, errors] = protocol::receive_files(io::stdout())?;
        let mut command = Command::new(&program.words[0]);
        for name in &program.unset {
            command.env_remove(name);
        }
        command.args(&program.words[1..]).envs(&program.env).current_dir(&program.directory).process_group(0);
        Ok(Pid::from_child(&command.stdin(input).stdout(output).stderr(errors).spawn()?))
    }

    fn signal_all(&self, signal: Signal) -> bool {
        match &self.namespaces {
            Some(namespaces) => namespaces.signal_all(signal.as_raw()),
            None => process_tree::signal_descendants(signal),
        }
    }

    /// Stops all processes first, so that none reacts to the death of another.
    fn kill_all(&mut self) -> bool {
        self.segments.iter_mut().for_each(|segments| segments.processes.extend(process_tree::descendants()));
        let has_any = self.signal_all(Signal::STOP) && self.signal_all(Signal::KILL);
        self.reap(WaitOptions::empty());
        self.syncs.iter().for_each(Syncs::forget_processes);
        has_any
    }

    fn reap(&mut self, options: WaitOptions) {
        while let Ok(Some((pid, status))) = wait(options) {
            self.segments.iter_mut().for_each(|segments| segments.processes.push(pid.as_raw_pid()));
            self.programs.note_death(pid, status);
        }

        for (id, status) in self.programs.take_ended() {
            self.reply(id, Answer::Ok(status.as_raw().to_string()));
        }
    }

    fn write(&self, name: &str, content: &str) -> io::Result<()> {
        let file = self.site.directory.join(name);
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, content)
    }

    /// Shrinks the tmpfs to its content, or restores its size.
    fn fill(&mut self, is_full: bool) -> io::Result<()> {
        let (namespaces, disk) = (self.namespaces.as_ref().ok_or(io::ErrorKind::Unsupported)?, &self.site.directory);
        if !is_full {
            return self.capacity.take().map_or(Ok(()), |capacity| namespaces.resize(disk, capacity));
        }
        // The kernel refuses a size below the content, which may grow in between. A size of 0 would mean no limit.
        let shrink = |_| {
            let usage = rustix::fs::statvfs(disk)?;
            self.capacity.get_or_insert(usage.f_blocks * usage.f_frsize);
            namespaces.resize(disk, (usage.f_blocks - usage.f_bfree).max(1) * usage.f_frsize)
        };
        (0..100).map(shrink).find(Result::is_ok).unwrap_or_else(|| Err(io::Error::other("the disk can't be shrunk")))
    }
}

fn empty(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            fs::remove_file(entry.path())?;
            continue;
        }

        // The server may have made it read-only.
        fs::set_permissions(entry.path(), fs::Permissions::from_mode(0o700))?;
        empty(&entry.path())?;
        fs::remove_dir(entry.path())?;
    }
    Ok(())
}
