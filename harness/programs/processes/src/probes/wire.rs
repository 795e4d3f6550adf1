//! Records what the tests and the nodes send, and holds a program at one of its messages or changes of a file.

mod socket;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use shakedown_machine::Socket;
use shakedown_supervisor::files::Delay;

use super::statements::{self, Statement};
use crate::secrets::Secrets;
use socket::TappedSocket;

/// Later traffic is not recorded.
pub(crate) const MAX_RECORDED_BYTES: usize = 64 << 20;

/// Sockets must be `Sync`, although a run has only one thread.
#[derive(Clone)]
pub(crate) struct Wire(Arc<Mutex<Tape>>);

/// The side that has opened a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller {
    pub host: usize,
    pub program: u32,
    pub to: SocketAddr,
}

pub(crate) struct Connection {
    pub caller: Caller,
    pub is_of_test: bool,
    pub sent: Stream,
    pub received: Stream,
    pub has_ended: bool,
    pub has_failed: bool,
    /// The number of its statements that the trap has looked at. `None` until it has looked.
    inspected: Option<usize>,
}

#[derive(Default)]
pub(crate) struct Stream {
    pub bytes: Vec<u8>,
    pub transfers: Vec<Transfer>,
}

/// One call that has sent or received bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    /// The offset after its last byte.
    pub end: usize,
    /// Its position among all transfers and changes of files. Runs that begin alike agree on it.
    pub order: u64,
    pub at_ms: u64,
}

impl Connection {
    /// True if it has failed, was refused, or has ended while a request was open.
    pub(crate) fn is_broken(&self) -> bool {
        let [sent, received] =
            [&self.sent, &self.received].map(|stream| stream.transfers.last().map(|last| last.order));
        self.has_failed || received.is_none() || self.has_ended && sent > received
    }
}

impl Stream {
    /// The call that has carried the byte at this offset.
    pub(crate) fn transfer_of(&self, offset: usize) -> Option<Transfer> {
        self.transfers.get(self.transfers.partition_point(|transfer| transfer.end <= offset)).copied()
    }
}

pub(crate) enum Trap {
    /// Freezes the host of the tests at the transfer with this order. If that is a send, its bytes never leave.
    Transfer(u64),
    /// Catches a node before the `nth` statement with this name, from now on. With a time, only that statement waits.
    /// Otherwise the node is frozen.
    Statement { node: usize, name: String, nth: u32, hold: Option<Duration> },
}

/// Bytes that a program believes to have sent.
struct Held {
    connection: usize,
    /// It stays open for them, even if the program closes it.
    socket: Arc<dyn Socket>,
    bytes: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct Tape {
    pub connections: Vec<Connection>,
    pub file_changes: Vec<Statement>,
    /// For each node, true if its statements are recorded.
    watched: Vec<bool>,
    pub secrets: Arc<Secrets>,
    /// The bytes that were decoded to find the statement of a trap.
    pub decoded_bytes: usize,
    /// The numbers of the programs that are tests.
    pub tests: Vec<u32>,
    pub order: u64,
    pub now_ms: u64,
    bytes: usize,
    trap: Option<Trap>,
    pub has_caught: bool,
    /// The time that each change of a file takes.
    pub delay_of_writes: Option<Duration>,
    /// A host that gets no turn.
    pub frozen: Option<usize>,
    held: Option<Held>,
}

impl Wire {
    pub(crate) fn new(watched: Vec<bool>, secrets: &Arc<Secrets>) -> Wire {
        Wire(Arc::new(Mutex::new(Tape { watched, secrets: Arc::clone(secrets), ..Tape::default() })))
    }

    pub(crate) fn tape(&self) -> MutexGuard<'_, Tape> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a stream socket once it connects, if it belongs to a test or to a watched node.
    pub(crate) fn tap(&self, socket: Box<dyn Socket>, host: usize, program: u32) -> Box<dyn Socket> {
        let tape = self.tape();
        if tape.watches(host) || tape.tests.contains(&program) {
            Box::new(TappedSocket::new(socket, self.clone(), host, program))
        } else {
            socket
        }
    }
}

impl Tape {
    pub(crate) fn watches(&self, host: usize) -> bool {
        self.watched.get(host) == Some(&true)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes > MAX_RECORDED_BYTES
    }

    pub(crate) fn set_trap(&mut self, trap: Option<Trap>) {
        self.trap = trap;
        self.has_caught = false;
        self.connections.iter_mut().for_each(|connection| connection.inspected = None);
    }

