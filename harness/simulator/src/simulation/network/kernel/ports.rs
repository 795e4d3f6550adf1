//! The addresses that the sockets of one host are bound to.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;

use super::packet::SocketId;
use super::socket::Socket;

/// `net.ipv4.ip_local_port_range`.
const EPHEMERAL: RangeInclusive<u16> = 32_768..=60_999;

#[derive(Default)]
pub(crate) struct Ports {
    bound: BTreeMap<u16, Vec<Binding>>,
    last_assigned: u16,
}

struct Binding {
    socket: SocketId,
    ip: IpAddr,
    /// True for a socket of IPv6 that leaves the addresses of IPv4 to others.
    is_only_v6: bool,
    is_stream: bool,
    is_shared: bool,
}

impl Binding {
    fn covers(&self, ip: IpAddr) -> bool {
        self.ip == ip || self.ip.is_unspecified() || ip.is_unspecified()
    }

    fn conflicts_with(&self, other: &Binding) -> bool {
        let is_alike = self.is_stream == other.is_stream && self.is_only_v6 == other.is_only_v6;
        is_alike && self.covers(other.ip) && !(self.is_shared && other.is_shared)
    }
}

impl Ports {
    /// Port 0 stands for any free one. An address of IPv6 stands for that of IPv4, but does not occupy it.
    pub(crate) fn bind(&mut self, id: SocketId, socket: &mut Socket, mut address: SocketAddr) -> io::Result<()> {
        if address.port() == 0 {
            address.set_port(self.assign()?);
        }

        let is_only_v6 = address.is_ipv6();
        if is_only_v6 {
            address.set_ip(if address.ip().is_loopback() { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED }.into());
        }

        let new = Binding {
            is_only_v6,
            socket: id,
            ip: address.ip(),
            is_stream: socket.is_stream(),
            is_shared: socket.options.reuses_port || socket.options.reuses_address && !socket.is_stream(),
        };
        let bindings = self.bound.entry(address.port()).or_default();
        if bindings.iter().any(|old| old.conflicts_with(&new)) {
            return Err(ErrorKind::AddrInUse.into());
        }

        bindings.push(new);
        socket.address = address;
        Ok(())
    }

    fn assign(&mut self) -> io::Result<u16> {
        let later = (self.last_assigned + 1).max(*EPHEMERAL.start())..=*EPHEMERAL.end();
        let free = later.chain(EPHEMERAL).find(|port| self.bound.get(port).is_none_or(Vec::is_empty));

        self.last_assigned = free.ok_or(ErrorKind::AddrNotAvailable)?;
        Ok(self.last_assigned)
    }

    pub(crate) fn release(&mut self, id: SocketId, port: u16) {
        if let Some(bindings) = self.bound.get_mut(&port) {
            bindings.retain(|binding| binding.socket != id);
        }
    }

    /// All traffic is IPv4, so a socket of IPv6 gets it only if no other does.
    pub(crate) fn bound_to(&self, address: SocketAddr) -> impl Iterator<Item = SocketId> {
        let bindings = self.bound.get(&address.port()).into_iter().flatten();
        let covering = bindings.filter(move |binding| binding.covers(address.ip()));
        let rivals = covering.clone().filter(|binding| !binding.is_only_v6);

        let is_hidden =
            move |binding: &Binding| binding.is_only_v6 && rivals.clone().any(|one| one.is_stream == binding.is_stream);
        covering.filter(move |binding| !is_hidden(binding)).map(|binding| binding.socket)
    }
}
