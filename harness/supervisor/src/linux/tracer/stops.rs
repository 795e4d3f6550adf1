//! Waits for the running thread. A watchdog ends the run if the thread never stops, or if the handle is gone.

use rustix::io::Errno;

use super::Tracer;
use super::thread::Ending;
use crate::Error;
use crate::linux::calls::Failure;
use crate::linux::sys::descriptors::is_ready;
use crate::linux::sys::tracee::{self, Tid};
use crate::linux::{Context, table};

pub const TICK_MICROS: u64 = 100_000;

const FIRST_INTERRUPT_CENTIS: u64 = 15;
const LONGEST_SPIN_SECONDS: u64 = 10;
/// A thread that waits for a CPU or a disk does not count as sleeping, so load can't reach this limit.
const LONGEST_SLEEP_TICKS: u32 = 100;

pub struct Stop {
    pub signal: i32,
    /// A `PTRACE_EVENT_…`, or 0.
    pub event: i32,
}

#[derive(Default)]
pub struct Watchdog {
    pub has_interrupted: bool,
    /// The CPU time after which the thread is next interrupted, to see whether it spins.
    interrupt_centis: Option<u64>,
    first_cpu_centis: Option<u64>,
    sleeping_ticks: u32,
}

impl Watchdog {
    pub fn interrupting() -> Watchdog {
        Watchdog { interrupt_centis: Some(FIRST_INTERRUPT_CENTIS), ..Watchdog::default() }
    }
}

impl Tracer {
    /// Fails with [`Failure::Gone`] once the thread, and all that die with it, have been reaped.
    pub fn await_stop(&mut self, thread: Tid) -> Result<Stop, Failure> {
        self.await_stop_with(thread, &mut Watchdog::default())
    }

    pub(super) fn await_stop_with(&mut self, thread: Tid, watchdog: &mut Watchdog) -> Result<Stop, Failure> {
        let state = self.thread(thread);
        let process = state.process;
        let ends_alone = state.ending == Some(Ending::Caller);

        // Waiting for one thread is faster, but a main thread's death is reported only after all others are reaped.
        let mut awaits_all = state.signal != 0 || state.ending.is_some();

        loop {
            let (reporter, status) = match tracee::wait(if awaits_all { None } else { Some(thread) }) {
                Err(Errno::INTR) => {
                    self.check_progress(thread, watchdog)?;
                    awaits_all = true;
                    continue;
                }
                other => other.context("waiting for a program")?,
            };

            if libc::WIFSTOPPED(status) {
                let stop = Stop { signal: libc::WSTOPSIG(status), event: status >> 16 };
                if reporter == thread || stop.event == libc::PTRACE_EVENT_EXEC {
                    return Ok(stop);
                }
                self.early_children.insert(reporter);
                continue;
            }

            awaits_all = true;
            self.note_death(reporter, status)?;
            if ends_alone && reporter == thread || !self.processes.contains_key(&process) {
                return Err(Failure::Gone);
            }
        }
    }

    fn check_progress(&self, thread: Tid, watchdog: &mut Watchdog) -> Result<(), Error> {
        if is_ready(self.channel.stream(), libc::POLLRDHUP) {
            return Err(Error::Failed("the run has ended".to_owned()));
        }

        let Some(usage) = Usage::of(thread) else { return Ok(()) };
        let program = self.program_name(thread);

        let first = *watchdog.first_cpu_centis.get_or_insert(usage.cpu_centis);
        if usage.cpu_centis >= first + 100 * LONGEST_SPIN_SECONDS {
            return Err(Error::Unsupported(format!(
                "a thread of `{program}` that made no system call for {LONGEST_SPIN_SECONDS} CPU seconds"
            )));
        }

        if let Some(due) = &mut watchdog.interrupt_centis
            && usage.cpu_centis >= first + *due
        {
            *due *= 2;
            watchdog.has_interrupted = thread.interrupt().is_ok();
        }

        watchdog.sleeping_ticks = if usage.is_sleeping { watchdog.sleeping_ticks + 1 } else { 0 };
        if watchdog.sleeping_ticks >= LONGEST_SLEEP_TICKS {
            let number = thread.proc_text("syscall").split(' ').next().and_then(|number| number.parse().ok());
            let call = table::name(number.unwrap_or(-1));
            return Err(Error::Unsupported(format!(
                "a thread of `{program}` that waits for the real machine in {call}"
            )));
        }
        Ok(())
    }
}

struct Usage {
    is_sleeping: bool,
    cpu_centis: u64,
}

impl Usage {
    fn of(thread: Tid) -> Option<Usage> {
        let text = thread.proc_text("stat");
        let mut fields = text.rsplit_once(") ")?.1.split(' ');

        let is_sleeping = fields.next()? == "S";
        let user: u64 = fields.nth(10)?.parse().ok()?;
        let system: u64 = fields.next()?.parse().ok()?;
        Some(Usage { is_sleeping, cpu_centis: user + system })
    }
}
