//! An open socket: turns the polling functions of a [`Socket`] into calls that return at once.

use std::collections::VecDeque;
use std::ffi::c_int;
use std::io::{self, SeekFrom};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::super::errno::{error, number};
use super::super::{lock, process};
use super::addresses::Address;
use super::events::{self, Changes};
use super::options::{StoredOptions, bytes_of};
use super::unix::Unix;
use super::unsupported;
use crate::{File, Metadata, Socket};

/// The connections that a listener holds before they are accepted, as on Linux by default.
const BACKLOG: usize = 4_096;

/// The largest payload of UDP over IPv4.
const LARGEST_DATAGRAM: usize = 65_507;

/// An open socket.
pub(crate) struct Open {
    pub socket: Box<dyn Socket>,
    /// The same socket, if it is a Unix socket.
    unix: Option<Unix>,
    /// True if its calls return `EAGAIN` instead of waiting.
    pub never_waits: AtomicBool,
    pub is_connecting: AtomicBool,
    is_listening: AtomicBool,
    /// For a TCP listener without a kernel: the connections that are established, but not accepted yet.
    backlog: Mutex<Option<VecDeque<Accepted>>>,
    /// The reason why it could not connect, until it is asked for.
    error: Mutex<Option<io::Error>>,
    options: Mutex<StoredOptions>,
    pub changes: Arc<Changes>,
    reader: Waker,
    writer: Waker,
}

type Accepted = io::Result<(Box<dyn Socket>, SocketAddr)>;

impl Open {
    pub(crate) fn new(socket: Box<dyn Socket>) -> Open {
        let changes = Arc::new(Changes::default());
        let reader = events::waker(&changes, libc::EPOLLIN);
        let writer = events::waker(&changes, libc::EPOLLOUT);
        if let Some(kernel) = socket.kernel() {
            kernel.watch(reader.clone());
        }

        Open {
            socket,
            unix: None,
            never_waits: AtomicBool::new(false),
            is_connecting: AtomicBool::new(false),
            is_listening: AtomicBool::new(false),
            backlog: Mutex::default(),
            error: Mutex::default(),
            options: Mutex::default(),
            changes,
            reader,
            writer,
        }
    }

    pub(crate) fn from_unix(unix: Unix) -> Open {
        Open { unix: Some(unix.clone()), ..Open::new(Box::new(unix)) }
    }

    /// The result of a call. Blocking calls are not supported, because the simulation would stand still.
    fn now<T>(&self, polled: Poll<io::Result<T>>) -> io::Result<T> {
        const BLOCKS: &str = "a blocking call on a socket: use tokio::net";
        match polled {
            Poll::Ready(result) => result,
            Poll::Pending if self.never_waits.load(Ordering::Relaxed) => Err(error(libc::EAGAIN)),
            Poll::Pending => Err(unsupported(BLOCKS)),
        }
    }

    /// `is_v6` is true if the address stands for one of version 6.
    pub(crate) fn bind(&self, address: Address, is_v6: bool) -> io::Result<()> {
        match (address, &self.unix, process::current()) {
            (Address::Internet(address), ..) if is_v6 && let Some(ip) = self.only_v6(address.ip()) => {
                self.socket.bind((ip, address.port()).into())
            }
            (Address::Internet(address), ..) => self.socket.bind(address),
            (Address::Unix(path), Some(unix), Some(process)) => unix.bind_at(&path, &process),
            _ => Err(error(libc::EINVAL)),
        }
    }

    /// The address under which a kernel binds a socket that leaves the addresses of version 4 to others.
    fn only_v6(&self, ip: IpAddr) -> Option<Ipv6Addr> {
        self.socket.kernel()?;
        if ip.is_loopback() {
            return Some(Ipv6Addr::LOCALHOST);
        }
        (ip.is_unspecified() && lock(&self.options).is_only_v6()).then_some(Ipv6Addr::UNSPECIFIED)
    }

    pub(crate) fn listen(&self, length: c_int) -> io::Result<()> {
        if let Some(kernel) = self.socket.kernel() {
            self.socket.listen()?;
            kernel.set_backlog(usize::try_from(length).map_or(BACKLOG, |length| length.min(BACKLOG)));
            self.is_listening.store(true, Ordering::Relaxed);
            return Ok(());
        }

        let mut backlog = lock(&self.backlog);
        if backlog.is_none() {
            self.socket.listen()?;
            *backlog = self.unix.is_none().then(VecDeque::new);
        }
        Ok(())
    }

    /// Establishes the connections that wait at a listener, as the kernel does without `accept`.
    pub(crate) fn fill_backlog(&self) {
        let Some(backlog) = &mut *lock(&self.backlog) else { return };
        while backlog.len() < BACKLOG
            && backlog.back().is_none_or(Result::is_ok)
            && let Poll::Ready(next) = self.socket.poll_accept(&mut Context::from_waker(&self.reader))
        {
            backlog.push_back(next);
        }
    }

    pub(crate) fn accept(&self) -> io::Result<(Open, Address)> {
        let mut context = Context::from_waker(&self.reader);
        if let Some(unix) = &self.unix {
            return Ok((Open::from_unix(self.now(unix.poll_next(&context))?), Address::Unix(Vec::new())));
        }
        let established = lock(&self.backlog).as_mut().and_then(VecDeque::pop_front);
        let (socket, from) = established.unwrap_or_else(|| self.now(self.socket.poll_accept(&mut context)))?;
        self.fill_backlog();

        let options = Mutex::new(lock(&self.options).clone());
        Ok((Open { options, ..Open::new(socket) }, Address::Internet(from)))
    }

