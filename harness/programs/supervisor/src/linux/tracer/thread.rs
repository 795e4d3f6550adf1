//! The state of traced processes and threads.

use std::os::fd::OwnedFd;
use std::path::PathBuf;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags};

use super::breakpoints::Breakpoints;
use super::clock::{Clock, Deadline, Nanos};
use super::scheduler::TURN;
use super::spins::Spins;
use super::switches::Rotation;
use crate::ProgramId;
use crate::linux::calls::Call;
use crate::linux::calls::futex::Waiter;
use crate::linux::calls::status::Inode;
use crate::linux::sys::tracee::Tid;

pub(crate) struct Process {
    pub host: usize,
    /// An index of the journal's program names.
    pub name: u16,
    pub parent: Option<Tid>,
    /// The command from which it descends.
    pub program: ProgramId,
    /// The thread that waits until this process executes a program or ends.
    pub vfork_caller: Option<Tid>,
    /// The path of the latest `execve`, which may be that of a script.
    pub requested_path: PathBuf,
    pub has_executed: bool,
    /// A signalfd is ready only for its own process, so the supervisor can't poll in its place.
    pub has_signalfd: bool,
    /// Between SIGSTOP and SIGCONT.
    pub is_stopped: bool,
    pub parent_death_signal: i32,
    /// The word that is cleared when the main thread exits.
    pub tid_address: u64,
    pub cpu_time: Nanos,
    pub has_threads: bool,
    /// The uptime at which its program first ran, if threads switch between calls.
    pub first_ran: Option<Nanos>,
    pub breakpoints: Breakpoints,
    pub rotation: Option<Rotation>,
    pidfd: OwnedFd,
}

impl Process {
    pub(crate) fn new(id: Tid, host: usize, program: ProgramId, name: u16) -> Result<Process> {
        let pidfd = rustix::process::pidfd_open(Pid::from_raw(id.0).ok_or(Errno::SRCH)?, PidfdFlags::empty())?;

        Ok(Process {
            host,
            name,
            parent: None,
            program,
            vfork_caller: None,
            requested_path: PathBuf::new(),
            has_executed: false,
            has_signalfd: false,
            is_stopped: false,
            parent_death_signal: 0,
            tid_address: 0,
            cpu_time: 0,
            has_threads: false,
            first_ran: None,
            breakpoints: Breakpoints::default(),
            rotation: None,
            pidfd,
        })
    }

    /// Copies one of its descriptors into the supervisor.
    pub(crate) fn duplicate(&self, descriptor: i32) -> Result<OwnedFd> {
        rustix::process::pidfd_getfd(&self.pidfd, descriptor, PidfdGetfdFlags::empty())
    }
}

pub(crate) struct Thread {
    pub host: usize,
    pub process: Tid,
    /// The call at whose entry the thread stands. Its handler runs again when the thread is scheduled.
    pub call: Option<Call>,
    pub progress: Progress,
    /// The signal to deliver when it resumes, or 0.
    pub signal: i32,
    /// True if a signal may have arrived since it last ran its own code.
    pub is_signalled: bool,
    pub ending: Option<Ending>,
    pub spins: Spins,
    /// The blocked signals, if they are known. Only a process with breakpoints needs them.
    pub mask: Option<u64>,
    last_call: i64,
    repetitions: u32,
}

impl Thread {
    pub(crate) fn new(host: usize, process: Tid) -> Thread {
        Thread {
            host,
            process,
            call: None,
            progress: Progress::default(),
            signal: 0,
            is_signalled: false,
            ending: None,
            spins: Spins::default(),
            mask: None,
            last_call: 0,
            repetitions: 0,
        }
    }

    pub(crate) fn finish_call(&mut self, number: i64) {
        self.progress = Progress::default();
        self.repetitions = self.repetitions_of(number).saturating_add(1);
        self.last_call = number;
    }

    /// How often it has just made this call, without another one in between.
    pub(crate) fn repetitions_of(&self, number: i64) -> u32 {
        if self.last_call == number { self.repetitions } else { 0 }
    }
}

/// The threads that a call may end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Caller,
    AllThreads,
}

/// The state of a call that takes several attempts.
#[derive(Clone, Copy, Default)]
pub(crate) struct Progress {
    /// The uptime of the first attempt, if this is a later one.
    pub since: Option<Nanos>,
    pub deadline: Option<Deadline>,
    pub transferred: usize,
    pub written_hash: u64,
    /// True once another thread has woken its futex.
    pub is_woken: bool,
}

/// The events that make a thread ready. Waking early is harmless for a call, which is then tried again.
#[derive(Default)]
pub(crate) struct Wait {
    pub reason: Reason,
    pub deadline: Option<Deadline>,
    /// The wait also ends once this many turns have begun.
    pub turns_left: Option<u64>,
    /// Duplicates of the thread's descriptors, with the events of `poll`.
    pub files: Vec<(OwnedFd, i16)>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Reason {
    #[default]
    Call,
    Futex(Waiter),
    /// The other end of this FIFO is not open yet.
    Fifo(Inode),
    /// Requests of Linux AIO have not ended yet.
    Completion,
    Preempted,
    Sync,
    Vfork,
    Stopped,
    /// A main thread has exited before the other threads.
    Exited,
}

impl Wait {
    pub(crate) fn until(deadline: Option<Deadline>) -> Wait {
        Wait { deadline, ..Wait::default() }
    }

    /// A delay by the scheduler. Unlike a timeout, it also ends while the host's clock stands still.
    pub(crate) fn pause(clock: Clock, duration: Nanos) -> Wait {
        // The current turn may be almost over. With one more, the deadline comes first on a normal clock.
        let turns = (duration as u64).div_ceil(TURN as u64) + 1;
        Wait { turns_left: Some(turns), ..Wait::until(Some(clock.after(duration))) }
    }

    pub(crate) fn because(reason: Reason) -> Wait {
        Wait { reason, ..Wait::default() }
    }

    pub(crate) fn for_file(file: OwnedFd, events: i16, deadline: Option<Deadline>) -> Wait {
        Wait { files: vec![(file, events)], ..Wait::until(deadline) }
    }
}
