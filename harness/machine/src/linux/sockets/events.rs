//! The part of `epoll` that reactors such as tokio's use: it reports the sockets that changed.

use std::cell::Cell;
use std::ffi::{c_int, c_uint};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Wake, Waker};
use std::time::Duration;

use libc::epoll_event;

use super::super::errno::{done, error};
use super::super::real::real;
use super::super::{lock, process, threads};
use super::{Descriptor, FIRST, OPEN, REACTOR_OF_THREAD, WAKER, add, find, network};
use crate::kernel::Status;

const SOCKETS_IN_THREAD: &str = "epoll_wait: a thread of its own waits for sockets, as in actix-web, but only the tasks of \
    a node can use the network";

thread_local! {
    /// True once a socket of this thread has changed. Saves the rest of the work in simulations without sockets.
    static HAS_CHANGES: Cell<bool> = const { Cell::new(false) };
    /// See [`threads::wait_in_reactor`]. For threads other than that of the simulation.
    static WAKES: AtomicU32 = const { AtomicU32::new(0) };
}

/// The queue of a reactor.
#[derive(Default)]
pub(crate) struct Queue {
    /// The descriptors that it has to look at.
    changed: Mutex<Vec<c_int>>,
    /// See [`threads::wait_in_reactor`].
    wakes: AtomicU32,
    /// The tokens of its real descriptors, such as the pipe that announces signals, and those that it has to report.
    real: Mutex<[Vec<u64>; 2]>,
    shared: Arc<Mutex<threads::Reactor>>,
}

/// The changes of a socket since its reactor last looked at it.
#[derive(Default)]
pub(crate) struct Changes(Mutex<State>);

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

pub(crate) fn waker(changes: &Arc<Changes>, event: c_int) -> Waker {
    Arc::new(Report { changes: Arc::clone(changes), event }).into()
}

/// Makes all reactors read their real descriptors, to which the handler of a signal may have written.
pub(crate) fn report_signal() {
    HAS_CHANGES.set(true);
    OPEN.with_borrow(|open| {
        for descriptor in open.values() {
            if let Descriptor::Reactor(queue) = descriptor {
                let [known, reported] = &mut *lock(&queue.real);
                reported.clone_from(known);
            }
        }
    });
}

pub(crate) fn forget() {
    HAS_CHANGES.set(false);
}

/// # Safety
/// As for `epoll_create1(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn epoll_create1(flags: c_int) -> c_int {
    if network().is_some() {
        let queue = Arc::<Queue>::default();
        let descriptor = add(Descriptor::Reactor(Arc::clone(&queue)));
        threads::add_reactor(descriptor, Arc::clone(&queue.shared));
        return descriptor;
    }
    if process::current().is_some() {
        return REACTOR_OF_THREAD;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"epoll_create1" as unsafe extern "C" fn(c_int) -> c_int)(flags) }
}

/// # Safety
/// As for `eventfd(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn eventfd(value: c_uint, flags: c_int) -> c_int {
    if network().is_some() || process::current().is_some() {
        return WAKER;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"eventfd" as unsafe extern "C" fn(c_uint, c_int) -> c_int)(value, flags) }
}

/// # Safety
/// As for `epoll_ctl(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn epoll_ctl(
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
        return done(if reactor == REACTOR_OF_THREAD { Ok(()) } else { Err(error(libc::EBADF)) });
    };
    // SAFETY: the caller provides an event for all operations but the removal.
    let wanted = (operation != libc::EPOLL_CTL_DEL).then(|| unsafe { ((*event).events, (*event).u64) });
    if let (WAKER, Some((_, token))) = (descriptor, wanted) {
        lock(&queue.shared).waker_token = Some(token);
    }
    let Some(Descriptor::Socket(open)) = socket else {
        lock(&queue.real)[0].extend(wanted.filter(|_| descriptor < FIRST).map(|(_, token)| token));
        return 0;
    };
    let Some((interests, token)) = wanted else {
        lock(&open.changes.0).reactor = None;
        return 0;
    };
    if open.socket.kernel().is_some() {
        lock(&queue.shared).has_sockets = true;
    }

    // A reactor tries again after a report without a reason.
    let is_pending = open.is_connecting.load(Ordering::Relaxed) && open.socket.kernel().is_none();
    let events = if is_pending { 0 } else { libc::EPOLLIN | libc::EPOLLOUT };
    open.changes.register(Registered { queue, descriptor, interests, token }, events);
    0
}

