//! The system calls of a process for its sockets.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::task::{Context, Poll, Waker, ready};

use shakedown_machine::kernel::{KernelSocket, Options, Status};
use shakedown_record::traffic::SHORT_WRITE;

use super::Kernel;
use super::packet::{Endpoint, Kind, Packet, Route, SocketId};
use super::socket::{Datagrams, Listener, Owner, Role, Socket};
use super::tcp::Connection;
use crate::simulation::engines::harsh::reactor;
use crate::simulation::host::{Host, NOBODY, host_context, process};
use crate::simulation::network::boundaries::{self, Boundary};
use crate::simulation::scheduling::choices::{ChoiceKind, Point};
use crate::simulation::trace::event::FieldValue;
use crate::simulation::trace::spans;

/// The number of `EMFILE` on Linux.
const NO_DESCRIPTOR_LEFT: i32 = 24;

/// A process's handle of a socket. Dropping it closes the socket.
pub(crate) struct Descriptor(SocketId);

impl Descriptor {
    /// Returns `None` if the run has no kernel.
    pub(crate) fn open(host: Host, is_stream: bool) -> Option<Descriptor> {
        super::with(|kernel| {
            let id = SocketId(kernel.sockets.len());
            // The second place is for the other end of its connection.
            kernel.sockets.extend([None, None]);
            kernel.create(id, host, if is_stream { Role::Unconnected } else { Role::Datagrams(Datagrams::default()) });
            Descriptor(id)
        })
    }

    pub(crate) fn set_program(&self, program: u32) {
        _ = self.call(|_, socket| socket.program = Some(program));
    }

    /// Fails once the process has ended. Its tasks may still make calls while they are dropped.
    fn call<R>(&self, act: impl FnOnce(&mut Kernel, &mut Socket) -> R) -> io::Result<R> {
        let SocketId(id) = self.0;
        let result = super::with(|kernel| {
            let mut socket = kernel.sockets[id].take_if(|socket| socket.owner == Owner::Process)?;
            let result = act(kernel, &mut socket);
            kernel.sockets[id] = Some(socket);
            Some(result)
        });
        result.flatten().ok_or_else(|| ErrorKind::NotConnected.into())
    }

    /// Like [`Descriptor::call`], for a call after which a connection may have something to send.
    fn change<R>(&self, act: impl FnOnce(&mut Kernel, &mut Socket) -> R) -> io::Result<R> {
        self.call(|kernel, socket| {
            if kernel.active.last() != Some(&self.0) {
                kernel.active.push(self.0);
            }
            act(kernel, socket)
        })
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        super::with(|kernel| kernel.close(self.0));
    }
}

impl Kernel {
    fn bind_if_needed(&mut self, id: SocketId, socket: &mut Socket) -> io::Result<()> {
        match socket.address.port() {
            0 => self.machines[socket.host].ports.bind(id, socket, socket.address),
            _ => Ok(()),
        }
    }

    fn route(&mut self, id: SocketId, socket: &mut Socket, mut to: SocketAddr) -> io::Result<Route> {
        if to.ip().is_multicast() || to.ip() == Ipv4Addr::BROADCAST {
            process::unsupported("a broadcast or a multicast");
        }
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        to = self.published_address(socket, to).unwrap_or(to);
        if socket.host >= self.own_nodes
            && let Some(moved) = self.machines.iter().find(|machine| machine.former_addresses.contains(&to.ip()))
        {
            to.set_ip(moved.address);
        }

        let (host, own_ip) = if to.ip().is_loopback() {
            (self.node_behind(socket, to).unwrap_or(socket.host), Ipv4Addr::LOCALHOST.into())
        } else {
            let host = self.machines.iter().position(|machine| machine.address == to.ip());
            if host.is_none() && socket.is_stream() {
                self.machines[socket.host].refused = Some(to);
                return Err(ErrorKind::NetworkUnreachable.into());
            }
            (host.unwrap_or(NOBODY), self.machines[socket.host].address)
        };

        self.bind_if_needed(id, socket)?;
        let mut from = Endpoint { host: socket.host, address: socket.address };
        if from.address.ip().is_unspecified() {
            from.address.set_ip(own_ip);
        } else if from.address.ip().is_loopback() && host != socket.host && !to.ip().is_loopback() {
            return Err(ErrorKind::InvalidInput.into());
        }
        Ok(Route { sender: id, from, to: Endpoint { host, address: to } })
    }

