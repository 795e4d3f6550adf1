//! The calls of the C library that start threads, and those in which threads wait for each other.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::ffi::{c_int, c_long, c_void};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use libc::{pthread_attr_t, pthread_t};

use super::super::real::{real, real_syscall};
use super::answers::{OF_THREADS, RANDOM};
use super::shared_locks::{PARKED, is_shared};
use super::signal::{RUN, STUCK, Signal};
use super::{
    Event, HAS_OTHERS, HERE, Here, Known, READY, SIMULATION, Wait, draw, here, take_turns, unsimulated, value_at,
};
use crate::ANSWERS;
use crate::apart::Borrower;

/// Real time for which a thread waits before others get their turns.
static SHORT: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 50_000 };
/// The same for locks that all simulations share. Their holder may have to wait for a processor.
static LONG: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 200_000_000 };

/// The value at which `thread::park` waits, and so do channels.
const PARKED_BY_STD: u32 = u32::MAX;

/// A turn ends at this number of yields. A lock of parking_lot yields up to seven times for itself, and up to seven times for
/// each try at a queue of waiting threads. All simulations share the queues, so these yields must not end a turn.
pub(crate) const YIELDS: u32 = 64;

thread_local! {
    /// The number of times that this thread has yielded since it last waited.
    pub(crate) static YIELDED: Cell<u32> = const { Cell::new(0) };
    static LAST_TURN: RefCell<Option<LastTurn>> = const { RefCell::new(None) };
}

/// Handles a `futex` call of a simulation. Returns none if the C library should handle it.
pub(crate) fn futex(address: c_long, operation: c_int, value: u32, timeout: *const libc::timespec) -> Option<c_long> {
    let Some(here) = here() else {
        super::observer::record(address as usize, operation, value);
        return None;
    };
    let operation_only = operation & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
    if operation_only == libc::FUTEX_WAKE && here.continue_parked(address as usize) {
        return Some(1);
    }
    if !matches!(operation_only, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET) {
        return None;
    }
    let address = address as usize;
    if value_at(address) != value {
        return fail(libc::EAGAIN);
    }
    let is_alone = here.threads.lock().known.len() == 1;
    if timeout.is_null() && is_alone && super::turns::reason_for_deadlock().is_none() {
        return None;
    }
    if timeout.is_null() {
        // Another simulation may hold a lock that the whole program shares. That must not change the turns.
        let time = if is_shared(address, value) { &LONG } else { &SHORT };
        if changes_in_real_time(address, operation, value, time) {
            return Some(0);
        }
    }
    let deadline = (!timeout.is_null()).then(|| {
        // SAFETY: the caller provides a time.
        let time = unsafe { *timeout };
        let time = Duration::new(time.tv_sec.max(0) as u64, time.tv_nsec.clamp(0, 999_999_999) as u32);
        let uptime = ANSWERS.get().map_or(Duration::ZERO, |answers| (answers.uptime)());
        match operation_only {
            libc::FUTEX_WAIT => uptime.saturating_add(time),
            _ if operation & libc::FUTEX_CLOCK_REALTIME == 0 => time,
            _ => uptime + time.saturating_sub(ANSWERS.get().map_or(Duration::ZERO, |answers| (answers.date)())),
        }
    });
    YIELDED.set(0);
    here.wait(Wait { event: Event::Changed(address, value), deadline });

    // A wait for a lock may depend on other simulations, and a thread of parking_lot must continue at once.
    let waited_for_work = value == PARKED_BY_STD || deadline.is_some() && value != PARKED;
    if waited_for_work {
        here.announce_ready("wait");
    }

    match value_at(address) == value {
        true => fail(libc::ETIMEDOUT),
        false => Some(0),
    }
}

/// Waits for a futex without giving up the turn. Returns false if nobody has touched it for this time.
fn changes_in_real_time(address: usize, operation: c_int, value: u32, time: &libc::timespec) -> bool {
    let operation = libc::FUTEX_WAIT | (operation & libc::FUTEX_PRIVATE_FLAG);
    let arguments = [address as c_long, c_long::from(operation), c_long::from(value), &raw const *time as c_long, 0, 0];
    loop {
        // SAFETY: the caller of `futex` provides the address.
        let is_woken = unsafe { real_syscall(libc::SYS_futex, arguments) } == 0;
        if value_at(address) != value {
            return true;
        }

        // A lock has its former value again if a third thread was quicker to take it.
        let was_released = is_woken || io::Error::last_os_error().raw_os_error() == Some(libc::EAGAIN);
        if !was_released {
            return false;
        }
    }
}

fn fail(error: c_int) -> Option<c_long> {
    // SAFETY: the address is that of this thread's error number.
    unsafe { *libc::__errno_location() = error };
    Some(-1)
}

/// Ends the last turn of a thread when dropped.
struct LastTurn(Here);

