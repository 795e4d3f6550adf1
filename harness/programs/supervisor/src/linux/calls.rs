//! The handlers of system calls. A handler never waits: it names what the thread waits for, and runs again afterwards.
#![allow(non_upper_case_globals, reason = "patterns name system calls as the crate libc does")]

pub(crate) mod aio;
pub(crate) mod arguments;
pub(crate) mod blocking;
pub(crate) mod clocks;
pub(crate) mod disks;
pub(crate) mod file_uses;
pub(crate) mod files;
pub(crate) mod futex;
pub(crate) mod machine;
pub(crate) mod network;
pub(crate) mod own_proc;
pub(crate) mod polling;
pub(crate) mod processes;
pub(crate) mod signals;
pub(crate) mod status;
pub(crate) mod timers;
pub(crate) mod transfer;

use std::cell::RefCell;
use std::os::fd::OwnedFd;
use std::path::PathBuf;

use rustix::fs::{FileType, OFlags, Stat};
use rustix::io::Errno;

use super::sys::tracee::{Registers, Tid};
use super::tracer::Tracer;
use super::tracer::clock::{Clock, Deadline, Nanos};
use super::tracer::thread::{Progress, Thread, Wait};
use crate::Error;

pub(crate) type Handled = Result<Outcome, Failure>;
pub(crate) type Handler = fn(&mut Tracer, &mut Call) -> Handled;

pub(crate) enum Outcome {
    /// The kernel performs the call when the thread resumes. The call must not wait.
    Pass,
    Return(i64),
    /// Other ready threads run before the call returns.
    ReturnAndYield(i64),
    ReturnLater(i64, Wait),
    /// The call is tried again at once, after any pending signal.
    Retry(Restart),
    /// The call is tried again after the wait.
    Block(Wait, Restart),
}

/// What becomes of a call after a signal handler. The values are the kernel's `ERESTARTSYS` and `ERESTARTNOHAND`.
#[derive(Clone, Copy)]
pub(crate) enum Restart {
    /// It is repeated if the handler has `SA_RESTART`.
    IfRequested = -512,
    /// It fails with `EINTR`.
    Never = -514,
}

impl Restart {
    pub(crate) fn unless_timed(deadline: Option<Deadline>) -> Restart {
        if deadline.is_some() { Restart::Never } else { Restart::IfRequested }
    }
}

pub(crate) enum Failure {
    /// From a handler, it becomes the result of the call.
    Errno(Errno),
    /// The thread has ended, or a new program has replaced it.
    Gone,
    Fatal(Error),
}

impl From<Errno> for Failure {
    fn from(error: Errno) -> Failure {
        Failure::Errno(error)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Fatal(error)
    }
}

/// A system call at which a thread has stopped.
pub(crate) struct Call {
    pub thread: Tid,
    pub process: Tid,
    pub host: usize,
    pub clock: Clock,
    /// The [position](crate::Supervisor::position) of its entry.
    pub position: u64,
    pub number: i64,
    pub arguments: [u64; 6],
    pub progress: Progress,
    /// The descriptor of a read or a write, if it was needed before its handler ran. A waiting call must not keep it open.
    pub descriptor: RefCell<Option<Descriptor>>,
    registers: Registers,
    /// The number and arguments that the kernel gets instead.
    replacement: Option<(i64, [u64; 6])>,
    kernel_result: Option<i64>,
}

impl Call {
    pub(crate) fn new(thread: Tid, state: &Thread, clock: Clock, position: u64) -> Result<Call, Errno> {
        let registers = thread.registers()?;

        Ok(Call {
            thread,
            process: state.process,
            host: state.host,
            clock,
            position,
            number: registers.orig_rax as i64,
            arguments: [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9],
            progress: state.progress,
            descriptor: RefCell::new(None),
            registers,
            replacement: None,
            kernel_result: None,
        })
    }

    pub(crate) fn int(&self, position: usize) -> i32 {
        self.arguments[position] as i32
    }

    /// An argument that is a path, in a form that the supervisor can open.
    pub(crate) fn path(&self, position: usize) -> Result<PathBuf, Errno> {
        Ok(self.thread.resolve(libc::AT_FDCWD, &self.thread.read_path(self.arguments[position])?))
    }

    /// Like [`Call::path`], for a directory at this position and a path after it.
    pub(crate) fn path_at(&self, position: usize) -> Result<PathBuf, Errno> {
        let path = match self.arguments[position + 1] {
            0 => PathBuf::new(),
            address => self.thread.read_path(address)?,
        };
        Ok(self.thread.resolve(self.int(position), &path))
    }

    /// True for a read or a write that any descriptor allows.
    pub(crate) fn is_transfer(&self) -> bool {
        use libc::*;

        matches!(
            self.number,
            SYS_read | SYS_readv | SYS_pread64 | SYS_preadv | SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev
        )
    }

