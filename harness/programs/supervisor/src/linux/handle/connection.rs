//! Starts, asks and ends the supervisor process.

use std::io;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

use serde::Serialize;

use crate::Error;
use crate::linux::Context;
use crate::linux::protocol::{Channel, MARKER, Report};
use crate::linux::sys::cpu;

pub(crate) struct Connection {
    child: Child,
    channel: Channel,
    _pinned: Option<Pinned>,
}

impl Connection {
    pub(crate) fn open() -> io::Result<Connection> {
        let pinned = Pinned::to_least_used_cpu();
        let (ours, theirs) = UnixStream::pair()?;

        let child = Command::new("/proc/self/exe")
            .arg(MARKER)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()?;
        Ok(Connection { child, channel: Channel::new(ours), _pinned: pinned })
    }

    /// The parent of the supervisor process, which has created its namespaces.
    pub(crate) fn process(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn exchange(&mut self, message: &impl Serialize) -> Result<Report, Error> {
        let report = self.channel.send(message).and_then(|()| self.channel.receive());

        match report.context("the supervisor process ended")? {
            Report::Failed(error) => Err(error),
            report => Ok(report),
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        _ = self.channel.stream().shutdown(Shutdown::Both);
        _ = self.child.wait();
    }
}

/// The CPU of each current run of this process.
static USED_CPUS: Mutex<Vec<usize>> = Mutex::new(Vec::new());

/// Keeps this thread and its children on one CPU, where switching between them is much cheaper.
struct Pinned {
    cpu: usize,
    allowed: Vec<usize>,
}

impl Pinned {
    fn to_least_used_cpu() -> Option<Pinned> {
        let allowed = cpu::allowed();
        let current = cpu::current();

        let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
        let cpu =
            *allowed.iter().min_by_key(|&cpu| (used.iter().filter(|&used| used == cpu).count(), *cpu != current))?;
        used.push(cpu);

        cpu::pin(&[cpu]);
        Some(Pinned { cpu, allowed })
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        cpu::pin(&self.allowed);

        let mut used = USED_CPUS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(position) = used.iter().position(|cpu| *cpu == self.cpu) {
            used.swap_remove(position);
        }
    }
}
