//! The part of `epoll` that reactors such as tokio's use: it reports the sockets that changed.

use std::cell::Cell;
use std::ffi::{c_int, c_uint};
use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use std::time::Duration;

use libc::epoll_event;

use super::super::errno::answer;
use super::super::real::real;
use super::super::threads;
use super::{Descriptor, FIRST, WAKER, add, find, network};

thread_local! {
    /// True once a socket of this thread has changed. Saves the rest of the work in simulations without sockets.
    static HAS_CHANGES: Cell<bool> = const { Cell::new(false) };
}

/// The queue of a reactor.
#[derive(Default)]
pub struct Queue {
    /// The descriptors that it has to look at.
    changed: Mutex<Vec<c_int>>,
    /// See [`threads::wait_in_reactor`].
    wakes: AtomicU32,
}

/// The changes of a socket since its reactor last looked at it.
#[derive(Default)]
pub struct Changes(Mutex<State>);

#[derive(Default)]
struct State {
    events: u32,
    reactor: Option<Registered>,
}

#[derive(Clone)]
struct Registered {
    queue: Arc<Queue>,
    descriptor: c_int,
    interests: u32,
    token: u64,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Changes {
    fn add(&self, events: c_int) {
        let mut state = lock(&self.0);
        let is_new = state.events == 0;
        state.events |= events as u32;
        if let (true, Some(reactor)) = (is_new, &state.reactor) {
            lock(&reactor.queue.changed).push(reactor.descriptor);
            HAS_CHANGES.set(true);
        }
    }

    fn register(&self, reactor: Registered, events: c_int) {
        let mut state = lock(&self.0);
        state.events |= events as u32;
        if state.events != 0 {
            lock(&reactor.queue.changed).push(reactor.descriptor);
            HAS_CHANGES.set(true);
        }
        state.reactor = Some(reactor);
    }

    fn take(&self) -> Option<(u32, Registered)> {
        let mut state = lock(&self.0);
        let reactor = state.reactor.clone()?;
        Some((std::mem::take(&mut state.events), reactor))
    }
}

/// Reports an event when it is woken.
struct Report {
    changes: Arc<Changes>,
    event: c_int,
}

impl Wake for Report {
    fn wake(self: Arc<Self>) {
        self.changes.add(self.event);
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.changes.add(self.event);
    }
}

pub fn waker(changes: &Arc<Changes>, event: c_int) -> Waker {
    Arc::new(Report { changes: Arc::clone(changes), event }).into()
}

pub fn forget() {
    HAS_CHANGES.set(false);
}

/// # Safety
/// As for `epoll_create1(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn epoll_create1(flags: c_int) -> c_int {
    if network().is_some() {
        return add(Descriptor::Reactor(Arc::default()));
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"epoll_create1" as unsafe extern "C" fn(c_int) -> c_int)(flags) }
}

/// # Safety
/// As for `eventfd(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn eventfd(value: c_uint, flags: c_int) -> c_int {
    if network().is_some() {
        return WAKER;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"eventfd" as unsafe extern "C" fn(c_uint, c_int) -> c_int)(value, flags) }
}

/// # Safety
/// As for `epoll_ctl(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn epoll_ctl(
    reactor: c_int,
    operation: c_int,
    descriptor: c_int,
    event: *mut epoll_event,
) -> c_int {
    if reactor < FIRST {
        type Call = unsafe extern "C" fn(c_int, c_int, c_int, *mut epoll_event) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"epoll_ctl" as Call)(reactor, operation, descriptor, event) };
    }
    let (Some(Descriptor::Reactor(queue)), socket) = (find(reactor), find(descriptor)) else {
        return answer::<c_int>(Err(io::Error::from_raw_os_error(libc::EBADF))) as c_int;
    };
    // Nothing happens to the real descriptors of a simulated machine, such as the pipe that announces signals.
    let Some(Descriptor::Socket(open)) = socket else { return 0 };
    if operation == libc::EPOLL_CTL_DEL {
        lock(&open.changes.0).reactor = None;
        return 0;
    }
    // SAFETY: the caller provides an event for the other operations.
    let (interests, token) = unsafe { ((*event).events, (*event).u64) };
    // A reactor tries again after a report without a reason.
    let events = if open.is_connecting.load(Ordering::Relaxed) { 0 } else { libc::EPOLLIN | libc::EPOLLOUT };
    open.changes.register(Registered { queue, descriptor, interests, token }, events);
    0
}

/// # Safety
/// As for `epoll_wait(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn epoll_wait(reactor: c_int, events: *mut epoll_event, space: c_int, timeout: c_int) -> c_int {
    if reactor < FIRST {
        type Call = unsafe extern "C" fn(c_int, *mut epoll_event, c_int, c_int) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"epoll_wait" as Call)(reactor, events, space, timeout) };
    }
    if timeout == 0 && !HAS_CHANGES.get() {
        return 0;
    }
    let Some(Descriptor::Reactor(queue)) = find(reactor) else { return 0 };
    if timeout != 0 && lock(&queue.changed).is_empty() {
        threads::wait_in_reactor(&queue.wakes, u64::try_from(timeout).ok().map(Duration::from_millis));
    }
    let mut count = 0;
    let mut changed = std::mem::take(&mut *lock(&queue.changed)).into_iter();
    for descriptor in changed.by_ref() {
        let Some(Descriptor::Socket(open)) = find(descriptor) else { continue };
        let Some((mut happened, known)) = open.changes.take() else { continue };
        if open.is_connecting.load(Ordering::Relaxed) {
            let Some(connected) = open.is_connected() else { continue };
            happened = (libc::EPOLLIN | libc::EPOLLOUT) as u32;
            if let Err(error) = connected {
                happened |= (libc::EPOLLERR | libc::EPOLLHUP) as u32;
                open.set_error(Some(error));
            }
        }
        let happened = happened & (known.interests | (libc::EPOLLERR | libc::EPOLLHUP) as u32);
        if happened == 0 {
            continue;
        }
        // SAFETY: the caller provides space for this number of events.
        unsafe { events.add(count as usize).write(epoll_event { events: happened, u64: known.token }) };
        count += 1;
        if count == space {
            break;
        }
    }
    lock(&queue.changed).extend(changed);
    if count > 0
        && let Some(network) = network()
    {
        network.wakes_tasks();
    }
    count
}
