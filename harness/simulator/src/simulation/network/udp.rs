//! The turmoil sockets behind the ports of a run with `--network turmoil`.
//!
//! Each datagram begins with a number. By that number, the engine finds out what the fabric has decided about it, and the
//! receiving port restores the fabric's order, since turmoil delivers link by link.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use rustc_hash::FxHashMap;
use turmoil::net::UdpSocket;

use crate::simulation::engines::at_once;
use crate::simulation::host::Host;

/// The state of a datagram on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transit {
    Waits,
    /// It reaches its socket in the next step.
    Arrives,
    Lost,
}

/// The sockets of all hosts, and the datagrams on their links.
pub(crate) struct Udp {
    addresses: Vec<IpAddr>,
    sockets: FxHashMap<(Host, u16), Weak<Endpoint>>,
    /// The datagrams that are not lost, by number.
    pub in_transit: FxHashMap<u64, Transit>,
    last_number: u64,
    /// Long enough for every datagram so far.
    buffer: Vec<u8>,
}

/// A socket. The two processes of a twinned node share one.
pub(crate) struct Endpoint {
    socket: UdpSocket,
    /// The datagrams that were read from the socket before their turn, by number.
    early: Mutex<FxHashMap<u64, Vec<u8>>>,
}

/// The number with which a datagram on a link begins.
pub(crate) fn number_of(datagram: &[u8]) -> Option<u64> {
    datagram.first_chunk().copied().map(u64::from_le_bytes)
}

impl Udp {
    /// `addresses` has the address of each host.
    pub(crate) fn new(addresses: Vec<IpAddr>) -> Udp {
        let (sockets, in_transit) = Default::default();
        Udp { addresses, sockets, in_transit, last_number: 0, buffer: Vec::new() }
    }

    /// Binds a port of the host whose code is running.
    pub(crate) fn bind(&mut self, host: Host, port: u16) -> io::Result<Arc<Endpoint>> {
        if let Some(shared) = self.sockets.get(&(host, port)).and_then(Weak::upgrade) {
            return Ok(shared);
        }
        let socket = at_once(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)))?;
        let endpoint = Arc::new(Endpoint { socket, early: Mutex::default() });
        self.sockets.insert((host, port), Arc::downgrade(&endpoint));
        Ok(endpoint)
    }

    /// Puts a datagram on its link, and returns its number.
    pub(crate) fn send(&mut self, from: &Endpoint, (host, port): (Host, u16), bytes: &[u8]) -> u64 {
        self.last_number += 1;
        let datagram = [&self.last_number.to_le_bytes(), bytes].concat();
        self.buffer.resize(self.buffer.len().max(datagram.len()), 0);
        from.socket.try_send_to(&datagram, (self.addresses[host], port)).expect("every two hosts have a link");
        self.last_number
    }

    /// Returns the content of a datagram, if it has reached this socket. With `is_shared`, it can be received again.
    pub(crate) fn receive(&mut self, at: &Endpoint, number: u64, is_shared: bool) -> Option<Vec<u8>> {
        let mut early = at.early.lock().unwrap_or_else(PoisonError::into_inner);
        while let Ok((length, _)) = at.socket.try_recv_from(&mut self.buffer) {
            let (head, content) = self.buffer[..length].split_first_chunk()?;
            early.insert(u64::from_le_bytes(*head), content.to_vec());
        }
        if is_shared { early.get(&number).cloned() } else { early.remove(&number) }
    }
}
