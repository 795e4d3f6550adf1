//! Resumes a thread until its next stop, and passes each system call to its handler.

use std::time::Duration;

use libc::*;

use super::Tracer;
use super::clock::{MICROSECOND, Nanos};
use super::scheduler::Step;
use super::spins::Halt;
use super::stops::Stop;
use super::thread::{Reason, Wait};
use super::watchdog::Fruitless;
use crate::files::Delay;
use crate::journal::Entry;
use crate::linux::Context;
use crate::linux::calls::{Call, Failure, Outcome, Restart, file_uses, files};
use crate::linux::protocol::Report;
use crate::linux::sys::tracee::{Registers, Tid};
use crate::linux::table::{self, Class};
use crate::{Error, FileNote};

/// Further calls of [`Class::Free`] in one turn of a host count like others, so that time passes in an endless loop of them.
const MAX_FREE_CALLS: u64 = 100_000;
/// Further writes of a host to its logs in one turn count as calls, so that time passes in a loop of prints.
const MAX_FREE_WRITES: u64 = 1_000;
/// A longer write counts as several.
const USUAL_LINE: u64 = 1_024;

impl Tracer {
    /// A slice ends only before a new call or after a trapped instruction. So no other thread runs between a handler
    /// and the call that it passes to the kernel.
    pub(super) fn resume(&mut self, thread: Tid, slice_end: Nanos) -> Result<Step, Failure> {
        loop {
            self.thread(thread).is_signalled = false;
            let stop = match self.run_until_halt(thread)? {
                Halt::Stopped(stop) => stop,
                Halt::Parked(wait) => return Ok(Step::Waits(wait)),
            };

            let state = self.thread(thread);
            state.ending = None;

            let host = state.host;
            let is_slice_over = self.hosts[host].clock.now() >= slice_end;
            if stop.event != PTRACE_EVENT_SECCOMP {
                return self.follow_event(thread, &stop, is_slice_over);
            }

            let mut call = self.read_call(thread)?;
            if call.is_transfer() {
                call.descriptor = self.descriptor(&call, call.int(0)).ok().into();
            }

            if self.take_free_call(&mut call)? {
                continue;
            }

            if self.hosts[host].free_writes >= MAX_FREE_WRITES
                || self.is_at_stop()
                || !self.take_log_write(&mut call)?
            {
                return self.begin_call(call, is_slice_over);
            }
        }
    }

    /// Completes a call of [`Class::Free`] at once. Returns false for any other call.
    fn take_free_call(&mut self, call: &mut Call) -> Result<bool, Failure> {
        let Class::Free(handler) = table::class(call.number) else { return Ok(false) };
        if self.hosts[call.host].free_calls >= MAX_FREE_CALLS {
            return Ok(false);
        }

        self.steps -= 1;
        self.hosts[call.host].free_calls += 1;
        match handler(self, call) {
            Ok(_) | Err(Failure::Errno(_)) => call.keep_kernel_result()?,
            Err(failure) => return Err(failure),
        }
        Ok(true)
    }

    /// Completes a write to a standard stream at once. Returns false for any other call.
    fn take_log_write(&mut self, call: &mut Call) -> Result<bool, Failure> {
        // A write that has waited for the pipe may have put a part there already.
        if !call.is_first_attempt() {
            return Ok(false);
        }
        let Some(length) = self.pass_on_output(call) else { return Ok(false) };

        call.set_result(length)?;
        self.add_to_journal(call, length);
        self.steps -= 1;
        self.log_writes += 1;
        self.hosts[call.host].free_writes += 1 + length as u64 / USUAL_LINE;
        Ok(true)
    }

    fn follow_event(&mut self, thread: Tid, stop: &Stop, is_slice_over: bool) -> Result<Step, Failure> {
        let clock = self.hosts[self.threads[&thread].host].clock;
        match stop.event {
            PTRACE_EVENT_CLONE | PTRACE_EVENT_FORK | PTRACE_EVENT_VFORK => self.adopt_child(thread, stop.event),
            PTRACE_EVENT_EXEC => self.begin_program(thread),
            0 if stop.signal == SIGSEGV && self.cpu.emulate(thread, clock)? => {
                Ok(if is_slice_over { Step::Yields } else { Step::Continues })
            }
            0 => self.receive_signal(thread, stop.signal),
            _ => Ok(Step::Continues),
        }
    }

    fn receive_signal(&mut self, thread: Tid, signal: i32) -> Result<Step, Failure> {
        self.count_fruitless_stop(thread, Fruitless::Signal(signal))?;

        // A handler ends the interrupted call. Without one, the call continues with its deadline.
        let state = self.thread(thread);
        if state.progress.since.is_some() && thread.has_handler(signal) {
            let transferred = std::mem::take(&mut state.progress).transferred;
            if transferred > 0 {
                thread.set_registers(&Registers { rax: transferred as u64, ..thread.registers()? })?;
            }
        }

        state.signal = signal;
        Ok(Step::Continues)
    }

    pub(super) fn read_call(&self, thread: Tid) -> Result<Call, Failure> {
        let state = &self.threads[&thread];
        Ok(Call::new(thread, state, self.hosts[state.host].clock, self.position())?)
    }

