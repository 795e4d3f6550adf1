//! The state of one socket in the kernel.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::task::Waker;

use shakedown_machine::kernel::{Options, Status};
use shakedown_record::spans::SpanContext;

use super::packet::{Packet, SocketId};
use super::tcp::Connection;
use crate::simulation::host::Host;

/// The default of `net.core.rmem_default`.
const DATAGRAM_BUFFER: usize = 212_992;

pub(crate) struct Socket {
    pub host: Host,
    /// The position among the sockets of its host.
    pub number: u32,
    /// The program that has opened it, on a host with several.
    pub program: Option<u32>,
    /// Its port is 0 until the socket is bound.
    pub address: SocketAddr,
    pub options: Options,
    pub owner: Owner,
    pub role: Role,
    pub waker: Option<Waker>,
    /// The earliest step for which the kernel has a timer of this socket.
    pub timer: u64,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Owner {
    Process,
    /// The connection has not been accepted yet.
    Listener(SocketId),
    /// The process has closed it.
    Kernel,
}

pub(crate) enum Role {
    Unconnected,
    Listener(Listener),
    Stream(Box<Stream>),
    Datagrams(Datagrams),
}

#[derive(Default)]
pub(crate) struct Listener {
    pub established: VecDeque<SocketId>,
    pub backlog: usize,
}

pub(crate) struct Stream {
    pub connection: Connection,
    pub writes: u32,
    pub had_short_write: bool,
    /// True if its client vanishes once the earlier writes are sent.
    pub vanishes: bool,
    /// The request that the next write answers. On the connecting side, this is the span that opened the connection,
    /// until the first response arrives.
    pub question: Option<SpanContext>,
}

impl Role {
    pub(crate) fn stream(connection: Connection, question: Option<SpanContext>) -> Role {
        Role::Stream(Box::new(Stream { connection, writes: 0, had_short_write: false, vanishes: false, question }))
    }
}

#[derive(Default)]
pub(crate) struct Datagrams {
    pub peer: Option<SocketAddr>,
    /// For a program: the sender and the cause of the datagram that it has read last.
    pub question: Option<(SocketAddr, SpanContext)>,
    unread: VecDeque<Packet>,
    unread_bytes: usize,
}

impl Datagrams {
    /// Drops the datagram if the buffer is full.
    pub(crate) fn receive(&mut self, datagram: Packet, options: &Options) {
        if self.unread_bytes < options.receive_buffer.unwrap_or(DATAGRAM_BUFFER) {
            self.unread_bytes += datagram.bytes.len();
            self.unread.push_back(datagram);
        }
    }

    pub(crate) fn next(&mut self, peek: bool) -> Option<Packet> {
        if peek {
            return self.unread.front().cloned();
        }
        self.unread.pop_front().inspect(|datagram| self.unread_bytes -= datagram.bytes.len())
    }
}

impl Socket {
    pub(crate) fn new(host: Host, number: u32, options: Options, role: Role) -> Socket {
        let address = (Ipv4Addr::UNSPECIFIED, 0).into();
        Socket {
            host,
            number,
            program: None,
            address,
            options,
            owner: Owner::Process,
            role,
            waker: None,
            timer: u64::MAX,
        }
    }

    pub(crate) fn is_stream(&self) -> bool {
        !matches!(self.role, Role::Datagrams(_))
    }

    pub(crate) fn connection(&mut self) -> Option<&mut Connection> {
        match &mut self.role {
            Role::Stream(stream) => Some(&mut stream.connection),
            _ => None,
        }
    }

    /// The connection, from the end of its handshake until it is over.
    pub(crate) fn established(&mut self) -> io::Result<&mut Connection> {
        match self.connection() {
            Some(connection) if !connection.is_connecting() && !connection.is_over() => Ok(connection),
            _ => Err(ErrorKind::NotConnected.into()),
        }
    }

    pub(crate) fn status(&mut self) -> Status {
        let idle = Status { is_stream: self.is_stream(), ..Status::default() };
        match &mut self.role {
            Role::Unconnected => idle,
            Role::Listener(listener) => Status { is_readable: !listener.established.is_empty(), ..idle },
            Role::Stream(stream) => stream.connection.status(),
            Role::Datagrams(Datagrams { unread, .. }) => Status {
                is_readable: !unread.is_empty(),
                is_writable: true,
                unread_bytes: unread.front().map_or(0, |datagram| datagram.bytes.len()),
                ..idle
            },
        }
    }
}
