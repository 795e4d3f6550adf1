//! Threads that the code of a simulation starts. One of them runs at a time, so that their order repeats.
//!
//! ```text
//!   simulation  ──starts a thread──waits for its result──┐                     ┌── continues ──►
//!   new thread                                           └── sends the result ─┘ ends
//! ```
//!
//! A thread gives up its turn when it blocks, sleeps, ends, or yields many times. The next one is drawn by the
//! simulation's randomness from those that can run. The locks, channels and thread parkers of Rust block in the system
//! call `futex`, so that is where turns change. When all threads wait for a time, simulated time passes.
//!
//! Starting or waking a thread does not end a turn, because libraries do both while they hold a lock. The other thread
//! would then find the lock taken, and parking_lot 0.12 decides who gets it next by a state that outlives the run.
//! parking_lot itself holds no lock when it wakes a thread, so that thread continues at once.

mod answers;
mod calls;
#[cfg(test)]
mod internals;
mod observer;
mod shared_locks;
mod signal;
mod turns;

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::c_int;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use libc::pthread_t;

use super::process::Running;
use crate::{ANSWERS, Answers, Files, Shared};
pub(crate) use calls::futex;
pub(crate) use calls::pthread_create;
pub(crate) use observer::first_wait;
use signal::{RUN, Signal, VANISH};
pub(crate) use turns::abandon_simulation;
pub(crate) use turns::give_up;

/// Turns that other threads get at the end of a step. Those that still want to run continue in the next step.
const TURNS_PER_STEP: u32 = 100;
/// The thread of the simulation itself.
const SIMULATION: u64 = 0;

/// The threads of one simulation.
pub(crate) struct Threads {
    state: Mutex<State>,
    /// The number of times that a reactor was woken.
    wakes: AtomicU32,
}

