//! The two ends of the tunnels from a test's `localhost` to the nodes, in real time.
//!
//! ```text
//!   test ──► localhost:6379 ══ the router, with its faults ══► node:ANY ──► localhost:6379 ──► server
//! ```

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use super::protocol::Tunnels;

const LOOPBACK: [IpAddr; 2] = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];

#[derive(Default)]
pub(crate) struct Relays {
    published: Tunnels,
    forwarded: Arc<Mutex<Tunnels>>,
}

impl Relays {
    /// The ports on which a node's programs listen.
    pub(crate) fn ports_of_programs(&self) -> Vec<u16> {
        let mut ports = listening_ports();
        ports.retain(|port| self.published.values().all(|own| own.port() != *port));
        ports
    }

    /// Opens a port at the node's address for each of its listeners. It stays open while the server is down.
    pub(crate) fn publish(&mut self, address: Ipv4Addr) -> io::Result<&Tunnels> {
        for port in self.ports_of_programs() {
            if self.published.contains_key(&port) {
                continue;
            }

            let listener = TcpListener::bind((address, 0))?;
            self.published.insert(port, listener.local_addr()?);
            relay(listener, move || [LOOPBACK[0], LOOPBACK[1], address.into()].map(|ip| (ip, port).into()).into());
        }
        Ok(&self.published)
    }

    /// A program of this host keeps a port that it already has.
    pub(crate) fn forward(&self, tunnels: Tunnels) {
        let mut forwarded = self.forwarded.lock().unwrap_or_else(PoisonError::into_inner);
        for (port, address) in tunnels {
            if forwarded.insert(port, address).is_some() {
                continue;
            }

            for listener in LOOPBACK.into_iter().flat_map(|ip| TcpListener::bind((ip, port))) {
                let forwarded = Arc::clone(&self.forwarded);
                relay(listener, move || vec![forwarded.lock().unwrap_or_else(PoisonError::into_inner)[&port]]);
            }
        }
    }
}

fn listening_ports() -> Vec<u16> {
    const LISTENS: &str = "0A";

    let port_of = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
        [_, local, _, LISTENS, ..] => u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok(),
        _ => None,
    };
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|file| fs::read_to_string(file).unwrap_or_default());
    tables.iter().flat_map(|table| table.lines()).filter_map(port_of).collect()
}

/// Joins each connection to the first of the targets that accepts one, or closes it.
fn relay(listener: TcpListener, targets: impl Fn() -> Vec<SocketAddr> + Send + 'static) {
    thread::spawn(move || {
        for caller in listener.incoming().flatten() {
            let targets = targets();
            _ = thread::Builder::new().spawn(move || {
                let Ok(server) = TcpStream::connect(&targets[..]) else { return };
                thread::scope(|scope| {
                    scope.spawn(|| pass_on(&caller, &server));
                    pass_on(&server, &caller);
                });
            });
        }
    });
}

fn pass_on(mut from: &TcpStream, mut to: &TcpStream) {
    _ = to.set_nodelay(true);
    let copied = io::copy(&mut from, &mut to);
    _ = to.shutdown(if copied.is_ok() { Shutdown::Write } else { Shutdown::Both });
}
