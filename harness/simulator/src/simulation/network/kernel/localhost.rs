//! Leads the `localhost` of a test to the nodes, as a tunnel would. Both ends of such a connection see the loopback
//! address, but its packets cross the network, and meet its faults. A published port is a plain translation instead.

use std::net::SocketAddr;

use super::Kernel;
use super::packet::{Kind, Packet, Route};
use super::socket::Socket;
use crate::simulation::host::Host;

/// The numbers of packets with data between the tests or clients, and the nodes.
#[derive(Clone, Copy, Default)]
pub struct Exchanges {
    pub requests: u64,
    pub answers: u64,
}

/// Answers the datagrams for one address of the loopback interface.
pub(crate) struct NameServer {
    pub address: SocketAddr,
    pub answer: Box<Answer>,
}

/// Takes the host that asks and its question. Returns `None` for a question that gets no answer.
type Answer = dyn Fn(Host, &[u8]) -> Option<Vec<u8>>;

impl Kernel {
    /// Returns false if the datagram is not for the name server.
    pub(super) fn ask_name_server(&mut self, route: Route, question: &[u8]) -> bool {
        let Some(server) = self.name_server.as_ref().filter(|server| server.address == route.to.address) else {
            return false;
        };

        if let Some(bytes) = (server.answer)(route.from.host, question) {
            self.outbox.push(Packet { bytes, ..Packet::new(route.reversed(), Kind::Datagram) });
        }
        true
    }

    /// The address at which a node has published this port of a client's `localhost`.
    pub(super) fn published_address(&self, socket: &Socket, to: SocketAddr) -> Option<SocketAddr> {
        let address = *self.published.as_ref()?.get(&to.port())?;
        let is_of_client = socket.host >= self.own_nodes && socket.is_stream();
        (is_of_client && to.ip().is_loopback() && !self.has_listener(socket.host, to)).then_some(address)
    }

    /// True for a socket of a test that runs on its home. Its packets look like those of the server there.
    pub(super) fn is_of_test_on_node(&self, socket: &Socket) -> bool {
        socket.program.is_some_and(|program| self.homes.get(&program) == Some(&socket.host))
    }

    /// The node that gets a connection to a loopback address. The program's own host comes first, then its home, and
    /// then the other nodes. A node keeps its ports while it is down.
    pub(super) fn node_behind(&self, socket: &Socket, to: SocketAddr) -> Option<Host> {
        let home = *self.homes.get(&socket.program?)?;
        if self.published.is_some() || !socket.is_stream() || self.has_listener(socket.host, to) {
            return None;
        }

        let mut nodes = std::iter::once(home).chain(0..self.own_nodes);
        nodes.find(|node| self.machines[*node].served_ports.contains(&to.port()))
    }

    /// A tunnel also reaches a server that listens only on the address of its machine.
    pub(super) fn address_at_receiver(&self, route: Route) -> SocketAddr {
        let mut address = route.to.address;
        if address.ip().is_loopback() && !route.is_loopback() && !self.has_listener(route.to.host, address) {
            address.set_ip(self.machines[route.to.host].address);
        }
        address
    }
}
