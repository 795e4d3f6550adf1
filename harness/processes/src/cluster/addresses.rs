//! Gives the hosts of a run their addresses, ports and directories, and starts their keepers.

use std::fs::{self, DirBuilder};
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt, chown};
use std::path::Path;
use std::rc::Rc;

use shakedown_engine::faults::Kind;
use shakedown_engine::installed::{NOBODY, Scratch};
use shakedown_engine::runner::host_names;
use shakedown_engine::spec::RunSpec;

use super::host::{Host, missing_namespaces};
use super::keeper::protocol::Site;
use crate::definition::Address;

/// The first three bytes of all addresses in namespaces. The last one is the number of the host, from 1.
pub const NETWORK: [u8; 3] = [10, 77, 0];

/// The hosts of a run: the nodes, and then those of the clients.
pub struct Hosts {
    pub addresses: Vec<Address>,
    pub all: Vec<Rc<Host>>,
    /// Empty without namespaces.
    pub links: Vec<OwnedFd>,
    _reservations: Vec<UdpSocket>,
    /// It is dropped last, when no process writes to it any more.
    _scratch: Scratch,
}

/// The address of a host in its namespace.
pub fn isolated(position: usize, name: &str, below: &Path) -> Address {
    let [a, b, c] = NETWORK;
    let host = Ipv4Addr::new(a, b, c, position as u8 + 1);
    Address { name: name.to_owned(), host, ports: [7000, 7001, 7002], directory: below.join(name) }
}

impl Hosts {
    pub fn open(spec: &RunSpec, refuses_root: bool) -> io::Result<Hosts> {
        let is_isolated = missing_namespaces().is_none();
        let user = (refuses_root && !is_isolated && rustix::process::geteuid().is_root()).then_some(NOBODY);
        let scratch = Scratch::new(user)?;
        let names = host_names(spec);
        let mut addresses: Vec<Address> =
            names.iter().enumerate().map(|(at, name)| isolated(at, name, scratch.path())).collect();
        let mut reservations = Vec::new();
        for address in addresses.iter_mut().filter(|_| !is_isolated) {
            let (reservation, ports) = reserve_ports()?;
            reservations.push(reservation);
            (address.host, address.ports) = (Ipv4Addr::LOCALHOST, ports);
        }
        let hosts_file = scratch.path().join("hosts.txt");
        let lines: String = addresses.iter().map(|Address { host, name, .. }| format!("{host} {name}\n")).collect();
        fs::write(&hosts_file, format!("127.0.0.1 localhost\n{lines}"))?;
        let can_fill = spec.faults.iter().any(|fault| fault.kind() == Kind::DiskFull);
        let (mut all, mut links) = (Vec::new(), Vec::new());
        for Address { name, host: address, directory, .. } in addresses.iter().cloned() {
            DirBuilder::new().mode(0o700).create(&directory)?;
            chown(&directory, user, user)?;
            let (hosts_file, user) =
                (is_isolated.then(|| hosts_file.clone()), user.filter(|_| spec.nodes.contains(&name)));
            let (host, link) = Host::open(&Site { name, address, directory, hosts_file, can_fill, user })?;
            all.push(Rc::new(host));
            links.extend(link);
        }
        Ok(Hosts { addresses, all, links, _reservations: reservations, _scratch: scratch })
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
