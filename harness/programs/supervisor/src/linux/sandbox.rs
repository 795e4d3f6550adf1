//! The namespaces and mounts of a run. They hide the real machine, and vanish with the supervisor.

mod cover;
mod interfaces;
mod layers;
mod mounts;
mod system;
pub(crate) mod views;
mod volumes;

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, SocketType};
use rustix::process::{Resource, Rlimit};
use shakedown_machine::Namespaces;
use shakedown_machine::rights::Right;

use super::protocol::Start;
use super::sys::process;
use super::{Context, Privileged, error_of};
use crate::Error;
use views::Views;

/// From this version on, an ordinary user may mount overlays.
const OLDEST_KERNEL: [u32; 2] = [5, 11];

/// Returns in the first process of new namespaces.
pub(crate) fn enter(start: Start) -> Result<Views, Error> {
    check_kernel()?;
    let namespaces = Namespaces::try_enter("supervisor").map_err(error_of)?;

    process::disable_address_randomization().needing(Right::Call("personality"))?;
    process::check_seccomp().needing(Right::Call("seccomp"))?;
    process::check_copying(libc::SYS_process_vm_readv).needing(Right::Call("process_vm_readv"))?;
    process::check_copying(libc::SYS_process_vm_writev).needing(Right::Call("process_vm_writev"))?;
    configure_process().context("configuring the supervisor process")?;

    Views::new(namespaces, start)
}

fn check_kernel() -> Result<(), Error> {
    let system = rustix::system::uname();
    let release = system.release().to_string_lossy();
    let version: Vec<u32> = release.split(['.', '-']).map_while(|part| part.parse().ok()).collect();

    if version[..] < OLDEST_KERNEL[..] {
        let [major, minor] = OLDEST_KERNEL;
        return Err(Error::Unsupported(format!("Linux {release}, which is older than {major}.{minor}")));
    }
    Ok(())
}

fn configure_process() -> rustix::io::Result<()> {
    rustix::process::setsid()?;
    rustix::process::umask(0o022.into());

    let maximum = rustix::process::getrlimit(Resource::Nofile).maximum;
    rustix::process::setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
}

/// The host name, network interfaces, abstract sockets and System V objects of one host.
pub(crate) struct HostNamespaces {
    network: OwnedFd,
    name: OwnedFd,
    objects: OwnedFd,
    /// A real socket, for questions about the interfaces.
    pub socket: OwnedFd,
}

impl HostNamespaces {
    /// Creates them, and leaves this process in them.
    pub(crate) fn enter(name: &str, address: Ipv4Addr) -> io::Result<HostNamespaces> {
        process::unshare(libc::CLONE_NEWIPC | libc::CLONE_NEWNET | libc::CLONE_NEWUTS)?;
        rustix::system::sethostname(name.as_bytes())?;

        let socket = rustix::net::socket(AddressFamily::INET, SocketType::DGRAM, None)?;
        interfaces::configure(&socket, address)?;

        Ok(HostNamespaces { network: current("net")?, name: current("uts")?, objects: current("ipc")?, socket })
    }

    /// Drops all System V objects, and leaves this process where the new ones are.
    pub(crate) fn renew_objects(&mut self) -> io::Result<()> {
        process::unshare(libc::CLONE_NEWIPC)?;
        self.objects = current("ipc")?;
        Ok(())
    }

    pub(crate) fn files(&self) -> [&OwnedFd; 3] {
        [&self.objects, &self.network, &self.name]
    }
}

/// The namespace of this kind in which the process is.
fn current(kind: &str) -> io::Result<OwnedFd> {
    Ok(File::open(format!("/proc/self/ns/{kind}"))?.into())
}
