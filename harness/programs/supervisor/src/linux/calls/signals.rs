//! Sends signals, and waits for them. The kernel queues a signal, and delivers it when a receiver is next scheduled.

use libc::*;
use rustix::io::Errno;

use super::{Call, Failure, Handled, Outcome, Restart};
use crate::Error;
use crate::linux::sys::tracee::{self, Tid};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::NANOSECOND;
use crate::linux::tracer::thread::{Reason, Wait};

impl Tracer {
    /// Sends a signal from the supervisor.
    pub(crate) fn signal_process(&mut self, process: Tid, signal: i32) -> Result<(), Error> {
        let Some(state) = self.processes.get_mut(&process) else { return Ok(()) };

        match signal {
            SIGKILL => self.kill_process(process)?,
            SIGSTOP => state.is_stopped = true,
            _ => {
                _ = tracee::send_signal(process, signal);
                self.notify_process(process, signal);
            }
        }
        Ok(())
    }

    /// Schedules the threads of a process that got a signal. As on Linux, the main thread has the first chance at it.
    pub(crate) fn notify_process(&mut self, process: Tid, signal: i32) {
        let Some(state) = self.processes.get_mut(&process) else { return };
        let host = state.host;
        if signal == SIGCONT {
            state.is_stopped = false;
        }

        let threads = self.threads_of(process);
        for &thread in &threads {
            self.notify_thread(thread, signal);
        }

        let ready = &mut self.hosts[host].ready;
        if let Some(main) = ready.iter().position(|thread| *thread == process)
            && let Some(first) = ready.iter().position(|thread| threads.contains(thread))
        {
            ready.swap(main, first);
        }
    }

    pub(crate) fn notify_thread(&mut self, thread: Tid, signal: i32) {
        let Some(state) = self.threads.get_mut(&thread) else { return };
        state.is_signalled = true;

        let Some(wait) = self.hosts[state.host].waiting.get(&thread) else { return };
        let ends_wait = match wait.reason {
            Reason::Call | Reason::Futex(_) | Reason::Completion | Reason::Stopped => true,
            Reason::Fifo(_) => !matches!(signal, SIGCHLD | SIGURG | SIGWINCH | SIGCONT),
            Reason::Preempted | Reason::Sync | Reason::Vfork | Reason::Exited => false,
        };
        if ends_wait {
            self.wake(thread);
        }
    }
}

pub(crate) fn send(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let (thread, signal) = match call.number {
        SYS_tkill => (Some(Tid(call.int(0))), call.int(1)),
        SYS_tgkill | SYS_rt_tgsigqueueinfo => (Some(Tid(call.int(1))), call.int(2)),
        _ => (None, call.int(1)),
    };

    let is_broadcast = call.number == SYS_kill && call.int(0) == -1;
    let receivers = receivers(tracer, call);
    if receivers.iter().any(|process| tracer.processes[process].host != call.host) {
        return Err(Errno::SRCH.into());
    }
    if signal == 0 {
        return Ok(Outcome::Pass);
    }
    if signal == SIGTRAP {
        receivers.iter().for_each(|process| tracer.give_up_breakpoints(*process));
    }

    if is_broadcast || matches!(signal, SIGKILL | SIGSTOP) && !receivers.is_empty() {
        for process in receivers {
            tracer.signal_process(process, signal)?;
        }
        return if tracer.threads.contains_key(&call.thread) {
            Ok(Outcome::ReturnAndYield(0))
        } else {
            Err(Failure::Gone)
        };
    }

    tracer.perform(call)?;
    match thread {
        Some(thread) => tracer.notify_thread(thread, signal),
        None => receivers.iter().for_each(|process| tracer.notify_process(*process, signal)),
    }

    let is_for_main_thread = thread.is_none() && call.thread != call.process && receivers.contains(&call.process);
    Ok(if is_for_main_thread { Outcome::ReturnAndYield(0) } else { Outcome::Return(0) })
}

/// The living processes that a call addresses.
fn receivers(tracer: &Tracer, call: &Call) -> Vec<Tid> {
    let target = match (call.number, call.int(0)) {
        (SYS_kill, -1) => return tracer.processes_of(call.host).into_iter().filter(|id| *id != call.process).collect(),
        (SYS_kill, 0) => return members(tracer, tracee::group_of(call.process)),
        (SYS_kill, group @ ..0) => return members(tracer, Some(Tid(group.wrapping_neg()))),
        (SYS_pidfd_send_signal, file) => {
            call.thread.proc_number(&format!("fdinfo/{file}"), "Pid:", 10).unwrap_or(0) as i32
        }
        (_, target) => target,
    };
    tracer.threads.get(&Tid(target)).map(|thread| thread.process).into_iter().collect()
}

fn members(tracer: &Tracer, group: Option<Tid>) -> Vec<Tid> {
    tracer.processes.keys().copied().filter(|process| tracee::group_of(*process) == group).collect()
}

pub(crate) fn wait(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.number == SYS_rt_sigtimedwait {
        call.deadline_after(call.thread.read_timeout(call.arguments[2], NANOSECOND)?);
        call.replace_argument(2, 0);
    }

    match tracer.attempt(call)? {
        Some(signal) => Ok(Outcome::Return(signal)),
        None if call.clock.has_passed(call.progress.deadline) => Err(Errno::AGAIN.into()),
        // The new mask may have uncovered a pending signal.
        None if call.number == SYS_rt_sigsuspend && call.is_first_attempt() => Ok(Outcome::Retry(Restart::Never)),
        None => Ok(Outcome::Block(Wait::until(call.progress.deadline), Restart::Never)),
    }
}

pub(crate) fn create_file(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.process(call.process).has_signalfd = true;
    Ok(Outcome::Pass)
}
