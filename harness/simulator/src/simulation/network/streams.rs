//! TCP for services: the streams of turmoil, with connections that a fault can reset.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::task::{Context, Poll, Waker, ready};

use shakedown_record::spans::SpanContext;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;
use turmoil::ToSocketAddrs;
use turmoil::net::{self, tcp};

use super::boundaries::{self, Boundary};
use crate::simulation::host::host_context;
use crate::simulation::scheduling::schedules;
use crate::simulation::trace::spans;

/// One end of a connection, or one half of an end. It behaves as in turmoil until the connection is reset.
#[derive(Debug)]
pub struct Resettable<S> {
    stream: S,
    end: Arc<End>,
    /// The times until which the reader and the writer have to wait, in a random schedule.
    delays: [Option<Pin<Box<Sleep>>>; 2],
}

/// A connection. Use it in place of [`tokio::net::TcpStream`]: it has `connect` and `into_split` too.
pub type TcpStream = Resettable<net::TcpStream>;
/// The read half of [`TcpStream::into_split`].
pub type OwnedReadHalf = Resettable<tcp::OwnedReadHalf>;
/// The write half of [`TcpStream::into_split`].
pub type OwnedWriteHalf = Resettable<tcp::OwnedWriteHalf>;

/// A listener for connections. Use it in place of [`tokio::net::TcpListener`].
pub struct TcpListener(net::TcpListener);

/// The state that both halves of an end share.
#[derive(Debug)]
struct End {
    local: SocketAddr,
    peer: SocketAddr,
    /// True if the peer connected to this end, so that it receives requests.
    serves: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_reset: bool,
    /// The request that the next write answers. On the connecting side, this is the span that opened the connection,
    /// until the first response arrives: the task that writes the request drives the connection and has no span of its
    /// own.
    question: Option<SpanContext>,
    /// The wakers of the reader and the writer.
    waiting: [Option<Waker>; 2],
}

const READER: usize = 0;
const WRITER: usize = 1;

thread_local! {
    /// All connections of this thread's run, in the order in which they were opened.
    static OPEN: RefCell<Vec<Weak<End>>> = const { RefCell::new(Vec::new()) };
    /// For the sender and the receiver of a stream, the spans of the last data that was written and of the last data
    /// that arrived.
    static FLOWS: RefCell<BTreeMap<(SocketAddr, SocketAddr), Flow>> = const { RefCell::new(BTreeMap::new()) };
}

#[derive(Default)]
struct Flow {
    written: Option<SpanContext>,
    arrived: Option<SpanContext>,
}

fn with_flow<R>(ends: (SocketAddr, SocketAddr), act: impl FnOnce(&mut Flow) -> R) -> R {
    FLOWS.with_borrow_mut(|flows| act(flows.entry(ends).or_default()))
}

/// The span in which the last data from one address to another was written.
pub(crate) fn cause(ends: (SocketAddr, SocketAddr)) -> Option<SpanContext> {
    with_flow(ends, |flow| flow.written)
}

/// Records that a message with data arrives.
pub(crate) fn arrives(ends: (SocketAddr, SocketAddr), message: SpanContext) {
    with_flow(ends, |flow| flow.arrived = Some(message));
}

/// Removes connections that are left over from an earlier run on this thread.
pub(crate) fn forget_all() {
    OPEN.take();
    FLOWS.take();
}

/// Resets all connections from and to these hosts. Returns their number.
pub(crate) fn reset(hosts: &[IpAddr]) -> u64 {
    let concerned = OPEN.with_borrow_mut(|open| {
        open.retain(|end| end.strong_count() > 0);
        let is_of = |end: &Arc<End>| [end.local, end.peer].iter().any(|address| hosts.contains(&address.ip()));
        open.iter().filter_map(Weak::upgrade).filter(is_of).collect::<Vec<_>>()
    });
    let mut connections: Vec<(SocketAddr, SocketAddr)> = Vec::new();
    for end in concerned {
        let mut state = end.state();
        if !std::mem::replace(&mut state.is_reset, true) {
            connections.push((end.local.min(end.peer), end.local.max(end.peer)));
        }
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        waiting.into_iter().flatten().for_each(Waker::wake);
    }
    connections.sort_unstable();
    connections.dedup();
    connections.len() as u64
}

impl End {
    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the request to which the received data belongs.
    fn received(&self) {
        let request = if self.serves { with_flow((self.peer, self.local), |flow| flow.arrived) } else { None };
        self.state().question = request;
        if self.serves {
            spans::handle(request);
        }
    }

