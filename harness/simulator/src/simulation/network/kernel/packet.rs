//! The packets of TCP and UDP.

use std::net::SocketAddr;

use shakedown_record::spans::SpanContext;

use crate::simulation::host::Host;

/// The number of a socket in a run. The two ends of a connection differ in the lowest bit, so no packet can reach a later
/// connection between the same ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SocketId(pub usize);

impl SocketId {
    pub(crate) fn peer(self) -> SocketId {
        SocketId(self.0 ^ 1)
    }

    /// True for the end that a listener has created.
    pub(crate) fn is_accepted(self) -> bool {
        self.0 & 1 == 1
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    pub host: Host,
    pub address: SocketAddr,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub sender: SocketId,
    pub from: Endpoint,
    pub to: Endpoint,
}

impl Route {
    pub(crate) fn reversed(self) -> Route {
        Route { sender: self.sender.peer(), from: self.to, to: self.from }
    }

    pub(crate) fn is_loopback(&self) -> bool {
        self.from.host == self.to.host
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Syn,
    Data,
    Fin,
    Ack,
    /// Asks for an `Ack`: a keepalive, or a probe of a closed window.
    Probe,
    Reset,
    Datagram,
}

/// What the sender of a packet has received, and has room for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ack {
    pub segments: u64,
    /// The offset in the stream up to which the peer may send.
    pub window_end: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub route: Route,
    pub kind: Kind,
    /// The position among the `Syn`, `Data` and `Fin` segments of its direction.
    pub sequence: u64,
    pub ack: Ack,
    pub bytes: Vec<u8>,
    /// The least time between the arrival of the previous packet and this one.
    pub gap_ms: u64,
    pub cause: Option<SpanContext>,
    /// Its position in the fabric's record. A retransmission keeps that of the original.
    pub passage: Option<usize>,
}

impl Packet {
    pub(crate) fn new(route: Route, kind: Kind) -> Packet {
        Packet {
            route,
            kind,
            sequence: 0,
            ack: Ack::default(),
            bytes: Vec::new(),
            gap_ms: 0,
            cause: None,
            passage: None,
        }
    }

    /// Moves the bytes from this offset on to a new packet.
    pub(crate) fn split_off(&mut self, at: usize) -> Packet {
        Packet { bytes: self.bytes.split_off(at), cause: self.cause, ..Packet::new(self.route, self.kind) }
    }
}

/// The network, as a socket sees it.
pub(crate) trait Link {
    /// Sends a copy of the packet, and sets its `passage` if reports show it.
    fn send(&mut self, packet: &mut Packet);

    /// Records that a packet has reached its socket, and is next in its stream.
    fn arrived(&mut self, packet: &Packet);
}
