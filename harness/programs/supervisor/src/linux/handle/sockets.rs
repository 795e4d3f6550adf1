//! The simulation's sockets that the programs have open. No call waits here; it fails with `EAGAIN` instead.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use shakedown_machine::kernel::KernelSocket;
use shakedown_machine::{Socket, StoredOptions, error_number};

use crate::World;
use crate::linux::protocol::{Readiness, SocketCall, SocketId, SocketOutput, SocketReply};

pub(crate) struct Sockets {
    open: BTreeMap<SocketId, Open>,
    inboxes: Vec<Arc<Mutex<Inbox>>>,
}

struct Open {
    host: usize,
    socket: Box<dyn Socket>,
    options: StoredOptions,
    is_listening: bool,
}

/// The sockets of a host that changed since its last turn began.
#[derive(Default)]
struct Inbox {
    changed: BTreeSet<SocketId>,
    waker: Option<Waker>,
}

struct Watcher {
    socket: SocketId,
    inbox: Arc<Mutex<Inbox>>,
}

impl Wake for Watcher {
    fn wake(self: Arc<Self>) {
        lock(&self.inbox).changed.insert(self.socket);
        wake(&self.inbox);
    }
}

fn lock(inbox: &Mutex<Inbox>) -> MutexGuard<'_, Inbox> {
    inbox.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wake(inbox: &Mutex<Inbox>) {
    let waker = lock(inbox).waker.clone();
    if let Some(waker) = waker {
        waker.wake();
    }
}

impl Sockets {
    pub(crate) fn new(hosts: usize) -> Sockets {
        Sockets { open: BTreeMap::new(), inboxes: (0..hosts).map(|_| Arc::default()).collect() }
    }

    /// Returns the sockets that changed.
    pub(crate) fn begin_turn(&mut self, host: usize, waker: &Waker) -> Vec<(SocketId, Readiness)> {
        let empty = Inbox { changed: BTreeSet::new(), waker: Some(waker.clone()) };
        let inbox = std::mem::replace(&mut *lock(&self.inboxes[host]), empty);

        inbox.changed.into_iter().filter_map(|id| Some((id, self.open.get(&id)?.readiness()))).collect()
    }

    pub(crate) fn wake(&self, host: usize) {
        wake(&self.inboxes[host]);
    }

    pub(crate) fn close(&mut self, sockets: &[SocketId]) {
        for id in sockets {
            self.open.remove(id);
        }
    }

    pub(crate) fn close_all(&mut self, host: usize) {
        self.open.retain(|_, open| open.host != host);
    }

    pub(crate) fn answer(&mut self, host: usize, id: SocketId, call: SocketCall, world: &dyn World) -> SocketReply {
        if let SocketCall::Open { program, is_stream } = call {
            let socket = world.socket(program, is_stream);
            self.add(id, Open { host, socket, options: StoredOptions::default(), is_listening: false });
        }

        let is_transfer = matches!(call, SocketCall::Send { .. } | SocketCall::Receive { peek: false, .. });
        let result = self.perform(id, call).map_err(|error| error_number(&error));

        let has_bytes = result.as_ref().is_ok_and(|output| output.number > 0 || !output.bytes.is_empty());
        let ends_turn = is_transfer && has_bytes && world.ends_turn();
        SocketReply { result, readiness: self.open.get(&id).map(Open::readiness).unwrap_or_default(), ends_turn }
    }

    fn add(&mut self, id: SocketId, open: Open) {
        let watcher = Watcher { socket: id, inbox: Arc::clone(&self.inboxes[open.host]) };
        open.kernel().watch(Arc::new(watcher).into());
        self.open.insert(id, open);
    }

    fn perform(&mut self, id: SocketId, call: SocketCall) -> io::Result<SocketOutput> {
        let open = self.open.get_mut(&id).ok_or(ErrorKind::NotConnected)?;
        let context = &mut Context::from_waker(Waker::noop());
        let mut output = SocketOutput::default();

        match call {
            SocketCall::Open { .. } => {}
            SocketCall::Bind { address, is_v6 } => open.bind(address, is_v6)?,
            SocketCall::Listen { backlog } => {
                open.socket.listen()?;
                open.kernel().set_backlog(backlog);
                open.is_listening = true;
            }
            SocketCall::Connect(to) => open.socket.connect(to)?,
            SocketCall::Accept { new } => {
                let (socket, peer) = without_waiting(open.socket.poll_accept(context))?;
                let accepted = Open { host: open.host, socket, options: open.options.clone(), is_listening: false };
                output.address = Some(peer);
                output.accepted = accepted.readiness();
                self.add(new, accepted);
            }
            SocketCall::Receive { most, peek } => {
                output.bytes = vec![0; most.min(open.readiness().unread_bytes.max(1))];
                let (length, sender) = without_waiting(open.socket.poll_receive(context, &mut output.bytes, peek))?;
                output.bytes.truncate(length);
                output.address = sender;
            }
            SocketCall::Send { bytes, to } => {
                output.number = without_waiting(open.socket.poll_send(context, &bytes, to))?
            }
            SocketCall::ShutDown { how } => open.shut_down(how)?,
            SocketCall::LocalAddress => output.address = Some(open.socket.local_address()),
            SocketCall::PeerAddress => output.address = Some(open.socket.peer_address()?),
            SocketCall::TakeError => {
                output.number = open.kernel().take_error().as_ref().map_or(0, error_number) as usize
            }
            SocketCall::SetOption { level, name, value } => {
                open.options.set(level, name, &value)?;
                open.kernel().configure(open.options.effects());
            }
            SocketCall::GetOption { level, name } => {
                output.bytes = open.options.read(level, name, &*open.socket, open.is_listening)?
            }
        }
        Ok(output)
    }
}

impl Open {
    fn kernel(&self) -> &dyn KernelSocket {
        self.socket.kernel().expect("the sockets of a world have a kernel")
    }

    fn readiness(&self) -> Readiness {
        let status = self.kernel().status();

        Readiness {
            is_readable: status.is_readable,
            is_writable: status.is_writable,
            is_read_closed: status.is_read_closed,
            is_write_closed: status.is_write_closed,
            unread_bytes: status.unread_bytes,
        }
    }

    /// A socket for version 6 alone leaves the same port of version 4 to another socket.
    fn bind(&self, mut address: SocketAddr, is_v6: bool) -> io::Result<()> {
        if is_v6 && address.ip().is_loopback() {
            address.set_ip(Ipv6Addr::LOCALHOST.into());
        } else if is_v6 && address.ip().is_unspecified() && self.options.is_only_v6() {
            address.set_ip(Ipv6Addr::UNSPECIFIED.into());
        }
        self.socket.bind(address)
    }

    fn shut_down(&self, how: i32) -> io::Result<()> {
        if how != libc::SHUT_WR {
            self.kernel().shut_down_reading()?;
        }
        if how == libc::SHUT_RD { Ok(()) } else { self.socket.shut_down() }
    }
}

fn without_waiting<T>(polled: Poll<io::Result<T>>) -> io::Result<T> {
    match polled {
        Poll::Ready(result) => result,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}
