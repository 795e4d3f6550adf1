//! Implements the operating system's sockets on the simulated network, for `tokio::net` and the libraries built on it.
//!
//! The harsh simulation takes them from its kernel. Those of the mild simulation are here, and wrap those of turmoil.

use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use shakedown_machine::{Network, Socket};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::UdpSocket;

use super::kernel::Descriptor;
use super::streams::{TcpListener, TcpStream};
use crate::simulation::engines::harsh::reactor;
use crate::simulation::host::{NOBODY, host_context, shared};
use crate::simulation::trace::{spans, usage};

/// The network of the simulated hosts.
#[derive(Debug)]
pub(crate) struct Sockets;

pub(crate) static SOCKETS: Sockets = Sockets;

impl Network for Sockets {
    fn socket(&self, is_stream: bool) -> Option<Box<dyn Socket>> {
        if host_context::current() == NOBODY {
            return None;
        }

        usage::record(|usage| if is_stream { usage.streams = true } else { usage.datagrams = true });
        if let Some(descriptor) = Descriptor::open(host_context::current(), is_stream) {
            return Some(Box::new(descriptor));
        }

        let kind = if is_stream { Kind::Unconnected } else { Kind::Datagrams(Datagrams::default()) };
        Some(Box::new(Simulated(Mutex::new(State { own: UNBOUND, kind }))))
    }

    fn wakes_tasks(&self) {
        host_context::wake_current();
    }

    fn steps_reactor(&self) -> bool {
        reactor::is_stepping()
    }

    fn reason_for_deadlock(&self) -> Option<&'static str> {
        reactor::reason_for_deadlock()
    }

    fn reactor_polled(&self, idle_for: Option<Duration>) {
        reactor::polled(idle_for);
    }
}

const UNBOUND: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

type Awaited<T> = Pin<Box<dyn Future<Output = T> + Send>>;
type Accepted = io::Result<(TcpStream, SocketAddr)>;

struct Simulated(Mutex<State>);

struct State {
    /// The address that it was bound to.
    own: SocketAddr,
    kind: Kind,
}

enum Kind {
    Unconnected,
    Connecting(Awaited<io::Result<TcpStream>>, SocketAddr),
    Stream(TcpStream),
    Listener(Arc<TcpListener>, Option<Awaited<Accepted>>),
    Datagrams(Datagrams),
}

#[derive(Default)]
struct Datagrams {
    /// `None` until the socket is bound, explicitly or on first use.
    socket: Option<Arc<UdpSocket>>,
    peer: Option<SocketAddr>,
    /// Completes when a datagram arrives. It holds a lock of the socket.
    arrival: Option<Awaited<io::Result<()>>>,
    /// The next datagram with its sender, if a peek has taken it from the socket.
    peeked: Option<(Vec<u8>, SocketAddr)>,
}

/// The result of a future that never waits.
fn at_once<T>(future: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
    }
}

/// turmoil binds to all addresses of a host or to the loopback.
fn bindable(address: SocketAddr) -> SocketAddr {
    let is_own = |shared: &shared::Shared| {
        shared.hosts.get(host_context::current()).is_some_and(|(_, own)| *own == address.ip())
    };
    match shared::shared() {
        Some((shared, _)) if is_own(&shared) => SocketAddr::new(UNBOUND.ip(), address.port()),
        _ => address,
    }
}

impl Datagrams {
    fn socket(&mut self, own: SocketAddr) -> io::Result<Arc<UdpSocket>> {
        if self.socket.is_none() {
            self.socket = Some(Arc::new(at_once(UdpSocket::bind(bindable(own)))?));
        }
        self.socket.clone().ok_or_else(|| io::ErrorKind::NotConnected.into())
    }

    fn poll_receive(
        &mut self,
        own: SocketAddr,
        context: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, SocketAddr)>> {
        let (bytes, from) = match self.peeked.take() {
            Some(peeked) => peeked,
            None => {
                let socket = self.socket(own)?;
                let arrival = || {
                    let socket = Arc::clone(&socket);
                    Box::pin(async move { socket.readable().await }) as Awaited<io::Result<()>>
                };
                ready!(self.arrival.get_or_insert_with(arrival).as_mut().poll(context))?;
                self.arrival = None;
                if !peek {
                    return Poll::Ready(socket.try_recv_from(into));
                }
                let mut bytes = vec![0; usize::from(u16::MAX)];
                let (length, from) = socket.try_recv_from(&mut bytes)?;
                bytes.truncate(length);
                (bytes, from)
            }
        };
        let length = io::Read::read(&mut &bytes[..], into)?;
        self.peeked = peek.then_some((bytes, from));
        Poll::Ready(Ok((length, from)))
    }
}

impl Simulated {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the state, or returns an error once the simulation has ended. Tasks are dropped after that end, and some
    /// close their streams then.
    fn in_simulation(&self) -> io::Result<MutexGuard<'_, State>> {
        if turmoil::in_simulation() { Ok(self.lock()) } else { Err(io::ErrorKind::NotConnected.into()) }
    }

    fn connected(stream: TcpStream) -> Box<dyn Socket> {
        Box::new(Simulated(Mutex::new(State { own: UNBOUND, kind: Kind::Stream(stream) })))
    }
}

