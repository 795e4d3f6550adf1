//! The sockets that a simulation offers to code that calls the operating system.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};
use std::time::Duration;

use crate::kernel::KernelSocket;

/// The network of the simulated machines.
pub trait Network: fmt::Debug + Sync {
    /// Creates a socket of the machine whose code runs, for a stream or for datagrams. Returns `None` if the operating
    /// system should create it.
    fn socket(&self, is_stream: bool) -> Option<Box<dyn Socket>>;

    /// Called when events on sockets are about to wake tasks of the machine whose code runs, so that its clock stands
    /// still until they have run.
    fn wakes_tasks(&self);

    /// True if the current reactor must never wait, and calls [`Network::reactor_polled`] instead.
    fn steps_reactor(&self) -> bool {
        false
    }

    /// Reports how long the reactor would wait now. `None` is forever.
    fn reactor_polled(&self, _idle_for: Option<Duration>) {}

    /// Explains why the current task may never be woken if it blocks its thread now.
    fn reason_for_deadlock(&self) -> Option<&'static str> {
        None
    }
}

/// A socket. The functions with a context call its waker when it is worth to try again.
pub trait Socket: Send + Sync {
    /// Sets its own address.
    ///
    /// # Errors
    /// If the address is in use, or belongs to another machine.
    fn bind(&self, address: SocketAddr) -> io::Result<()>;

    /// Starts to accept connections.
    ///
    /// # Errors
    /// If the address is in use, or belongs to another machine.
    fn listen(&self) -> io::Result<()>;

    /// Starts to connect a stream, or sets the receiver of datagrams.
    ///
    /// # Errors
    /// If it is connected, or listens.
    fn connect(&self, to: SocketAddr) -> io::Result<()>;

    /// Completes once it is connected. Ready if it is not connecting.
    fn poll_connected(&self, context: &mut Context<'_>) -> Poll<io::Result<()>>;

    /// Takes the next connection.
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(Box<dyn Socket>, SocketAddr)>>;

    /// Receives a part of a stream, or a datagram with its sender. With `peek`, the next call receives it again.
    fn poll_receive(
        &self,
        context: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, Option<SocketAddr>)>>;

    /// Sends a part of a stream, or a datagram.
    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8], to: Option<SocketAddr>) -> Poll<io::Result<usize>>;

    /// Ends the stream in the direction of the peer.
    ///
    /// # Errors
    /// If it is not connected.
    fn shut_down(&self) -> io::Result<()>;

    /// Its own address.
    fn local_address(&self) -> SocketAddr;

    /// The address of the peer.
    ///
    /// # Errors
    /// If it is not connected.
    fn peer_address(&self) -> io::Result<SocketAddr>;

    /// Without a kernel, options have no effect.
    #[doc(hidden)]
    fn kernel(&self) -> Option<&dyn KernelSocket> {
        None
    }
}