/// Only the thread of the simulation knows sockets. On others, a reactor waits for its timers and its waker, whose token
/// this returns.
fn wait_on_other_thread(descriptor: c_int, time: Option<Duration>) -> Option<u64> {
    let reactor = threads::reactor(descriptor).unwrap_or_default();
    let has_sockets = std::mem::take(&mut lock(&reactor).has_sockets);
    if has_sockets && let Some(process) = process::current() {
        process.refuse(SOCKETS_IN_THREAD);
    }

    let is_woken = WAKES.with(|seen| threads::wait_in_reactor(seen, time));
    if is_woken { lock(&reactor).waker_token } else { None }
}

/// # Safety
/// As for `epoll_wait(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn epoll_wait(
    reactor: c_int,
    events: *mut epoll_event,
    space: c_int,
    timeout: c_int,
) -> c_int {
    if reactor < FIRST {
        type Call = unsafe extern "C" fn(c_int, *mut epoll_event, c_int, c_int) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"epoll_wait" as Call)(reactor, events, space, timeout) };
    }

    let time = u64::try_from(timeout).ok().map(Duration::from_millis);
    let is_stepped = network().is_some_and(|network| network.steps_reactor());
    if timeout == 0 && !HAS_CHANGES.get() && !is_stepped {
        return 0;
    }

    let Some(Descriptor::Reactor(queue)) = find(reactor) else {
        let (Some(token), 1..) = (wait_on_other_thread(reactor, time), space) else { return 0 };
        // SAFETY: the caller provides room for at least one event.
        unsafe { events.write(epoll_event { events: libc::EPOLLIN as u32, u64: token }) };
        return 1;
    };
    if timeout != 0 && !is_stepped && lock(&queue.changed).is_empty() {
        threads::wait_in_reactor(&queue.wakes, time);
    }

    let taken = queue.take_events(space.max(0) as usize);
    if !taken.is_empty() {
        // SAFETY: the caller provides room for `space` events, and no more were taken.
        unsafe { std::ptr::copy_nonoverlapping(taken.as_ptr(), events, taken.len()) };
    }

    match network() {
        Some(network) if is_stepped => {
            network.reactor_polled(if taken.is_empty() { time } else { Some(Duration::ZERO) })
        }
        Some(network) if !taken.is_empty() => network.wakes_tasks(),
        _ => {}
    }
    taken.len() as c_int
}

impl Queue {
    fn take_events(&self, most: usize) -> Vec<epoll_event> {
        let changed = std::mem::take(&mut *lock(&self.changed));
        let signals = std::mem::take(&mut lock(&self.real)[1]);
        if changed.is_empty() && signals.is_empty() {
            return Vec::new();
        }

        let mut changed = changed.into_iter();
        let signals = signals.into_iter().map(|token| epoll_event { events: libc::EPOLLIN as u32, u64: token });
        let events = signals.chain(changed.by_ref().filter_map(event_of)).take(most).collect();
        lock(&self.changed).extend(changed);
        events
    }
}

fn flags_of(status: Status) -> u32 {
    let flag = |flag: c_int, is_set: bool| if is_set { flag as u32 } else { 0 };

    flag(libc::EPOLLIN, status.is_readable)
        | flag(libc::EPOLLOUT, status.is_writable)
        | flag(libc::EPOLLRDHUP, status.is_read_closed)
        | flag(libc::EPOLLHUP, status.is_read_closed && status.is_write_closed)
        | flag(libc::EPOLLERR, status.has_error)
}

/// Takes the pending events of a socket. Returns `None` if its reactor has registered for none of them.
fn event_of(descriptor: c_int) -> Option<epoll_event> {
    let Some(Descriptor::Socket(open)) = find(descriptor) else { return None };
    let (mut happened, known) = open.changes.take()?;
    open.fill_backlog();
    if let Some(kernel) = open.socket.kernel() {
        happened = flags_of(kernel.status());
    } else if open.is_connecting.load(Ordering::Relaxed) {
        happened = (libc::EPOLLIN | libc::EPOLLOUT) as u32;
        if let Err(error) = open.is_connected()? {
            happened |= (libc::EPOLLERR | libc::EPOLLHUP) as u32;
            open.set_error(Some(error));
        }
    }
    let happened = happened & (known.interests | (libc::EPOLLERR | libc::EPOLLHUP) as u32);
    (happened != 0).then_some(epoll_event { events: happened, u64: known.token })
}
