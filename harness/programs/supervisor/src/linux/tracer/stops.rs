//! Waits for the running thread, and calls the watchdog at each tick.

use rustix::io::Errno;

use super::Tracer;
use super::thread::Ending;
use super::watchdog::Watch;
use crate::linux::Context;
use crate::linux::calls::Failure;
use crate::linux::sys::tracee::{self, Tid};

pub(crate) struct Stop {
    pub signal: i32,
    /// A `PTRACE_EVENT_…`, or 0.
    pub event: i32,
}

impl Tracer {
    /// Fails with [`Failure::Gone`] once the thread, and all that die with it, have been reaped.
    pub(crate) fn await_stop(&mut self, thread: Tid) -> Result<Stop, Failure> {
        self.await_stop_with(thread, &mut Watch::default())
    }

    pub(super) fn await_stop_with(&mut self, thread: Tid, watch: &mut Watch) -> Result<Stop, Failure> {
        let state = self.thread(thread);
        let process = state.process;
        let ends_alone = state.ending == Some(Ending::Caller);

        // Waiting for one thread is faster, but a main thread's death is reported only after all others are reaped.
        let mut awaits_all = state.signal != 0 || state.ending.is_some();

        loop {
            let (reporter, status) = match tracee::wait(if awaits_all { None } else { Some(thread) }) {
                Err(Errno::INTR) => {
                    self.check_thread(thread, watch)?;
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
}
