//! Serves calls for network sockets from the simulated machine, so that `tokio::net` works there.
//!
//! ```text
//!   tokio::net ──► socket, connect, send, … ──► Socket ──► wakers ──┐
//!   tokio's reactor ◄── epoll_wait ◄── the sockets that changed ◄───┘
//! ```
//!
//! Only the thread of the simulation has simulated sockets. They never block: a call that would have to wait fails with
//! `EAGAIN`, and `epoll` reports when to try again. Their descriptors are larger than those of simulated files.

/// Defines calls with a socket that the C library answers for all others.
macro_rules! of_socket {
    ($($name:ident $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $act:expr;)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name(descriptor: c_int $(, $argument: $kind)*) -> $result {
            type Call = unsafe extern "C" fn(c_int $(, $kind)*) -> $result;
            let simulate: unsafe fn(&Open $(, $kind)*) -> io::Result<i64> = $act;
            match open_socket(descriptor) {
                // SAFETY: each of these functions expects what the call of the same name promises.
                Some(open) => answer(open.and_then(|open| unsafe { simulate(&open $(, $argument)*) })) as $result,
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as Call)(descriptor $(, $argument)*) },
            }
        }
    )* };
}

mod addresses;
mod calls;
mod events;
mod messages;
mod open;
mod options;
mod unix;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ffi::c_int;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::{ANSWERS, File, Network};
use events::Queue;
use open::Open;

pub(crate) use addresses::getaddrinfo;
pub(crate) use calls::socket;
pub(crate) use events::epoll_wait;
pub(crate) use events::report_signal;
pub(crate) use messages::sendmsg;
pub use options::{OptionPolicy, StoredOptions};

/// The first descriptor of a simulated socket.
pub(crate) const FIRST: c_int = 0x6000_0000;
/// The descriptor of everything that only serves to wake a reactor.
const WAKER: c_int = c_int::MAX;
/// The descriptor of all reactors that other threads create. They have timers, but no sockets.
const REACTOR_OF_THREAD: c_int = WAKER - 1;

thread_local! {
    static OPEN: RefCell<BTreeMap<c_int, Descriptor>> = const { RefCell::new(BTreeMap::new()) };
    static NEXT: Cell<c_int> = const { Cell::new(FIRST) };
    /// While a machine stops: the sockets that it has closed so far.
    static CLOSED: RefCell<Option<BTreeMap<c_int, Descriptor>>> = const { RefCell::new(None) };
}

#[derive(Clone)]
enum Descriptor {
    Socket(Arc<Open>),
    Reactor(Arc<Queue>),
}

/// The network of the machine whose code runs on this thread.
fn network() -> Option<&'static dyn Network> {
    (ANSWERS.get()?.network)()
}

/// Reports a call that is not simulated, and returns its error.
fn unsupported(what: &str) -> io::Error {
    super::process::current().map_or(io::Error::from_raw_os_error(libc::EOPNOTSUPP), |process| process.refuse(what))
}

fn add(descriptor: Descriptor) -> c_int {
    let number = NEXT.get();
    NEXT.set(if number + 1 == REACTOR_OF_THREAD { FIRST } else { number + 1 });
    OPEN.with_borrow_mut(|open| open.insert(number, descriptor));
    number
}

fn find(descriptor: c_int) -> Option<Descriptor> {
    OPEN.try_with(|open| open.borrow().get(&descriptor).cloned()).ok()?
}

/// Returns `None` for a descriptor of the operating system.
fn open_socket(descriptor: c_int) -> Option<io::Result<Arc<Open>>> {
    (descriptor >= FIRST).then(|| match find(descriptor) {
        Some(Descriptor::Socket(open)) => Ok(open),
        _ => Err(io::Error::from_raw_os_error(libc::EBADF)),
    })
}

/// The socket of a descriptor, for `read` and `write`.
pub(crate) fn as_file(descriptor: c_int) -> io::Result<Arc<dyn File>> {
    match find(descriptor) {
        Some(Descriptor::Socket(open)) => Ok(open),
        _ => Err(io::Error::from_raw_os_error(libc::EBADF)),
    }
}

/// True if writing to this descriptor only wakes a reactor.
pub(crate) fn is_waker(descriptor: c_int) -> bool {
    descriptor == WAKER
}

pub(crate) fn close(descriptor: c_int) {
    // The socket is dropped outside the borrow, as that sends its last message.
    let removed = OPEN.try_with(|open| open.borrow_mut().remove(&descriptor)).ok().flatten();
    let is_reactor = matches!(removed, Some(Descriptor::Reactor(_)));
    let now = CLOSED.try_with(|closed| match (&mut *closed.borrow_mut(), removed) {
        (Some(closed), Some(removed)) if !is_reactor => {
            closed.insert(descriptor, removed);
            None
        }
        // A runtime closes its reactor after it has dropped its tasks.
        (closed, removed) => Some((closed.take(), removed)),
    });
    drop(now);
}

/// Stops a machine. tokio drops its tasks in an order that depends on the number of tasks in the whole program, so that
/// its sockets are closed in the order in which they were opened instead.
pub(crate) fn close_in_order<R>(stop: impl FnOnce() -> R) -> R {
    CLOSED.set(Some(BTreeMap::new()));
    let result = stop();
    drop(CLOSED.take());
    result
}

/// Handles `fcntl`.
pub(crate) fn control(descriptor: c_int, command: c_int, argument: std::ffi::c_long) -> io::Result<c_int> {
    if descriptor >= REACTOR_OF_THREAD {
        return Ok(if matches!(command, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) { descriptor } else { 0 });
    }
    let known = find(descriptor).ok_or_else(|| io::Error::from_raw_os_error(libc::EBADF))?;
    Ok(match (command, &known) {
        (libc::F_DUPFD | libc::F_DUPFD_CLOEXEC, _) => add(known.clone()),
        (libc::F_GETFL, Descriptor::Socket(open)) if open.never_waits.load(Ordering::Relaxed) => {
            libc::O_RDWR | libc::O_NONBLOCK
        }
        (libc::F_GETFL, _) => libc::O_RDWR,
        (libc::F_SETFL, Descriptor::Socket(open)) => {
            open.never_waits.store(argument as c_int & libc::O_NONBLOCK != 0, Ordering::Relaxed);
            0
        }
        _ => 0,
    })
}

/// Closes what the simulation of this thread has left open.
pub(crate) fn close_all() {
    drop(OPEN.take());
    events::forget();
    unix::forget();
}
