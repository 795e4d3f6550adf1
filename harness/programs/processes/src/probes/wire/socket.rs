//! A socket whose stream passes through the [`Wire`].

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use shakedown_machine::Socket;
use shakedown_machine::kernel::KernelSocket;

use super::{Caller, Wire};

pub(super) struct TappedSocket {
    inner: Arc<dyn Socket>,
    wire: Wire,
    host: usize,
    program: u32,
    /// Its position on the tape, once it connects.
    connection: OnceLock<usize>,
}

impl TappedSocket {
    pub(super) fn new(inner: Box<dyn Socket>, wire: Wire, host: usize, program: u32) -> TappedSocket {
        TappedSocket { inner: inner.into(), wire, host, program, connection: OnceLock::new() }
    }

    fn note_failure(&self, connection: usize) {
        self.wire.tape().connections[connection].has_failed = true;
    }
}

impl Socket for TappedSocket {
    fn connect(&self, to: SocketAddr) -> io::Result<()> {
        let caller = Caller { host: self.host, program: self.program, to };
        self.connection.get_or_init(|| self.wire.tape().open(caller));
        self.inner.connect(to)
    }

    fn poll_receive(
        &self,
        context: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, Option<SocketAddr>)>> {
        let result = ready!(self.inner.poll_receive(context, into, peek));
        if !peek && let Some(&connection) = self.connection.get() {
            match result {
                Ok((length, _)) => self.wire.tape().note_received(connection, &into[..length]),
                Err(_) => self.note_failure(connection),
            }
        }
        Poll::Ready(result)
    }

    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8], to: Option<SocketAddr>) -> Poll<io::Result<usize>> {
        let connection = match self.connection.get() {
            Some(connection) if !bytes.is_empty() => *connection,
            _ => return self.inner.poll_send(context, bytes, to),
        };

        let is_held = self.wire.tape().hold(connection, &self.inner, bytes);
        let result = if is_held { Ok(bytes.len()) } else { ready!(self.inner.poll_send(context, bytes, to)) };
        match result {
            Ok(length) => self.wire.tape().note_sent(connection, &bytes[..length]),
            Err(_) => self.note_failure(connection),
        }
        Poll::Ready(result)
    }

    /// The end of the stream must not overtake its held bytes.
    fn shut_down(&self) -> io::Result<()> {
        let mut tape = self.wire.tape();
        if tape.held.as_ref().is_some_and(|held| Some(&held.connection) == self.connection.get()) {
            tape.release();
        }
        self.inner.shut_down()
    }

    fn bind(&self, address: SocketAddr) -> io::Result<()> {
        self.inner.bind(address)
    }

    fn listen(&self) -> io::Result<()> {
        self.inner.listen()
    }

    fn poll_connected(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.inner.poll_connected(context)
    }

    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(Box<dyn Socket>, SocketAddr)>> {
        self.inner.poll_accept(context)
    }

    fn local_address(&self) -> SocketAddr {
        self.inner.local_address()
    }

    fn peer_address(&self) -> io::Result<SocketAddr> {
        self.inner.peer_address()
    }

    fn kernel(&self) -> Option<&dyn KernelSocket> {
        self.inner.kernel()
    }
}