    /// Records a call that is about to change a file.
    pub(crate) fn before_change(&mut self, node: usize, call: &str, file: Option<&str>) -> Option<Delay> {
        self.order += 1;
        let file = file.map(|file| self.secrets.mask(file));
        let change = Statement::for_file(node, self.order, call, file.as_deref())?;

        let is_caught = self.catches(node, &change.name);
        let delay = if change.writes() { self.delay_of_writes } else { None };
        self.file_changes.push(change);
        if is_caught { Some(self.spring(node).map_or(Delay::Turn, Delay::Thread)) } else { delay.map(Delay::Thread) }
    }

    pub(crate) fn holding_host(&self) -> Option<usize> {
        Some(self.connections[self.held.as_ref()?.connection].caller.host)
    }

    /// Sends the held bytes. Returns false if the socket has no room for all of them yet.
    pub(crate) fn release(&mut self) -> bool {
        while let Some(held) = &mut self.held {
            match held.socket.poll_send(&mut Context::from_waker(Waker::noop()), &held.bytes, None) {
                Poll::Pending => return false,
                Poll::Ready(Ok(length)) if length < held.bytes.len() => _ = held.bytes.drain(..length),
                Poll::Ready(_) => self.held = None,
            }
        }
        true
    }

    /// Drops the held bytes, and thaws the frozen host.
    pub(crate) fn abandon(&mut self) {
        self.held = None;
        self.frozen = None;
    }

    fn open(&mut self, caller: Caller) -> usize {
        self.connections.push(Connection {
            caller,
            is_of_test: self.tests.contains(&caller.program),
            sent: Stream::default(),
            received: Stream::default(),
            has_ended: false,
            has_failed: false,
            inspected: None,
        });
        self.connections.len() - 1
    }

    /// Takes the bytes in place of the socket, if they are caught or follow others that were.
    fn hold(&mut self, connection: usize, socket: &Arc<dyn Socket>, bytes: &[u8]) -> bool {
        if self.held.is_none() && self.catches_send(connection, bytes) {
            self.spring(self.connections[connection].caller.host);
            self.held = Some(Held { connection, socket: Arc::clone(socket), bytes: Vec::new() });
        }

        let Some(held) = self.held.as_mut().filter(|held| held.connection == connection) else { return false };
        held.bytes.extend_from_slice(bytes);
        true
    }

    fn catches_send(&mut self, position: usize, bytes: &[u8]) -> bool {
        let connection = &mut self.connections[position];
        let node = connection.caller.host;

        match self.trap {
            Some(Trap::Transfer(order)) => connection.is_of_test && order == self.order + 1,
            Some(Trap::Statement { node: wanted, .. }) if wanted == node && !connection.is_of_test => {
                let inspected = connection.inspected.unwrap_or_else(|| statements::on(connection, &self.secrets).len());
                let all = statements::with_next_send(connection, bytes, &self.secrets);
                self.decoded_bytes += connection.sent.bytes.len() + connection.received.bytes.len();
                connection.inspected = Some(all.len());
                all.iter().skip(inspected).any(|statement| self.catches(node, &statement.name))
            }
            _ => false,
        }
    }

    /// Counts a statement. Returns true for the awaited one.
    fn catches(&mut self, host: usize, statement: &str) -> bool {
        match &mut self.trap {
            Some(Trap::Statement { node, name, nth, .. }) if *node == host && name == statement => {
                *nth = nth.saturating_sub(1);
                *nth == 0
            }
            _ => false,
        }
    }

    /// Returns the time of the hold, or else freezes the host.
    fn spring(&mut self, host: usize) -> Option<Duration> {
        self.has_caught = true;
        if let Some(Trap::Statement { hold: Some(hold), .. }) = self.trap.take() {
            return Some(hold);
        }

        self.frozen = Some(host);
        None
    }

    fn note_sent(&mut self, connection: usize, bytes: &[u8]) {
        self.append(connection, bytes, |connection| &mut connection.sent);
    }

    fn note_received(&mut self, connection: usize, bytes: &[u8]) {
        if bytes.is_empty() {
            self.connections[connection].has_ended = true;
            return;
        }

        self.append(connection, bytes, |connection| &mut connection.received);
        let Connection { is_of_test, caller, .. } = self.connections[connection];
        if is_of_test && matches!(self.trap, Some(Trap::Transfer(order)) if order == self.order) {
            self.spring(caller.host);
        }
    }

    fn append(&mut self, connection: usize, bytes: &[u8], side: fn(&mut Connection) -> &mut Stream) {
        self.order += 1;
        self.bytes += bytes.len();
        if self.is_full() {
            return;
        }

        let stream = side(&mut self.connections[connection]);
        stream.bytes.extend_from_slice(bytes);
        stream.transfers.push(Transfer { end: stream.bytes.len(), order: self.order, at_ms: self.now_ms });
    }
}