    fn begin_call(&mut self, call: Call, is_slice_over: bool) -> Result<Step, Failure> {
        if !call.is_first_attempt() {
            return self.handle(call);
        }

        if self.watches_files
            && (files::may_change(self, &call) || self.watches_locks && files::takes_write_lock(&call))
        {
            let intent = Report::BeforeChange {
                call: call.number,
                file: files::target(&call),
                path: file_uses::file_of(self, &call),
            };
            self.channel.send(&intent).context("announcing a change of a file")?;
            let delay = self.channel.receive().context("receiving the delay of a call")?;
            self.ends_turn = matches!(delay, Some(Delay::Turn));
            if let Some(Delay::Thread(delay)) = delay {
                return Ok(self.preempt(call, delay));
            }
        }

        let is_point = self.preempts && matches!(table::class(call.number), Class::Preemptible(_));
        if is_point && let Some(delay) = self.next_preemption(&call)? {
            return Ok(self.preempt(call, delay));
        }

        if is_slice_over || self.ends_turn || self.is_at_stop() {
            self.hold(call);
            return Ok(Step::Yields);
        }
        self.handle(call)
    }

    fn preempt(&mut self, call: Call, delay: Duration) -> Step {
        let pause = Wait::pause(call.clock, delay.as_nanos() as Nanos);
        self.hold(call);
        Step::Waits(Wait { reason: Reason::Preempted, ..pause })
    }

    /// Leaves a thread at the entry of its call.
    fn hold(&mut self, call: Call) {
        let thread = call.thread;
        call.descriptor.take();
        self.thread(thread).call = Some(call);
    }

    pub(super) fn handle(&mut self, mut call: Call) -> Result<Step, Failure> {
        let (Class::Handled(handler)
        | Class::Free(handler)
        | Class::Preemptible(handler)
        | Class::HandledIf(.., handler)) = table::class(call.number)
        else {
            return Err(self.unsupported_call(&call).into());
        };

        let transferred = call.progress.transferred;
        let outcome = match handler(self, &mut call) {
            Err(Failure::Errno(error)) => Outcome::Return(-i64::from(error.raw_os_error())),
            other => other?,
        };
        self.note_error_of_view(&call);
        if matches!(outcome, Outcome::Retry(_) | Outcome::Block(..)) && call.progress.transferred == transferred {
            self.count_fruitless_stop(call.thread, Fruitless::Attempt { call: call.number })?;
        }

        match outcome {
            Outcome::Pass => self.finish(&call, 0),
            Outcome::Return(result) => {
                call.set_result(result)?;
                self.finish(&call, result);
            }
            Outcome::ReturnAndYield(result) => {
                call.set_result(result)?;
                self.finish(&call, result);
                return Ok(Step::Yields);
            }
            Outcome::ReturnLater(result, wait) => {
                call.set_result(result)?;
                self.finish(&call, result);
                return Ok(Step::Waits(wait));
            }
            Outcome::Retry(restart) => self.restart(&mut call, restart)?,
            Outcome::Block(wait, restart) => return self.block(call, wait, restart),
        }
        Ok(Step::Continues)
    }

    fn block(&mut self, mut call: Call, wait: Wait, restart: Restart) -> Result<Step, Failure> {
        let thread = call.thread;
        if self.thread(thread).is_signalled && wait.reason != Reason::Exited {
            self.restart(&mut call, restart)?;
            return Ok(Step::Continues);
        }

        if call.was_performed() {
            self.restart(&mut call, restart)?;
        } else {
            call.progress.since.get_or_insert(call.clock.now());
            self.thread(thread).call = Some(call);
        }
        Ok(Step::Waits(wait))
    }

    /// Leaves a call as interrupted. When the thread resumes, the kernel runs a signal handler or repeats the call, so
    /// `EINTR`, `SA_RESTART` and temporary signal masks need no emulation.
    fn restart(&mut self, call: &mut Call, restart: Restart) -> Result<(), Failure> {
        if !call.was_performed() {
            call.replace(SYS_pause, &[]);
            self.attempt(call)?;
        }
        call.set_result(restart as i64)?;

        call.progress.since.get_or_insert(call.clock.now());
        self.thread(call.thread).progress = call.progress;
        Ok(())
    }

    fn finish(&mut self, call: &Call, result: i64) {
        self.thread(call.thread).finish_call(call.number);
        self.hosts[call.host].busy_period.add_call(call.number, result);
        self.add_to_journal(call, result);

        if self.notes_files
            && self.preempts
            && let Some((file, what)) = file_uses::describe(self, call, result)
        {
            self.file_notes.push(FileNote { position: call.position, file, what });
        }
    }

    fn add_to_journal(&mut self, call: &Call, result: i64) {
        let elapsed = call.clock.now() - self.hosts[call.host].first_uptime.unwrap_or(0);
        self.journal.entries.push(Entry {
            micros: (elapsed / MICROSECOND) as u64,
            host: call.host as u16,
            program_name: self.processes[&call.process].name,
            thread: call.thread.0 as u16,
            call: call.number as u16,
            result: result as u32,
            written_hash: call.progress.written_hash as u32,
        });
    }

    fn unsupported_call(&self, call: &Call) -> Error {
        let name = match table::row(call.number) {
            Some(_) => table::name(call.number).to_owned(),
            None => format!("number {}", call.number),
        };
        Error::Unsupported(format!("the system call {name}, which `{}` made", self.program_name(call.thread)))
    }

    /// Ends the run because of a feature, which is a noun phrase.
    pub(crate) fn unsupported(&self, thread: Tid, feature: &str) -> Failure {
        Error::Unsupported(format!("{feature}, which `{}` used", self.program_name(thread))).into()
    }
}
