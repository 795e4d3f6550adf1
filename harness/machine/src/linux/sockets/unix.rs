//! Unix stream sockets. They connect tasks of one process, so they are queues in memory and no fault affects them.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsStr;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};

use super::super::errno::error;
use super::super::process::Running;
use super::super::{files, lock};
use crate::Socket;

/// The bytes that a stream holds before its writer has to wait, as on Linux by default.
const CAPACITY: usize = 208 << 10;

thread_local! {
    /// The bound sockets, by process and name.
    static BOUND: RefCell<Bound> = const { RefCell::new(BTreeMap::new()) };
}

type Bound = BTreeMap<(libc::pid_t, Name), Weak<Mutex<State>>>;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Name {
    /// The number of the socket's file. The file outlives the socket, as a real one does.
    File(u64),
    Abstract(Vec<u8>),
}

/// A handle of a socket.
#[derive(Clone, Default)]
pub(crate) struct Unix(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The `sun_path` of this end and that of its peer, without a final zero.
    paths: [Vec<u8>; 2],
    /// For a listener: the connections that were not accepted yet, and the task that waits for one.
    backlog: Option<(VecDeque<Unix>, Option<Waker>)>,
    /// For a stream: what it receives, and what it sends.
    pipes: Option<[Arc<Mutex<Pipe>>; 2]>,
}

/// One direction of a stream.
#[derive(Default)]
struct Pipe {
    bytes: VecDeque<u8>,
    is_closed: bool,
    waiting: [Option<Waker>; 2],
}

const READER: usize = 0;
const WRITER: usize = 1;

impl Pipe {
    fn wake(&mut self, who: usize) {
        self.waiting[who].take().into_iter().for_each(Waker::wake);
    }

    fn wait<T>(&mut self, who: usize, context: &Context<'_>) -> Poll<T> {
        self.waiting[who] = Some(context.waker().clone());
        Poll::Pending
    }

    fn close(&mut self) {
        self.is_closed = true;
        [READER, WRITER].into_iter().for_each(|who| self.wake(who));
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.pipes.iter().flatten().for_each(|pipe| lock(pipe).close());
    }
}

/// Finds the name for a `sun_path`. With `creates`, its file must not exist yet.
fn name_of(path: &[u8], creates: bool, process: &Running) -> io::Result<Name> {
    if path.first().is_none_or(|first| *first == 0) {
        return Ok(Name::Abstract(path.to_vec()));
    }
    let path = Path::new(OsStr::from_bytes(path));
    match files::number_at(path, creates) {
        Some(Err(taken)) if taken.kind() == io::ErrorKind::AlreadyExists => Err(error(libc::EADDRINUSE)),
        Some(number) => number.map(Name::File),
        None => Err(process.refuse(&format!("connect to {}: a run does not reach real servers", path.display()))),
    }
}

impl Unix {
    pub(crate) fn pair() -> [Unix; 2] {
        let (one, other) = (Arc::<Mutex<Pipe>>::default(), Arc::<Mutex<Pipe>>::default());
        [[Arc::clone(&one), Arc::clone(&other)], [other, one]].map(|pipes| {
            let end = Unix::default();
            lock(&end.0).pipes = Some(pipes);
            end
        })
    }

    pub(crate) fn bind_at(&self, path: &[u8], process: &Running) -> io::Result<()> {
        let name = (process.id, name_of(path, true, process)?);
        BOUND.with_borrow_mut(|bound| {
            bound.retain(|_, socket| socket.strong_count() > 0);
            if bound.contains_key(&name) {
                return Err(error(libc::EADDRINUSE));
            }
            bound.insert(name, Arc::downgrade(&self.0));
            lock(&self.0).paths[0] = path.to_vec();
            Ok(())
        })
    }