    fn write(&mut self, socket: &mut Socket, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let is_of_test = self.is_of_test_on_node(socket);
        let Role::Stream(stream) = &mut socket.role else { return Poll::Ready(Err(ErrorKind::BrokenPipe.into())) };
        let length = ready!(stream.connection.admit(bytes.len())).inspect_err(|_| reactor::count_futile_call())?;
        if length == 0 || stream.vanishes {
            return Poll::Ready(Ok(length));
        }
        self.exchanges_on_nodes.requests += u64::from(is_of_test);

        let size = |bytes: usize| FieldValue::Number(bytes as u64);
        if length < bytes.len() && !std::mem::replace(&mut stream.had_short_write, true) {
            host_context::emit(SHORT_WRITE, vec![("written", size(length)), ("bytes", size(bytes.len()))]);
        }

        let mut segment = Packet::new(stream.connection.route, Kind::Data);
        segment.bytes = bytes[..length].to_vec();
        let operation = socket.program.and_then(|program| self.operations.get(&program).copied());
        segment.cause = spans::current(operation.or(stream.question));

        stream.writes += 1;
        let point = Point { kind: ChoiceKind::Split, host: socket.host, of: socket.number, nth: stream.writes };
        let is_of_client = socket.host >= self.own_nodes && !segment.route.sender.is_accepted();
        if is_of_client
            && segment.route.to.host < self.own_nodes
            && let Some(cut) = self.chooser.decide(Point { kind: ChoiceKind::Vanish, ..point }, length)
        {
            self.chooser.record(cut, || vec![("bytes", size(length))]);
            stream.vanishes = true;
            segment.bytes.truncate(cut.after as usize);
        } else if let Some(split) = self.chooser.decide(point, length) {
            self.chooser.record(split, || vec![("bytes", size(length))]);
            let rest = Packet { gap_ms: split.wait_ms.into(), ..segment.split_off(split.after as usize) };
            stream.connection.outgoing.queue(std::mem::replace(&mut segment, rest));
        }

        if !segment.bytes.is_empty() {
            stream.connection.outgoing.queue(segment);
        }
        Poll::Ready(Ok(length))
    }
}

// No call needs its context, because `KernelSocket::watch` provides the waker.
impl shakedown_machine::Socket for Descriptor {
    fn bind(&self, address: SocketAddr) -> io::Result<()> {
        self.call(|kernel, socket| {
            let machine = &mut kernel.machines[socket.host];
            let ip = address.ip();
            if socket.address.port() != 0 {
                return Err(ErrorKind::InvalidInput.into());
            }
            if !(ip.is_unspecified() || ip.is_loopback() || ip == machine.address) {
                return Err(ErrorKind::AddrNotAvailable.into());
            }
            machine.ports.bind(self.0, socket, address)
        })?
    }

    fn listen(&self) -> io::Result<()> {
        self.call(|kernel, socket| {
            match socket.role {
                Role::Unconnected => socket.role = Role::Listener(Listener::default()),
                Role::Listener(_) => {}
                Role::Stream(_) | Role::Datagrams(_) => return Err(ErrorKind::InvalidInput.into()),
            }

            kernel.bind_if_needed(self.0, socket)?;
            kernel.machines[socket.host].served_ports.insert(socket.address.port());
            Ok(())
        })?
    }

    fn connect(&self, to: SocketAddr) -> io::Result<()> {
        self.change(|kernel, socket| {
            let route = kernel.route(self.0, socket, to)?;
            match &mut socket.role {
                Role::Unconnected => {
                    boundaries::connection("connect");
                    socket.role = Role::stream(Connection::open(route, socket.options), spans::current(None))
                }
                Role::Datagrams(datagrams) => datagrams.peer = Some(route.to.address),
                Role::Listener(_) | Role::Stream(_) => return Err(ErrorKind::InvalidInput.into()),
            }
            socket.address = route.from.address;
            Ok(())
        })?
    }

    fn poll_connected(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let is_connecting =
            self.call(|_, socket| socket.connection().is_some_and(|connection| connection.is_connecting()))?;
        if is_connecting { Poll::Pending } else { Poll::Ready(Ok(())) }
    }

    fn poll_accept(&self, _: &mut Context<'_>) -> Poll<io::Result<(Box<dyn shakedown_machine::Socket>, SocketAddr)>> {
        self.call(|kernel, socket| {
            let Role::Listener(listener) = &mut socket.role else {
                return Poll::Ready(Err(ErrorKind::InvalidInput.into()));
            };
            let Some(&id) = listener.established.front() else { return Poll::Pending };
            if let Some(failure) = kernel.chooser.decide_next(ChoiceKind::AcceptError, socket.host, 1) {
                kernel.chooser.record(failure, Vec::new);
                return Poll::Ready(Err(io::Error::from_raw_os_error(NO_DESCRIPTOR_LEFT)));
            }
            listener.established.pop_front();

            let accepted = kernel.socket(id).expect("an established connection waits for its listener");
            boundaries::connection("accept");
            accepted.owner = Owner::Process;
            let peer = accepted.connection().expect("it is a connection").route.to.address;
            Poll::Ready(Ok((Box::new(Descriptor(id)) as _, peer)))
        })?
    }

