//! Finds threads that wait for memory in a loop without system calls, so that the thread they wait for can run.
//!
//! The watchdog interrupts a thread at some real time. If single steps then bring its state back, it is in a cycle. It
//! is parked at a point that depends only on the cycle, so the run still repeats. Otherwise nothing changes.
//! The state omits the heap, so a loop that only counts there is parked at a count that depends on real time.
//!
//! A wait can also be too involved for that search. So after some seconds, the thread is parked wherever it is.

use rustix::io::Errno;
use xxhash_rust::xxh3::Xxh3;

use super::Tracer;
use super::breakpoints::BREAKPOINT;
use super::clock::MILLISECOND;
use super::stops::Stop;
use super::switches::OwnStop;
use super::thread::Wait;
use super::watchdog::Watch;
use crate::linux::calls::Failure;
use crate::linux::sys::tracee::{SYSCALL_INSTRUCTION, Tid};

/// In instructions.
const LONGEST_CYCLE: usize = 1_000;

/// After this many pauses in one loop, which last at least a second, the thread spins until the watchdog ends the run.
const MAX_PAUSES: u32 = 10;

/// The CPU time after which a thread is parked without a cycle. Such a run may not repeat anyway, so it does not wait again.
const PATIENCE_CENTIS: u64 = 900;

/// The part of the stack that counts as state begins this far below its pointer.
const RED_ZONE: u64 = 128;
const STACK_BYTES: usize = 1_024;

/// The pauses of a thread that has spun.
#[derive(Clone, Copy, Default)]
pub(crate) struct Spins {
    since_start: usize,
    /// Each of these is twice as long as the one before.
    since_stop: u32,
    /// A thread may wait for several others in turn, without a system call in between.
    in_last_loop: u32,
    /// The least hash of a state in that loop.
    last_loop: u64,
}

impl Spins {
    fn after_pause_in(self, cycle: u64) -> Spins {
        Spins {
            since_start: self.since_start + 1,
            since_stop: self.since_stop + 1,
            in_last_loop: if cycle == self.last_loop { self.in_last_loop + 1 } else { 1 },
            last_loop: cycle,
        }
    }
}

pub(crate) enum Halt {
    Stopped(Stop),
    Parked(Wait),
}

/// The reason why a search for a cycle ended without one.
enum NoCycle {
    Computes,
    Stopped(Stop),
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for NoCycle {
    fn from(error: E) -> NoCycle {
        NoCycle::Failed(error.into())
    }
}

impl Tracer {
    /// Runs the thread's own code. The stops that the watchdog or a breakpoint causes are not reported.
    pub(super) fn run_until_halt(&mut self, thread: Tid) -> Result<Halt, Failure> {
        let spins = self.thread(thread).spins;
        self.thread(thread).spins = Spins { since_start: spins.since_start, ..Spins::default() };

        let process = self.thread(thread).process;
        let has_threads = self.process(process).has_threads;
        let mut watch =
            if spins.in_last_loop < MAX_PAUSES { Watch::interrupting(has_threads) } else { Watch::default() };

        // The watchdog's interrupts depend on real time, so they must change nothing.
        let mut was_interrupted = false;
        let cycle = loop {
            if !was_interrupted {
                self.choose_target(thread);
            }
            if let Some(stop) = self.prepare_for_traps(thread)? {
                return Ok(Halt::Stopped(stop));
            }

            thread.resume(self.thread(thread).signal)?;
            let stop = self.await_stop_with(thread, &mut watch)?;
            self.thread(thread).signal = 0;
            was_interrupted = stop.event == libc::PTRACE_EVENT_STOP;
            self.steps += u64::from(!was_interrupted);

            if self.switcher.is_some() {
                match self.take_own_stop(thread, &stop)? {
                    OwnStop::No => {}
                    OwnStop::Continues => continue,
                    OwnStop::Parks(wait) => return Ok(Halt::Parked(wait)),
                }
            }
            if !was_interrupted {
                return Ok(Halt::Stopped(stop));
            }
            if !std::mem::take(&mut watch.has_interrupted) {
                continue;
            }

            match self.park_in_cycle(thread) {
                Ok(cycle) => break cycle,
                Err(NoCycle::Computes)
                    if (self.has_parked_by_force || watch.centis >= PATIENCE_CENTIS) && !is_in_call(thread)? =>
                {
                    self.has_parked_by_force = true;
                    break spins.last_loop;
                }
                Err(NoCycle::Computes) => {}
                Err(NoCycle::Stopped(stop)) => {
                    self.steps += 1;
                    return Ok(Halt::Stopped(stop));
                }
                Err(NoCycle::Failed(failure)) => return Err(failure),
            }
        };

        self.thread(thread).spins = spins.after_pause_in(cycle);
        let pause = MILLISECOND << spins.since_stop.min(MAX_PAUSES - 1);
        let clock = self.hosts[self.threads[&thread].host].clock;
        Ok(Halt::Parked(Wait::pause(clock, self.blame_park(thread).max(pause))))
    }

    /// Returns the least hash of a state in the cycle.
    fn park_in_cycle(&mut self, thread: Tid) -> Result<u64, NoCycle> {
        if is_in_call(thread)? {
            return Err(NoCycle::Computes);
        }

        let mut cycle = vec![self.step(thread)?];
        loop {
            match self.step(thread)? {
                state if state == cycle[0] => break,
                _ if cycle.len() == LONGEST_CYCLE => return Err(NoCycle::Computes),
                state => cycle.push(state),
            }
        }

        // Each pause has another point, because the thread may hold a lock at some of them. The count outlasts system
        // calls, since waking a thread that waits for that lock is one.
        let mut points: Vec<usize> = (0..cycle.len()).collect();
        points.sort_by_key(|point| cycle[*point]);
        let steps = cycle.len() + points[self.thread(thread).spins.since_start % cycle.len()];

        for expected in cycle.iter().cycle().skip(1).take(steps) {
            if self.step(thread)? != *expected {
                return Err(NoCycle::Computes);
            }
        }
        Ok(cycle[points[0]])
    }

    /// Executes one instruction, and returns a hash of the state after it.
    fn step(&mut self, thread: Tid) -> Result<u64, NoCycle> {
        let code = thread.read_int(thread.registers()?.rip).map_err(|_| NoCycle::Computes)?;
        if code as u16 == SYSCALL_INSTRUCTION || code as u8 == BREAKPOINT {
            return Err(NoCycle::Computes);
        }

        thread.step_instruction(0)?;
        match self.await_stop(thread)? {
            Stop { signal: libc::SIGTRAP, event: 0 } => Ok(state_hash(thread)?),
            other => Err(NoCycle::Stopped(other)),
        }
    }
}

fn is_in_call(thread: Tid) -> Result<bool, Errno> {
    Ok(thread.registers()?.orig_rax as i64 >= 0)
}

fn state_hash(thread: Tid) -> Result<u64, Errno> {
    let mut stack = [0; STACK_BYTES];
    _ = thread.read_into(thread.registers()?.rsp.wrapping_sub(RED_ZONE), &mut stack);

    let mut hash = Xxh3::new();
    hash.update(&stack);
    hash.update(&thread.register_bytes()?);
    Ok(hash.digest())
}