    /// Records the span in which data was written.
    fn sent(&self) {
        let cause = spans::current(self.state().question);
        with_flow((self.local, self.peer), |flow| flow.written = cause);
    }

    /// Returns an error if the connection was reset. Otherwise registers the waker for a later reset.
    fn check(&self, who: usize, context: &Context<'_>) -> io::Result<()> {
        let mut state = self.state();
        if state.is_reset {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        match &mut state.waiting[who] {
            Some(known) => known.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        Ok(())
    }
}

impl TcpStream {
    fn new(stream: net::TcpStream, serves: bool, question: Option<SpanContext>) -> io::Result<TcpStream> {
        let state = Mutex::new(State { question, ..State::default() });
        let end = Arc::new(End { local: stream.local_addr()?, peer: stream.peer_addr()?, serves, state });
        OPEN.with_borrow_mut(|open| {
            // Removes closed connections from time to time.
            if open.len() == open.capacity() {
                open.retain(|end| end.strong_count() > 0);
            }
            open.push(Arc::downgrade(&end));
        });
        Ok(Resettable { stream, end, delays: [None, None] })
    }

    /// Connects to a host, by name or address.
    ///
    /// # Errors
    /// If no listener is bound there.
    pub async fn connect<A: ToSocketAddrs>(address: A) -> io::Result<TcpStream> {
        let stream = net::TcpStream::connect(address).await?;
        TcpStream::new(stream, false, spans::current(None))
    }

    /// Connects to an address on behalf of the span `question`, which may end before the connection is established.
    pub(in crate::simulation) async fn connect_for(
        address: SocketAddr,
        question: Option<SpanContext>,
    ) -> io::Result<TcpStream> {
        TcpStream::new(net::TcpStream::connect(address).await?, false, question)
    }

    /// Reads data without consuming it.
    pub(in crate::simulation) fn poll_peek(
        &mut self,
        context: &mut Context<'_>,
        bytes: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.end.check(READER, context)?;
        self.stream.poll_peek(context, bytes).map_ok(|_| ())
    }

    /// Splits the stream into a read half and a write half, which separate tasks can own.
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        let Resettable { stream, end, .. } = self;
        let (reader, writer) = stream.into_split();
        let reader = Resettable { stream: reader, end: Arc::clone(&end), delays: [None, None] };
        (reader, Resettable { stream: writer, end, delays: [None, None] })
    }
}

impl TcpListener {
    /// Binds a listener to an address.
    ///
    /// # Errors
    /// If the address is in use.
    pub async fn bind<A: ToSocketAddrs>(address: A) -> io::Result<TcpListener> {
        net::TcpListener::bind(address).await.map(TcpListener)
    }

    /// Waits for the next connection. Returns it with the address of its peer.
    ///
    /// # Errors
    /// If the peer has already disconnected.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, from) = self.0.accept().await?;
        Ok((TcpStream::new(stream, true, None)?, from))
    }

    /// The address of the listener.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

impl<S> Resettable<S> {
    /// Lets other tasks run first, if the schedule says so.
    fn wait(&mut self, who: usize, context: &mut Context<'_>) -> Poll<()> {
        if self.delays[who].is_none() {
            self.delays[who] = schedules::draw_delay().map(|delay| Box::pin(tokio::time::sleep(delay)));
        }
        if let Some(delay) = &mut self.delays[who] {
            ready!(delay.as_mut().poll(context));
            self.delays[who] = None;
        }
        Poll::Ready(())
    }

    /// The address of this end.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.end.local)
    }

    /// The address of the peer.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.end.peer)
    }

    /// Has no effect, because the simulation never combines writes.
    ///
    /// # Errors
    /// Never, in a simulation.
    pub fn set_nodelay(&self, _: bool) -> io::Result<()> {
        Ok(())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Resettable<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        host_context::count_activity();
        ready!(self.wait(READER, context));
        self.end.check(READER, context)?;
        let before = bytes.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, bytes))?;
        if bytes.filled().len() > before {
            self.end.received();
            boundaries::stream(Boundary::Receive, &bytes.filled()[before..]);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Resettable<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        host_context::count_activity();
        ready!(self.wait(WRITER, context));
        self.end.check(WRITER, context)?;
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes))?;
        self.end.sent();
        boundaries::stream(Boundary::Send, bytes);
        Poll::Ready(Ok(written))
    }

    /// Written data is already in flight, so there is nothing to flush.
    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.check(WRITER, context)?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