struct State {
    known: BTreeMap<u64, Known>,
    next: u64,
    random: u64,
    /// The clocks of each machine, as the thread of the simulation last read them.
    clocks: BTreeMap<usize, Clocks>,
    /// The machines whose processes are suspended.
    suspended: BTreeSet<usize>,
    /// Files and sockets that other threads opened, to be reported by the thread of the simulation.
    opened: Vec<Option<PathBuf>>,
    /// See [`share`].
    shared: Option<Arc<Shared>>,
    /// The process of each machine, and the number of those that have started.
    processes: (BTreeMap<usize, Arc<Running>>, i32),
    reactors: BTreeMap<c_int, Arc<Mutex<Reactor>>>,
    files: Option<&'static dyn Files>,
    address: fn(&str) -> Option<IpAddr>,
    /// See [`on_thread_ready`](crate::kernel::on_thread_ready).
    on_ready: fn(&'static str),
    /// Why another thread has told that of the simulation to abandon it.
    abandoned_for: String,
}

#[derive(Clone, Copy, Default)]
struct Clocks {
    uptime: Duration,
    date: Duration,
}

struct Known {
    signal: Arc<Signal>,
    waits: Wait,
    /// The machine of the thread. That of the simulation's thread changes.
    owner: usize,
    /// Set once the thread exists.
    handle: Option<pthread_t>,
    /// The place that started the thread.
    started: Option<Backtrace>,
}

/// The condition on which a waiting thread continues. It continues at the deadline at the latest.
#[derive(Clone, Copy)]
struct Wait {
    event: Event,
    deadline: Option<Duration>,
}

#[derive(Clone, Copy)]
enum Event {
    /// Nothing: it can run.
    None,
    /// The futex at this address no longer has this value.
    Changed(usize, u32),
    /// The end of another thread.
    End(u64),
    /// The deadline.
    Time,
}

const READY: Wait = Wait { event: Event::None, deadline: None };

/// The current thread.
#[derive(Clone)]
struct Here {
    threads: Arc<Threads>,
    id: u64,
    signal: Arc<Signal>,
}

thread_local! {
    /// True once the simulation on this thread has started another thread. Saves the rest of the work in most steps.
    static HAS_OTHERS: Cell<bool> = const { Cell::new(false) };
    static HERE: RefCell<Option<Here>> = const { RefCell::new(None) };
}

fn here() -> Option<Here> {
    HERE.try_with(|here| here.try_borrow().ok()?.clone()).ok()?
}

/// See [`unsimulated`](crate::unsimulated).
pub(crate) fn unsimulated<R>(act: impl FnOnce() -> R) -> R {
    let (here, answers) = (HERE.take(), ANSWERS.take());
    // SAFETY: the address is that of this thread's error number. A lock changes it when it waits, but `readdir` may not.
    let error = unsafe { *libc::__errno_location() };
    let result = act();
    // SAFETY: as above.
    unsafe { *libc::__errno_location() = error };
    HERE.set(here);
    ANSWERS.set(answers);
    result
}

/// A number for the simulation of this thread, which no other has at the same time. 0 outside any.
pub(crate) fn simulation() -> usize {
    here().map_or(0, |here| Arc::as_ptr(&here.threads) as usize)
}

/// See [`share`](crate::share).
pub(crate) fn share(value: Arc<Shared>) {
    if let Some(here) = here() {
        here.threads.lock().shared = Some(value);
    }
}

/// See [`shared`](crate::shared).
pub(crate) fn shared() -> Option<(Arc<Shared>, usize)> {
    let here = here()?;
    let state = here.threads.lock();
    Some((Arc::clone(state.shared.as_ref()?), state.known.get(&here.id)?.owner))
}

/// Replaces the process of a machine by one that is made from the number of earlier ones in this simulation.
pub(crate) fn set_process(owner: usize, make: impl FnOnce(i32) -> Arc<Running>) {
    if let Some(here) = here() {
        let (processes, started) = &mut here.threads.lock().processes;
        processes.insert(owner, make(*started));
        *started += 1;
    }
}

/// The process whose code runs on this thread.
pub(crate) fn process() -> Option<Arc<Running>> {
    let (answers, here) = (ANSWERS.get()?, here()?);
    // A memory allocator may read a variable while this thread holds the lock.
    let state = here.threads.state.try_lock().ok()?;
    let owner = if here.id == SIMULATION { (answers.owner)() } else { state.known.get(&here.id)?.owner };
    state.processes.0.get(&owner).cloned()
}

/// The next number of SplitMix64.
fn draw(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let z = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

impl Threads {
    /// Only the thread whose turn it is takes the lock, so this never blocks.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn clocks_of(&self, owner: usize) -> Clocks {
        self.clocks.get(&owner).copied().unwrap_or_default()
    }

    /// The time until the first deadline of these threads.
    fn time_left(&self, is_meant: impl Fn(&Known) -> bool) -> Option<Duration> {
        let left = |known: &Known| Some(known.waits.deadline?.saturating_sub(self.clocks_of(known.owner).uptime));
        self.known.values().filter(|known| is_meant(known)).filter_map(left).min()
    }

    fn has_happened(&self, event: Event) -> bool {
        match event {
            Event::None => true,
            Event::Changed(address, value) => value_at(address) != value,
            Event::End(id) => !self.known.contains_key(&id),
            Event::Time => false,
        }
    }

    fn is_ready(&self, known: &Known) -> bool {
        self.has_happened(known.waits.event)
            || known.waits.deadline.is_some_and(|deadline| deadline <= self.clocks_of(known.owner).uptime)
    }

    fn ready(&self, is_meant: impl Fn(u64, &Known) -> bool) -> Vec<u64> {
        self.known
            .iter()
            .filter(|(id, known)| is_meant(**id, known) && self.is_ready(known))
            .map(|(id, _)| *id)
            .collect()
    }

    /// The threads that can run, and are not suspended.
    fn runnable(&self, only_others: bool) -> Vec<u64> {
        self.ready(|id, known| if id == SIMULATION { !only_others } else { !self.suspended.contains(&known.owner) })
    }

    /// Draws one of the threads that can run.
    fn choose(&mut self, only_others: bool) -> Option<u64> {
        let mut ready = self.runnable(only_others);
        if ready.is_empty() && !only_others {
            // A suspended thread may hold a lock that all machines share.
            ready = self.ready(|_, known| self.suspended.contains(&known.owner));
        }

        match ready.len() {
            0 | 1 => ready.first().copied(),
            count => Some(ready[(draw(&mut self.random) % count as u64) as usize]),
        }
    }
}

/// Starts to schedule the threads of a simulation on the current thread.
pub(crate) fn begin(answers: &Answers) {
    let mut random = [0; 8];
    (answers.random)(&mut random);
    let signal = Arc::new(Signal::new());
    let itself = Known { signal: Arc::clone(&signal), waits: READY, owner: usize::MAX, handle: None, started: None };
    let state = State {
        known: BTreeMap::from([(SIMULATION, itself)]),
        next: SIMULATION + 1,
        random: u64::from_le_bytes(random),
        clocks: BTreeMap::new(),
        suspended: BTreeSet::new(),
        opened: Vec::new(),
        shared: None,
        processes: Default::default(),
        reactors: BTreeMap::new(),
        files: (answers.files)(),
        address: answers.address,
        on_ready: |_| {},
        abandoned_for: String::new(),
    };
    HERE.set(Some(Here {
        threads: Arc::new(Threads { state: Mutex::new(state), wakes: AtomicU32::new(0) }),
        id: SIMULATION,
        signal,
    }));
}

/// Stops scheduling the threads of the simulation. The current thread must be the last one.
pub(crate) fn finish() {
    HERE.set(None);
    HAS_OTHERS.set(false);
}

/// Ends the threads of a simulated machine.
pub(crate) fn end_of(is_over: impl Fn(usize) -> bool) {
    let Some(here) = here() else { return };
    let mut state = here.threads.lock();
    let over: Vec<u64> = state
        .known
        .iter()
        .filter(|(id, known)| **id != SIMULATION && is_over(known.owner))
        .map(|(id, _)| *id)
        .collect();
    for id in over {
        if let Some(known) = state.known.remove(&id) {
            known.signal.send(VANISH);
        }
    }
}

/// Lets the other threads run until they wait.
pub(crate) fn run_others() {
    if !HAS_OTHERS.get() {
        return;
    }
    let Some(here) = here().filter(|here| here.id == SIMULATION) else { return };
    here.read_clocks();
    for _ in 0..TURNS_PER_STEP {
        let Some(next) = here.threads.lock().choose(true) else { break };
        here.send(next, RUN);
        here.receive();
    }
    here.report_opened();
}

/// See [`threads_due_in`](crate::kernel::threads_due_in).
pub(crate) fn threads_due_in() -> Option<Duration> {
    if !HAS_OTHERS.get() {
        return None;
    }
    let answers = ANSWERS.get()?;
    let owner = (answers.owner)();
    let here = here()?;

    let mut first_deadline = None;
    let state = here.threads.lock();
    for (id, known) in &state.known {
        if *id != SIMULATION && state.has_happened(known.waits.event) && !state.suspended.contains(&known.owner) {
            return Some(Duration::ZERO);
        }
        if known.owner == owner
            && let Some(deadline) = known.waits.deadline
        {
            first_deadline = Some(deadline.min(first_deadline.unwrap_or(deadline)));
        }
    }
    Some(first_deadline?.saturating_sub((answers.uptime)()))
}

pub(crate) fn suspend_threads(owner: usize, is_suspended: bool) {
    let Some(here) = here() else { return };
    let suspended = &mut here.threads.lock().suspended;
    if is_suspended {
        suspended.insert(owner);
    } else {
        suspended.remove(&owner);
    }
}

pub(crate) fn reset_thread_clocks(owner: usize) {
    if let Some(here) = here() {
        here.threads.lock().clocks.remove(&owner);
    }
}

pub(crate) fn on_thread_ready(hook: fn(&'static str)) {
    if let Some(here) = here() {
        here.threads.lock().on_ready = hook;
    }
}

/// Lets other threads run, if there are any, and this one too.
pub(crate) fn take_turns() {
    if let Some(here) = here().filter(|here| here.threads.lock().known.len() > 1) {
        here.wait(READY);
    }
}

/// Wakes the reactors of this simulation.
pub(crate) fn wake_reactors() {
    if let Some(here) = here() {
        here.threads.wakes.fetch_add(1, Ordering::SeqCst);
    }
}

/// What all threads know of a reactor, since it may move to another one.
#[derive(Default)]
pub(crate) struct Reactor {
    pub waker_token: Option<u64>,
    pub has_sockets: bool,
}

pub(crate) fn add_reactor(descriptor: c_int, reactor: Arc<Mutex<Reactor>>) {
    if let Some(here) = here() {
        here.threads.lock().reactors.insert(descriptor, reactor);
    }
}

pub(crate) fn reactor(descriptor: c_int) -> Option<Arc<Mutex<Reactor>>> {
    here()?.threads.lock().reactors.get(&descriptor).cloned()
}

/// Waits until a reactor is woken, or this time is over. `seen` is the number of wake-ups that this reactor knows. It
/// waits because a blocking task runs, which needs its turns. Returns true if a wake-up has come since its last call.
pub(crate) fn wait_in_reactor(seen: &AtomicU32, time: Option<Duration>) -> bool {
    let (Some(here), Some(answers)) = (here(), ANSWERS.get()) else { return false };
    let wakes = here.threads.wakes.load(Ordering::SeqCst);
    let is_alone = here.threads.lock().known.len() == 1;
    let is_woken = seen.swap(wakes, Ordering::SeqCst) != wakes;
    let would_hang = is_alone && time.is_none();
    if !is_woken && !would_hang {
        let event = Event::Changed(here.threads.wakes.as_ptr() as usize, wakes);
        here.wait(Wait { event, deadline: time.map(|time| (answers.uptime)().saturating_add(time)) });
    }
    is_woken
}

/// The value of a futex at which a thread waits.
fn value_at(address: usize) -> u32 {
    // SAFETY: the value exists as long as a thread waits there.
    unsafe { AtomicU32::from_ptr(address as *mut u32) }.load(Ordering::SeqCst)
}