impl Drop for LastTurn {
    fn drop(&mut self) {
        ANSWERS.set(None);
        let next = {
            let mut state = self.0.threads.lock();
            state.known.remove(&self.0.id);
            state.choose(false)
        };
        match next {
            Some(next) => self.0.send(next, RUN),
            None => self.0.send(SIMULATION, STUCK),
        }
    }
}

type Start = unsafe extern "C" fn(*mut c_void) -> *mut c_void;

/// The arguments of a new thread.
struct Begin {
    start: Start,
    argument: *mut c_void,
    here: Here,
    random: u64,
    borrower: Option<Borrower>,
}

/// The same for a thread outside the simulation.
struct BeginFree {
    start: Start,
    argument: *mut c_void,
    borrower: Borrower,
}

/// # Safety
/// As for `pthread_create(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    start: Start,
    argument: *mut c_void,
) -> c_int {
    type Create = unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Start, *mut c_void) -> c_int;
    let (Some(here), Some(answers)) = (here(), ANSWERS.get()) else {
        let Some(borrower) = Borrower::for_child(false) else {
            // SAFETY: the call is passed on unchanged.
            return unsafe { real!(c"pthread_create" as Create)(thread, attributes, start, argument) };
        };

        let begin = Box::into_raw(Box::new(BeginFree { start, argument, borrower }));
        // SAFETY: the new thread takes over the box, unless there is none.
        unsafe {
            let error = real!(c"pthread_create" as Create)(thread, attributes, run_free_thread, begin.cast());
            if error != 0 {
                drop(Box::from_raw(begin));
            }
            return error;
        }
    };
    if super::process().is_some_and(|process| process.admit_thread().is_err()) {
        return libc::EOPNOTSUPP;
    }

    HAS_OTHERS.set(true);
    let signal = Arc::new(Signal::new());
    let started = Some(unsimulated(Backtrace::force_capture));
    let (id, random) = {
        let mut state = here.threads.lock();
        let id = state.next;
        state.next += 1;
        let owner = match here.id {
            SIMULATION => (answers.owner)(),
            _ => state.known.get(&here.id).map_or(usize::MAX, |known| known.owner),
        };
        state.known.insert(id, Known { signal: Arc::clone(&signal), waits: READY, owner, handle: None, started });
        (id, draw(&mut state.random))
    };
    let borrower = Borrower::for_child(true);
    let begin =
        Begin { start, argument, here: Here { threads: Arc::clone(&here.threads), id, signal }, random, borrower };
    let begin = Box::into_raw(Box::new(begin));
    // SAFETY: the new thread takes over the box.
    let error = unsafe { real!(c"pthread_create" as Create)(thread, attributes, run_thread, begin.cast()) };
    if error != 0 {
        // SAFETY: no thread has taken the box.
        drop(unsafe { Box::from_raw(begin) });
        here.threads.lock().known.remove(&id);
        return error;
    }
    if let Some(known) = here.threads.lock().known.get_mut(&id) {
        // SAFETY: the call succeeded and has written the handle.
        known.handle = Some(unsafe { *thread });
    }
    0
}

unsafe extern "C" fn run_free_thread(begin: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` above passes this box to one thread.
    let BeginFree { start, argument, borrower } = *unsafe { Box::from_raw(begin.cast::<BeginFree>()) };
    borrower.begin();
    // SAFETY: the caller of `pthread_create` provides both.
    unsafe { start(argument) }
}

/// Runs a thread of a simulation from its first turn.
unsafe extern "C" fn run_thread(begin: *mut c_void) -> *mut c_void {
    // SAFETY: `pthread_create` above passes this box to one thread.
    let Begin { start, argument, here, random, borrower } = *unsafe { Box::from_raw(begin.cast::<Begin>()) };
    borrower.into_iter().for_each(Borrower::begin);
    // The C library drops the values of a thread in reverse order, so that the turn ends after those of the service.
    LAST_TURN.set(Some(LastTurn(here.clone())));
    HERE.set(Some(here.clone()));
    RANDOM.set(random);
    here.receive();
    ANSWERS.set(Some(&OF_THREADS));
    here.announce_ready("start");
    // SAFETY: the caller of `pthread_create` provides both.
    unsafe { start(argument) }
}

/// # Safety
/// As for `pthread_join(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
    type Join = unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> c_int;
    if let Some(here) = here() {
        let id = here.threads.lock().known.iter().find_map(|(id, known)| (known.handle == Some(thread)).then_some(*id));
        if let Some(id) = id {
            here.wait(Wait { event: Event::End(id), deadline: None });
        }
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"pthread_join" as Join)(thread, result) }
}

/// `std::thread::yield_now` calls this.
///
/// # Safety
/// As for `sched_yield(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn sched_yield() -> c_int {
    YIELDED.set(YIELDED.get() + 1);
    if YIELDED.get() == YIELDS {
        YIELDED.set(0);
        take_turns();
    }
    // SAFETY: the function has no arguments.
    unsafe { real!(c"sched_yield" as unsafe extern "C" fn() -> c_int)() }
}