    pub(crate) fn is_first_attempt(&self) -> bool {
        self.progress.since.is_none()
    }

    /// The end of a timeout that began with the first attempt.
    pub(crate) fn deadline_after(&mut self, timeout: Option<Nanos>) -> Option<Deadline> {
        if self.progress.deadline.is_none() {
            self.progress.deadline = timeout.map(|timeout| self.clock.after(timeout));
        }
        self.progress.deadline
    }

    pub(crate) fn note_written(&mut self, bytes: &[u8]) {
        self.progress.written_hash = xxhash_rust::xxh3::xxh3_64_with_seed(bytes, self.progress.written_hash);
    }

    /// Makes [`Tracer::perform`] perform another call. The program finds its registers unchanged afterwards.
    pub(crate) fn replace(&mut self, number: i64, given: &[u64]) {
        let mut arguments = [0; 6];
        arguments[..given.len()].copy_from_slice(given);
        self.replacement = Some((number, arguments));
    }

    pub(crate) fn replace_argument(&mut self, position: usize, value: u64) {
        let mut arguments = self.arguments;
        arguments[position] = value;
        self.replace(self.number, &arguments);
    }

    pub(crate) fn was_performed(&self) -> bool {
        self.kernel_result.is_some()
    }

    pub(crate) fn kernel_error(&self) -> Option<Errno> {
        self.kernel_result
            .filter(|result| (-4095..0).contains(result))
            .map(|result| Errno::from_raw_os_error(-result as i32))
    }

    /// Ends a performed call with the result of the kernel, and with its own arguments.
    pub(crate) fn keep_kernel_result(&self) -> Result<(), Errno> {
        self.set_result(self.kernel_result.expect("the kernel has performed the call"))
    }

    /// Overrules the result of the kernel, or skips the call if it was not performed.
    pub(crate) fn set_result(&self, result: i64) -> Result<(), Errno> {
        if self.kernel_result == Some(result) && self.replacement.is_none() {
            return Ok(());
        }

        let orig_rax = if self.was_performed() { self.registers.orig_rax } else { u64::MAX };
        self.thread.set_registers(&Registers { rax: result as u64, orig_rax, ..self.registers })
    }
}

/// The supervisor's duplicate of a program's descriptor.
pub(crate) struct Descriptor {
    /// Its number in the program.
    pub number: i32,
    pub file: OwnedFd,
    pub status: Stat,
}

impl Descriptor {
    pub(crate) fn kind(&self) -> FileType {
        FileType::from_raw_mode(self.status.st_mode)
    }

    /// The path under which the supervisor can open the file again.
    pub(crate) fn path(&self) -> PathBuf {
        super::sandbox::views::path_of(&self.file).into()
    }

    pub(crate) fn is_blocking(&self) -> bool {
        rustix::fs::fcntl_getfl(&self.file).is_ok_and(|flags| !flags.contains(OFlags::NONBLOCK))
    }
}

impl Tracer {
    pub(crate) fn descriptor(&self, call: &Call, number: i32) -> Result<Descriptor, Errno> {
        if let Some(known) = call.descriptor.borrow_mut().take_if(|known| known.number == number) {
            return Ok(known);
        }

        let file = self.processes[&call.process].duplicate(number)?;
        Ok(Descriptor { number, status: rustix::fs::fstat(&file)?, file })
    }

    /// Lets the kernel perform a call that does not wait.
    pub(crate) fn perform(&mut self, call: &mut Call) -> Result<i64, Failure> {
        assert!(!call.was_performed(), "a call is performed once for each stop");
        if let Some((number, [rdi, rsi, rdx, r10, r8, r9])) = call.replacement {
            let orig_rax = number as u64;
            call.thread.set_registers(&Registers { orig_rax, rdi, rsi, rdx, r10, r8, r9, ..call.registers })?;
        }

        call.thread.step_call()?;
        self.await_stop(call.thread)?;

        let result = call.thread.registers()?.rax as i64;
        call.kernel_result = Some(result);
        if result < 0 { Err(Errno::from_raw_os_error(-result as i32).into()) } else { Ok(result) }
    }

    /// Lets the kernel try any call. Returns `None` if it would have waited: the pending interrupt of `ptrace` ends
    /// every wait at once, as a signal does.
    pub(crate) fn attempt(&mut self, call: &mut Call) -> Result<Option<i64>, Failure> {
        call.thread.interrupt()?;

        match self.perform(call) {
            Err(Failure::Errno(error)) if matches!(error.raw_os_error(), libc::EINTR | 512..=516) => Ok(None),
            other => other.map(Some),
        }
    }
}