    pub(crate) fn connect_at(&self, path: &[u8], process: &Running) -> io::Result<()> {
        let name = (process.id, name_of(path, false, process)?);
        let listener = BOUND.with_borrow(|bound| bound.get(&name).and_then(Weak::upgrade));
        let [own, accepted] = Unix::pair();
        lock(&accepted.0).paths[0] = path.to_vec();
        match listener.as_deref().map(lock).as_mut().and_then(|listener| listener.backlog.as_mut()) {
            Some((backlog, waiting)) => {
                backlog.push_back(accepted);
                waiting.take().into_iter().for_each(Waker::wake);
            }
            None => return Err(error(libc::ECONNREFUSED)),
        }
        let (pipes, mut state) = (lock(&own.0).pipes.take(), lock(&self.0));
        (state.pipes, state.paths[1]) = (pipes, path.to_vec());
        Ok(())
    }

    pub(crate) fn poll_next(&self, context: &Context<'_>) -> Poll<io::Result<Unix>> {
        let mut state = lock(&self.0);
        let (backlog, waiting) = state.backlog.as_mut().ok_or_else(|| error(libc::EINVAL))?;
        *waiting = Some(context.waker().clone());
        backlog.pop_front().map_or(Poll::Pending, |next| Poll::Ready(Ok(next)))
    }

    pub(crate) fn path(&self, of_peer: bool) -> Vec<u8> {
        lock(&self.0).paths[usize::from(of_peer)].clone()
    }

    fn pipe(&self, who: usize) -> io::Result<Arc<Mutex<Pipe>>> {
        lock(&self.0).pipes.as_ref().map(|pipes| Arc::clone(&pipes[who])).ok_or_else(|| error(libc::ENOTCONN))
    }
}

/// The functions with internet addresses fail. Their counterparts are above.
impl Socket for Unix {
    fn bind(&self, _: SocketAddr) -> io::Result<()> {
        Err(error(libc::EINVAL))
    }

    fn listen(&self) -> io::Result<()> {
        lock(&self.0).backlog.get_or_insert_default();
        Ok(())
    }

    fn connect(&self, _: SocketAddr) -> io::Result<()> {
        Err(error(libc::EINVAL))
    }

    fn poll_connected(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_accept(&self, _: &mut Context<'_>) -> Poll<io::Result<(Box<dyn Socket>, SocketAddr)>> {
        Poll::Ready(Err(error(libc::EINVAL)))
    }

    fn poll_receive(
        &self,
        context: &mut Context<'_>,
        into: &mut [u8],
        peek: bool,
    ) -> Poll<io::Result<(usize, Option<SocketAddr>)>> {
        let pipe = self.pipe(READER)?;
        let mut pipe = lock(&pipe);
        if pipe.bytes.is_empty() && !pipe.is_closed {
            return pipe.wait(READER, context);
        }
        let length = into.len().min(pipe.bytes.len());
        into.iter_mut().zip(&pipe.bytes).for_each(|(to, byte)| *to = *byte);
        if !peek {
            pipe.bytes.drain(..length);
            pipe.wake(WRITER);
        }
        Poll::Ready(Ok((length, None)))
    }

    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8], _: Option<SocketAddr>) -> Poll<io::Result<usize>> {
        let pipe = self.pipe(WRITER)?;
        let mut pipe = lock(&pipe);
        let length = bytes.len().min(CAPACITY - pipe.bytes.len());
        if pipe.is_closed {
            return Poll::Ready(Err(error(libc::EPIPE)));
        }
        pipe.bytes.extend(&bytes[..length]);
        pipe.wake(READER);
        // tokio takes a short write as a sign that it has to wait for the next event.
        let waits = if length < bytes.len() { pipe.wait(WRITER, context) } else { Poll::Ready(Ok(0)) };
        if length == 0 { waits } else { Poll::Ready(Ok(length)) }
    }

    fn shut_down(&self) -> io::Result<()> {
        self.pipe(WRITER).map(|pipe| lock(&pipe).close())
    }

    fn local_address(&self) -> SocketAddr {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    }

    fn peer_address(&self) -> io::Result<SocketAddr> {
        Err(error(libc::EINVAL))
    }
}

/// Forgets the names of the simulation that has ended on this thread.
pub(crate) fn forget() {
    BOUND.take();
}
