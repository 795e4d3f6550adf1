//! A pair of Unix sockets that shows the readiness of a simulated socket to the real kernel, so that `epoll`, `dup`,
//! `fork` and `close` need no emulation.
//!
//! | the simulated socket | the program's end |
//! | --- | --- |
//! | is readable | has a byte to read, and one more for each arrival |
//! | is not writable | has a full send buffer |
//! | is closed for reading, or both ways | is shut down likewise |

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixListener;
use std::path::Path;

use rustix::net::{self, RecvFlags, SendFlags, Shutdown, SocketAddrUnix};

use crate::linux::protocol::Readiness;
use crate::linux::sandbox::views::{PARTS, open_path, path_of};

/// The name of the socket to which programs connect their ends.
pub(crate) const LISTENER: &str = "doorbells";

/// More than a quarter of the smallest send buffer, from which on a Unix socket is not writable.
const STUFFING: usize = 2_048;

/// Connects the new Unix sockets of programs to the supervisor.
pub(crate) struct Connector {
    listener: UnixListener,
    /// No view has the file of the listener, so the address leads through this descriptor.
    _file: OwnedFd,
    address: SocketAddrUnix,
}

impl Connector {
    pub(crate) fn new() -> io::Result<Connector> {
        let path = Path::new(PARTS).join(LISTENER);
        let listener = UnixListener::bind(&path)?;

        let file = open_path(&path)?;
        Ok(Connector { listener, address: SocketAddrUnix::new(path_of(&file))?, _file: file })
    }

    pub(crate) fn connect(&self, theirs: &OwnedFd) -> rustix::io::Result<Doorbell> {
        net::sockopt::set_socket_send_buffer_size(theirs, 1)?;
        net::connect(theirs, &self.address)?;

        let ours = net::accept(&self.listener)?;
        Ok(Doorbell {
            ours,
            readiness: Readiness::default(),
            hides_failure: false,
            rings: 0,
            is_stuffed: false,
            shutdown: None,
        })
    }
}

pub(crate) struct Doorbell {
    pub ours: OwnedFd,
    pub readiness: Readiness,
    /// Set while a blocking `connect` waits. A shutdown can't be undone, and the program may want to try again.
    pub hides_failure: bool,
    /// The bytes that the program's end holds.
    rings: usize,
    is_stuffed: bool,
    shutdown: Option<Shutdown>,
}

impl Doorbell {
    /// Shows the events that have begun. Only a call of the program ends one.
    pub(crate) fn raise(&mut self, readiness: Readiness, has_arrival: bool) {
        self.readiness = readiness;

        if readiness.is_readable && (self.rings == 0 || has_arrival) {
            self.rings += send(&self.ours, 1);
        }
        if readiness.is_writable && self.is_stuffed {
            discard(&self.ours, STUFFING);
            self.is_stuffed = false;
        }

        if readiness.is_writable && !readiness.is_write_closed {
            self.hides_failure = false;
        }

        let how = if readiness.is_write_closed { Shutdown::Both } else { Shutdown::Write };
        if readiness.is_read_closed && !self.hides_failure && self.shutdown.replace(how) != Some(how) {
            _ = net::shutdown(&self.ours, how);
        }
    }

    /// Shows the state after a call of the program.
    pub(crate) fn set(&mut self, readiness: Readiness, theirs: &OwnedFd) {
        let kept = usize::from(readiness.is_readable || self.shutdown.is_some());
        if self.rings > kept {
            self.rings -= discard(theirs, self.rings - kept);
        }
        if !readiness.is_writable && !self.is_stuffed {
            self.is_stuffed = send(theirs, STUFFING) > 0;
        }

        self.raise(readiness, false);
    }

    /// Our own full shutdown is a hang-up too. After it, closing shows as the error for the byte that was never read.
    pub(crate) fn is_closed(&self, events: u32) -> bool {
        let sign = if self.shutdown == Some(Shutdown::Both) { libc::EPOLLERR } else { libc::EPOLLHUP };
        events & sign as u32 != 0
    }
}

fn send(end: &OwnedFd, length: usize) -> usize {
    net::send(end, &[0; STUFFING][..length], SendFlags::DONTWAIT | SendFlags::NOSIGNAL).unwrap_or(0)
}

fn discard(end: &OwnedFd, length: usize) -> usize {
    net::recv(end, &mut vec![0; length][..], RecvFlags::DONTWAIT).map_or(0, |(length, _)| length)
}
