//! A thread waits for its next turn.

use std::backtrace::Backtrace;
use std::ffi::c_int;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use super::super::real::{real, real_syscall};
use super::super::report;
use super::shared_locks::PARKED;
use super::signal::{ABANDON, RUN, STUCK, VANISH};
use super::{Clocks, Event, HERE, Here, Known, READY, SIMULATION, Wait, here, unsimulated, value_at};
use crate::{ANSWERS, Opened};

/// Real time without any progress, in seconds, after which the program ends with an error: a thread waits for something
/// outside the simulation, such as a real socket.
const PATIENCE: u32 = 30;
/// Real time, in seconds, after which the program ends even if its threads still compute.
const LONGEST_WORK: u32 = 600;
/// Number of times that simulated time passes while the thread of the simulation waits, after which the simulation ends
/// with an error: a thread that never ends would keep it waiting.
const MAX_PASSES: u32 = 50_000;

impl Here {
    /// Lets other threads run until this one can continue and is drawn.
    pub(crate) fn wait(&self, waits: Wait) {
        self.read_clocks();
        let (mut passes, mut real_waits) = (0, 0);
        loop {
            let chosen = {
                let mut state = self.threads.lock();
                if let Some(known) = state.known.get_mut(&self.id) {
                    known.waits = waits;
                }
                state.choose(false)
            };
            match chosen {
                Some(id) if id == self.id => break,
                Some(id) => {
                    self.send(id, RUN);
                    if self.receive() == RUN {
                        break;
                    }
                }
                None if self.id != SIMULATION => {
                    self.send(SIMULATION, STUCK);
                    if self.receive() == RUN {
                        break;
                    }
                }
                None => {
                    passes += 1;
                    if passes > MAX_PASSES {
                        abandon("a thread that never ends");
                    }
                    self.pass_time(waits, &mut real_waits);
                }
            }
        }
        if let Some(known) = self.threads.lock().known.get_mut(&self.id) {
            known.waits = READY;
        }
        self.report_opened();
    }

    /// Gives the turn to the thread that parking_lot wakes at this address. Returns false if there is none.
    ///
    /// Whoever unlocks a lock of parking_lot 0.12 either passes it on to the woken thread or only releases it, as a timer
    /// of the whole program decides. If the woken thread continues at once, it gets the lock in both cases.
    pub(crate) fn continue_parked(&self, address: usize) -> bool {
        // parking_lot has reset the value. A `Condvar` has counted on, and a thread that parked again still has this one.
        let is_woken = |known: &Known| {
            matches!(known.waits.event, Event::Changed(at, PARKED) if at == address) && value_at(address) == 0
        };
        let woken = self.threads.lock().known.iter().find_map(|(id, known)| is_woken(known).then_some(*id));
        let Some(woken) = woken.filter(|woken| *woken != self.id) else { return false };
        self.read_clocks();
        self.send(woken, RUN);
        self.receive();
        self.report_opened();
        true
    }

    /// Lets the simulation delay this thread.
    pub(crate) fn announce_ready(&self, after: &'static str) {
        if self.id != SIMULATION {
            let hook = self.threads.lock().on_ready;
            hook(after);
        }
    }

    /// No thread can run: lets time pass until one of them continues.
    fn pass_time(&self, waits: Wait, real_waits: &mut u32) {
        if let Some(answers) = ANSWERS.get() {
            let mut state = self.threads.lock();
            let owner = (answers.owner)();
            let mut left = state.time_left(|known| known.owner == owner);
            if left.is_none() {
                // A thread of another machine may hold a lock that all share.
                left = state.time_left(|_| true);
                for clocks in state.clocks.values_mut() {
                    clocks.uptime += left.unwrap_or_default();
                    clocks.date += left.unwrap_or_default();
                }
            }
            drop(state);
            if let Some(left) = left {
                (answers.pass)(left);
                self.read_clocks();
                return;
            }
        }
        // Another simulation, or another part of the program, may hold a lock that all share.
        let moment = libc::timespec { tv_sec: 0, tv_nsec: 1_000_000 };
        // SAFETY: the address is that of a living time.
        unsafe {
            real!(c"nanosleep" as unsafe extern "C" fn(*const libc::timespec, *mut libc::timespec) -> c_int)(
                &moment,
                std::ptr::null_mut(),
            )
        };
        *real_waits += 1;
        if *real_waits > PATIENCE * 1_000 {
            let what = match waits.event {
                Event::End(_) => "a thread that never ends",
                _ => "a lock, channel or signal that never comes",
            };
            abandon(what);
        }
    }

    pub(crate) fn send(&self, id: u64, value: u32) {
        let signal = self.threads.lock().known.get(&id).map(|known| Arc::clone(&known.signal));
        if let Some(signal) = signal {
            signal.send(value);
        }
    }