    fn poll_receive(
        &self,
        _: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, Option<SocketAddr>)>> {
        self.change(|kernel, socket| match &mut socket.role {
            Role::Stream(stream) => {
                let length = ready!(stream.connection.read(into, peek))?;
                boundaries::stream(Boundary::Receive, &into[..length]);
                if length == 0 {
                    reactor::count_futile_call();
                } else if self.0.is_accepted() {
                    stream.question = stream.connection.incoming.last_message;
                    spans::handle(stream.question);
                } else {
                    stream.question = None;
                    kernel.exchanges_on_nodes.answers += u64::from(kernel.is_of_test_on_node(socket));
                }
                Poll::Ready(Ok((length, None)))
            }
            Role::Datagrams(datagrams) => {
                let Some(datagram) = datagrams.next(peek) else { return Poll::Pending };
                boundaries::datagram(Boundary::Receive, &datagram.bytes);
                let length = io::Read::read(&mut &datagram.bytes[..], into)?;
                let sender = datagram.route.from.address;
                if socket.program.is_some() {
                    datagrams.question = datagram.cause.map(|cause| (sender, cause));
                }
                Poll::Ready(Ok((length, Some(sender))))
            }
            Role::Unconnected | Role::Listener(_) => Poll::Ready(Err(ErrorKind::NotConnected.into())),
        })?
    }

    fn poll_send(&self, _: &mut Context<'_>, bytes: &[u8], to: Option<SocketAddr>) -> Poll<io::Result<usize>> {
        self.change(|kernel, socket| {
            let Role::Datagrams(Datagrams { peer, question, .. }) = socket.role else {
                boundaries::stream(Boundary::Send, bytes);
                return kernel.write(socket, bytes);
            };

            boundaries::datagram(Boundary::Send, bytes);
            let route = kernel.route(self.0, socket, to.or(peer).ok_or(ErrorKind::NotConnected)?)?;
            if kernel.ask_name_server(route, bytes) {
                return Poll::Ready(Ok(bytes.len()));
            }

            let operation = socket.program.and_then(|program| kernel.operations.get(&program).copied());
            let question = question.filter(|(sender, _)| *sender == route.to.address).map(|(_, cause)| cause);
            kernel.outbox.push(Packet {
                bytes: bytes.to_vec(),
                cause: spans::current(operation.or(question)),
                ..Packet::new(route, Kind::Datagram)
            });
            Poll::Ready(Ok(bytes.len()))
        })?
    }

    fn shut_down(&self) -> io::Result<()> {
        self.change(|_, socket| socket.established().map(Connection::shut_down_writing))?
    }

    fn local_address(&self) -> SocketAddr {
        self.call(|_, socket| socket.address).unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into())
    }

    fn peer_address(&self) -> io::Result<SocketAddr> {
        self.call(|_, socket| match socket.role {
            Role::Datagrams(Datagrams { peer: Some(peer), .. }) => Ok(peer),
            _ => socket.established().map(|connection| connection.route.to.address),
        })?
    }

    fn kernel(&self) -> Option<&dyn KernelSocket> {
        Some(self)
    }
}

impl KernelSocket for Descriptor {
    fn watch(&self, waker: Waker) {
        _ = self.call(|_, socket| socket.waker = Some(waker));
    }

    fn status(&self) -> Status {
        self.call(|_, socket| socket.status()).unwrap_or_default()
    }

    fn configure(&self, mut options: Options) {
        _ = self.change(|kernel, socket| {
            let both = options.keepalive.into_iter().chain(kernel.machines[socket.host].keepalive);
            options.keepalive = both.min_by_key(|keepalive| keepalive.idle_ms);

            socket.options = options;
            if let Some(connection) = socket.connection() {
                connection.options = options;
            }
        });
    }

    fn set_backlog(&self, backlog: usize) {
        _ = self.call(|_, socket| {
            if let Role::Listener(listener) = &mut socket.role {
                listener.backlog = backlog;
            }
        });
    }

    fn take_error(&self) -> Option<io::Error> {
        self.call(|_, socket| socket.connection()?.error.take()).ok()?.map(io::Error::from)
    }

    fn shut_down_reading(&self) -> io::Result<()> {
        self.change(|_, socket| socket.established().map(Connection::shut_down_reading))?
    }
}