fn not_connected<T>() -> Poll<io::Result<T>> {
    Poll::Ready(Err(io::ErrorKind::NotConnected.into()))
}

impl Socket for Simulated {
    fn bind(&self, address: SocketAddr) -> io::Result<()> {
        let mut state = self.in_simulation()?;
        state.own = address;
        if let Kind::Datagrams(datagrams) = &mut state.kind {
            datagrams.socket(address)?;
        }
        Ok(())
    }

    fn listen(&self) -> io::Result<()> {
        let mut state = self.in_simulation()?;
        let listener = at_once(TcpListener::bind(bindable(state.own)))?;
        state.kind = Kind::Listener(Arc::new(listener), None);
        Ok(())
    }

    fn connect(&self, to: SocketAddr) -> io::Result<()> {
        let mut state = self.in_simulation()?;
        let own = state.own;
        match &mut state.kind {
            Kind::Unconnected => {
                let connected = TcpStream::connect_for(to, spans::current(None));
                state.kind = Kind::Connecting(Box::pin(connected), to);
            }
            Kind::Datagrams(datagrams) => {
                at_once(datagrams.socket(own)?.connect(to))?;
                datagrams.peer = Some(to);
            }
            _ => return Err(io::ErrorKind::InvalidInput.into()),
        }
        Ok(())
    }

    fn poll_connected(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut state = self.in_simulation()?;
        let Kind::Connecting(connected, _) = &mut state.kind else { return Poll::Ready(Ok(())) };
        let connected = ready!(connected.as_mut().poll(context));
        state.kind = Kind::Unconnected;
        Poll::Ready(connected.map(|stream| state.kind = Kind::Stream(stream)))
    }

    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(Box<dyn Socket>, SocketAddr)>> {
        let mut state = self.in_simulation()?;
        let Kind::Listener(listener, next) = &mut state.kind else {
            return Poll::Ready(Err(io::ErrorKind::InvalidInput.into()));
        };
        let accept = || {
            let listener = Arc::clone(listener);
            Box::pin(async move { listener.accept().await }) as Awaited<Accepted>
        };
        let accepted = ready!(next.get_or_insert_with(accept).as_mut().poll(context));
        *next = None;
        Poll::Ready(accepted.map(|(stream, from)| (Simulated::connected(stream), from)))
    }

    fn poll_receive(
        &self,
        context: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, Option<SocketAddr>)>> {
        let mut state = self.in_simulation()?;
        let own = state.own;
        match &mut state.kind {
            Kind::Stream(stream) => {
                let mut buffer = ReadBuf::new(into);
                let received = match peek {
                    true => stream.poll_peek(context, &mut buffer),
                    false => Pin::new(stream).poll_read(context, &mut buffer),
                };
                received.map_ok(|()| (buffer.filled().len(), None))
            }
            Kind::Datagrams(datagrams) => {
                datagrams.poll_receive(own, context, into, peek).map_ok(|(length, from)| (length, Some(from)))
            }
            _ => not_connected(),
        }
    }

    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8], to: Option<SocketAddr>) -> Poll<io::Result<usize>> {
        let mut state = self.in_simulation()?;
        let own = state.own;
        match &mut state.kind {
            Kind::Stream(stream) => Pin::new(stream).poll_write(context, bytes),
            Kind::Datagrams(datagrams) => match to.or(datagrams.peer) {
                Some(to) => Poll::Ready(datagrams.socket(own)?.try_send_to(bytes, to)),
                None => not_connected(),
            },
            _ => not_connected(),
        }
    }

    fn shut_down(&self) -> io::Result<()> {
        match &mut self.in_simulation()?.kind {
            Kind::Stream(stream) => {
                let mut context = Context::from_waker(Waker::noop());
                match Pin::new(stream).poll_shutdown(&mut context) {
                    Poll::Ready(ended) => ended,
                    Poll::Pending => Ok(()),
                }
            }
            _ => Err(io::ErrorKind::NotConnected.into()),
        }
    }

    fn local_address(&self) -> SocketAddr {
        let state = self.lock();
        let known = match &state.kind {
            Kind::Stream(stream) => stream.local_addr().ok(),
            Kind::Listener(listener, _) => listener.local_addr().ok(),
            Kind::Datagrams(datagrams) => datagrams.socket.as_ref().and_then(|socket| socket.local_addr().ok()),
            Kind::Unconnected | Kind::Connecting(..) => None,
        };
        known.unwrap_or(state.own)
    }

    fn peer_address(&self) -> io::Result<SocketAddr> {
        match &self.lock().kind {
            Kind::Stream(stream) => stream.peer_addr(),
            Kind::Connecting(_, peer) => Ok(*peer),
            Kind::Datagrams(Datagrams { peer: Some(peer), .. }) => Ok(*peer),
            _ => Err(io::ErrorKind::NotConnected.into()),
        }
    }
}