    pub(crate) fn connect(&self, to: Address) -> io::Result<()> {
        match (to, &self.unix, process::current()) {
            (Address::Internet(to), ..) => self.socket.connect(to)?,
            (Address::Unix(path), Some(unix), Some(process)) => unix.connect_at(&path, &process)?,
            _ => return Err(error(libc::EINVAL)),
        }
        self.is_connecting.store(true, Ordering::Relaxed);
        match self.is_connected() {
            Some(connected) => connected,
            None if self.never_waits.load(Ordering::Relaxed) => Err(error(libc::EINPROGRESS)),
            None => self.now(Poll::Pending),
        }
    }

    pub(crate) fn address(&self, of_peer: bool) -> io::Result<Address> {
        match &self.unix {
            Some(unix) => Ok(Address::Unix(unix.path(of_peer))),
            None if of_peer => self.socket.peer_address().map(Address::Internet),
            None => Ok(Address::Internet(self.socket.local_address())),
        }
    }

    /// Continues to connect. Returns `None` while that lasts.
    pub(crate) fn is_connected(&self) -> Option<io::Result<()>> {
        match self.socket.poll_connected(&mut Context::from_waker(&self.writer)) {
            Poll::Ready(result) => {
                self.is_connecting.store(false, Ordering::Relaxed);
                Some(result)
            }
            Poll::Pending => None,
        }
    }

    pub(crate) fn receive(&self, into: &mut [u8], peek: bool) -> io::Result<(usize, Option<SocketAddr>)> {
        let mut context = Context::from_waker(&self.reader);
        let first = self.now(self.socket.poll_receive(&mut context, into, peek))?;
        if self.socket.kernel().is_some() {
            return Ok(first);
        }

        let (mut length, from) = first;
        // tokio takes a buffer that is not filled as a sign that there is no more data, and waits for the next event.
        while !peek && from.is_none() && 0 < length && length < into.len() {
            match self.socket.poll_receive(&mut context, &mut into[length..], false) {
                Poll::Pending => break,
                Poll::Ready(Ok((more, _))) if more > 0 => length += more,
                Poll::Ready(_) => {
                    self.reader.wake_by_ref();
                    break;
                }
            }
        }
        Ok((length, from))
    }

    pub(crate) fn send(&self, bytes: &[u8], to: Option<SocketAddr>) -> io::Result<usize> {
        if bytes.len() > LARGEST_DATAGRAM && self.socket.kernel().is_some_and(|kernel| !kernel.status().is_stream) {
            return Err(error(libc::EMSGSIZE));
        }
        self.now(self.socket.poll_send(&mut Context::from_waker(&self.writer), bytes, to))
    }

    pub(crate) fn shut_down(&self, how: c_int) -> io::Result<()> {
        if how != libc::SHUT_WR
            && let Some(kernel) = self.socket.kernel()
        {
            kernel.shut_down_reading()?;
        }
        if how == libc::SHUT_RD { Ok(()) } else { self.socket.shut_down() }
    }

    pub(crate) fn set_option(&self, level: c_int, name: c_int, value: &[u8]) -> io::Result<()> {
        let Some(kernel) = self.socket.kernel() else { return Ok(()) };

        let mut options = lock(&self.options);
        options.set(level, name, value)?;
        kernel.configure(options.effects());
        Ok(())
    }

    /// Returns no bytes for an option that reads as zero in any size.
    pub(crate) fn option(&self, level: c_int, name: c_int) -> io::Result<Vec<u8>> {
        match (level, name, self.socket.kernel()) {
            (libc::SOL_SOCKET, libc::SO_ERROR, kernel) => {
                let failure = self.set_error(None).or_else(|| kernel?.take_error());
                Ok(bytes_of(failure.as_ref().map_or(0, number)))
            }
            (libc::SOL_SOCKET, libc::SO_TYPE, Some(kernel)) => {
                Ok(bytes_of(if kernel.status().is_stream { libc::SOCK_STREAM } else { libc::SOCK_DGRAM }))
            }
            (.., Some(_)) => {
                lock(&self.options).read(level, name, &*self.socket, self.is_listening.load(Ordering::Relaxed))
            }
            (.., None) => Ok(Vec::new()),
        }
    }

    pub(crate) fn set_error(&self, error: Option<io::Error>) -> Option<io::Error> {
        std::mem::replace(&mut *lock(&self.error), error)
    }
}

/// `read` and `write` work on sockets too.
impl File for Open {
    fn path(&self) -> PathBuf {
        PathBuf::from("socket")
    }

    fn read(&self, into: &mut [u8], _: Option<u64>) -> io::Result<usize> {
        if into.is_empty() { Ok(0) } else { self.receive(into, false).map(|(length, _)| length) }
    }

    fn write(&self, bytes: &[u8], _: Option<u64>) -> io::Result<usize> {
        self.send(bytes, None)
    }

    fn seek(&self, _: SeekFrom) -> io::Result<u64> {
        Err(error(libc::ESPIPE))
    }

    fn set_length(&self, _: u64) -> io::Result<()> {
        Err(error(libc::EINVAL))
    }

    fn sync(&self) -> io::Result<()> {
        Err(error(libc::EINVAL))
    }

    fn metadata(&self) -> Metadata {
        Metadata { is_directory: false, length: 0, created: Duration::ZERO, modified: Duration::ZERO }
    }
}