    pub(crate) fn receive(&self) -> u32 {
        let (mut idle, mut all) = (0, 0);
        let mut before = cpu_time();
        loop {
            match self.signal.receive() {
                Some(VANISH) => {
                    // SAFETY: ends this thread only. Its stack is not freed, as its values were not dropped: the global
                    // queues of parking_lot refer to values on the stacks of waiting threads.
                    unsafe { real_syscall(libc::SYS_exit, [0; 6]) };
                }
                Some(ABANDON) => {
                    let why = std::mem::take(&mut self.threads.lock().abandoned_for);
                    abandon_simulation(&why);
                }
                Some(value) => return value,
                None if self.id == SIMULATION => {
                    let now = cpu_time();
                    idle += u32::from(now.saturating_sub(before) < Duration::from_millis(100));
                    all += 1;
                    before = now;
                }
                None => {}
            }
            if idle > PATIENCE || all > LONGEST_WORK {
                let state = self.threads.lock();
                let started = state.known.values().find_map(|known| known.started.as_ref());
                let what =
                    "a thread that it started waits for something outside the simulation, or never ends its work";
                give_up(&describe(what, started.unwrap_or(&Backtrace::disabled())));
            }
        }
    }

    pub(crate) fn read_clocks(&self) {
        if let (SIMULATION, Some(answers)) = (self.id, ANSWERS.get()) {
            let (owner, now) = ((answers.owner)(), Clocks { uptime: (answers.uptime)(), date: (answers.date)() });
            let mut state = self.threads.lock();
            if let Some(known) = state.known.get_mut(&SIMULATION) {
                known.owner = owner;
            }
            let clocks = state.clocks.entry(owner).or_default();
            if clocks.uptime <= now.uptime {
                *clocks = now;
            }
        }
    }

    pub(crate) fn report_opened(&self) {
        if self.id == SIMULATION {
            let opened = std::mem::take(&mut self.threads.lock().opened);
            for path in &opened {
                report(path.as_deref().map_or(Opened::Socket, Opened::File));
            }
        }
    }
}

/// The CPU time of the program. It grows as long as any of its threads computes.
fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the address is that of a living time.
    crate::unsimulated(|| unsafe { super::super::clocks::clock_gettime(libc::CLOCK_PROCESS_CPUTIME_ID, &mut time) });
    Duration::new(time.tv_sec.max(0) as u64, time.tv_nsec.max(0) as u32)
}

pub(crate) fn reason_for_deadlock() -> Option<&'static str> {
    (ANSWERS.get()?.network)()?.reason_for_deadlock()
}

/// Ends a simulation whose threads all wait.
fn abandon(awaited: &str) -> ! {
    const STATIC_POOL: &str = "Threads end with their node, so a pool of threads in a `static`, as in sled or rayon, can't be \
        simulated: use a library whose threads belong to a value, such as redb or fjall. For a worker that waits for \
        work, use std::thread in place of spawn_blocking";

    let what = describe(&format!("it waits for {awaited}"), &unsimulated(Backtrace::force_capture));
    abandon_simulation(&format!("{what}. {}", reason_for_deadlock().unwrap_or(STATIC_POOL)))
}

/// Ends the simulation from any of its threads, without unwinding. Its own thread stays behind, or else the program ends.
pub(crate) fn abandon_simulation(why: &str) -> ! {
    if let Some(here) = here()
        && here.id != SIMULATION
    {
        here.threads.lock().abandoned_for = why.to_owned();
        here.send(SIMULATION, ABANDON);
        loop {
            here.receive();
        }
    }

    super::super::end_threads_of_all();
    HERE.set(None);
    ANSWERS.set(None);
    crate::apart::abandon(why);
    give_up(why)
}

/// Says that a node is stuck, and names the place in the service's code.
fn describe(what: &str, place: &Backtrace) -> String {
    let place = unsimulated(|| place.to_string());
    let is_of_service = |line: &&str| {
        ![
            "/rustc/",
            "/registry/",
            "/harness/engine/",
            "/harness/machine/",
            "/harness/simulator/",
            "/harness/stand-ins/",
            "/harness/system/",
            "./nptl/",
            "./csu/",
            "/sysdeps/",
        ]
        .iter()
        .any(|known| line.contains(known))
    };
    let place = place.lines().filter_map(|line| line.trim().strip_prefix("at ")).find(is_of_service);
    let place = place.map(|place| format!(" ({place})")).unwrap_or_default();
    format!("a node does not continue: {what}{place}")
}

/// Ends the program with an error.
pub(crate) fn give_up(why: &str) -> ! {
    HERE.set(None);
    ANSWERS.set(None);
    // `eprintln!` would write to the captured output of a test.
    _ = writeln!(std::io::stderr(), "shakedown: {why}");
    super::super::process::fail_program()
}
