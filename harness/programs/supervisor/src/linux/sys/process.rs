//! Configures the supervisor's process, and forks the programs from it.

use std::convert::Infallible;
use std::ffi::CString;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use libc::*;
use rustix::io::{Errno, Result};

use super::syscall;
use super::tracee::Tid;

pub(crate) fn unshare(namespaces: i32) -> Result<()> {
    // SAFETY: the call takes no pointers, and the descriptors stay as they are.
    unsafe { syscall(SYS_unshare, [(namespaces & !CLONE_FILES) as usize]) }.map(drop)
}

/// Entering a mount namespace also moves the process to the root of that.
pub(crate) fn enter_namespace(namespace: &OwnedFd) -> Result<()> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_setns, [namespace.as_raw_fd() as usize]) }.map(drop)
}

/// Lets a command start in these namespaces, with the right to trace their processes.
pub(crate) fn run_as_debugger_in(command: &mut Command, namespaces: Arc<[OwnedFd]>) {
    let enter = move || {
        namespaces.iter().try_for_each(enter_namespace)?;
        // Only Yama demands it.
        _ = inherit_right_to_trace();
        Ok(())
    };
    // SAFETY: the closure only makes system calls.
    unsafe { command.pre_exec(enter) };
}

fn inherit_right_to_trace() -> Result<usize> {
    const VERSION: u32 = 0x2008_0522;
    const CAP_SYS_PTRACE: usize = 19;
    const INHERITABLE: usize = 2;

    let mut header = [VERSION, 0];
    let mut sets = [[0_u32; 3]; 2];
    // SAFETY: the arrays have the layouts of `capget(2)`. The last call takes no pointers.
    unsafe {
        syscall(SYS_capget, [&raw mut header as usize, &raw mut sets as usize])?;
        sets[0][INHERITABLE] |= 1 << CAP_SYS_PTRACE;
        syscall(SYS_capset, [&raw mut header as usize, &raw const sets as usize])?;
        syscall(SYS_prctl, [PR_CAP_AMBIENT as usize, PR_CAP_AMBIENT_RAISE as usize, CAP_SYS_PTRACE])
    }
}

/// Applies to all programs that this process starts.
pub(crate) fn disable_address_randomization() -> Result<()> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_personality, [ADDR_NO_RANDOMIZE as usize]) }.map(drop)
}

/// Fails if a seccomp filter can't pass calls to a tracer.
pub(crate) fn check_seccomp() -> Result<()> {
    let action = SECCOMP_RET_TRACE;
    // SAFETY: the call reads one action.
    unsafe { syscall(SYS_seccomp, [SECCOMP_GET_ACTION_AVAIL as usize, 0, &raw const action as usize]) }.map(drop)
}

/// Fails if this call, which copies memory between processes, is not allowed.
pub(crate) fn check_copying(call: c_long) -> Result<()> {
    // SAFETY: with empty vectors, the call touches no memory.
    unsafe { syscall(call, [0; 6]) }.map(drop)
}

/// Makes the blocking calls of this process fail with `EINTR` at regular intervals.
pub(crate) fn start_ticks(interval_micros: u64) -> Result<()> {
    extern "C" fn ignore(_: c_int, _: *mut siginfo_t, _: *mut c_void) {}

    let setting = [0, interval_micros, 0, interval_micros];
    // SAFETY: the handler does nothing, and the array has the layout of an `itimerval`.
    unsafe {
        set_handler(SIGALRM, ignore);
        syscall(SYS_setitimer, [ITIMER_REAL as usize, setting.as_ptr() as usize]).map(drop)
    }
}

/// # Safety
/// The handler must be async-signal-safe.
pub(super) unsafe fn set_handler(signal: i32, handler: extern "C" fn(c_int, *mut siginfo_t, *mut c_void)) {
    // SAFETY: zeros are a valid action and an empty set. The handler has the signature for `SA_SIGINFO`.
    unsafe {
        let action = sigaction { sa_sigaction: handler as usize, sa_flags: SA_SIGINFO, ..std::mem::zeroed() };
        sigaction(signal, &action, std::ptr::null_mut());
        sigprocmask(SIG_SETMASK, &action.sa_mask, std::ptr::null_mut());
    }
}

/// All that a child needs to become a program.
pub(crate) struct Launch<'a> {
    pub path: CString,
    pub words: Vec<CString>,
    pub variables: Vec<CString>,
    pub directory: CString,
    /// The child waits for one byte on it.
    pub gate: OwnedFd,
    pub stdio: [OwnedFd; 3],
    pub namespaces: [&'a OwnedFd; 3],
    pub has_read_only_root: bool,
    pub limits: &'a [(u32, u64)],
    pub filter: &'a [sock_filter],
}

impl Launch<'_> {
    /// Forks the child. If a step fails, its exit status is the error number.
    pub(crate) fn fork(self) -> Result<Tid> {
        let words = pointers(&self.words);
        let variables = pointers(&self.variables);

        // SAFETY: the child only makes system calls, and never returns. Both arrays end with a null pointer.
        unsafe {
            let child = syscall(SYS_fork, [])?;
            if child == 0 {
                let Err(error) = self.enter().and_then(|()| self.execute(&words, &variables));
                _ = syscall(SYS_exit_group, [error.raw_os_error() as usize]);
            }
            Ok(Tid(child as i32))
        }
    }

    /// # Safety
    /// It closes all other descriptors, so the process must not use any afterwards.
    unsafe fn enter(&self) -> Result<()> {
        rustix::io::read(&self.gate, &mut [0])?;
        rustix::process::setpgid(None, None)?;
        self.namespaces.into_iter().try_for_each(enter_namespace)?;
        if self.has_read_only_root {
            make_root_read_only()?;
        }

        // SAFETY: the directory is a C string, and each limit has the layout of an `rlimit`.
        unsafe {
            syscall(SYS_chdir, [self.directory.as_ptr() as usize])?;

            for (number, pipe) in self.stdio.iter().enumerate() {
                syscall(SYS_dup2, [pipe.as_raw_fd() as usize, number])?;
            }
            syscall(SYS_close_range, [self.stdio.len(), u32::MAX as usize])?;

            // A lower hard limit of the machine stays.
            for &(resource, value) in self.limits {
                let limit = [value, value];
                _ = syscall(SYS_setrlimit, [resource as usize, limit.as_ptr() as usize]);
            }
        }
        Ok(())
    }

    /// # Safety
    /// Both arrays must hold C strings, and end with a null pointer.
    unsafe fn execute(&self, words: &[usize], variables: &[usize]) -> Result<Infallible> {
        let default_action = [0_u64; 4];
        let filter = sock_fprog { len: self.filter.len() as u16, filter: self.filter.as_ptr().cast_mut() };
        let flags = SECCOMP_FILTER_FLAG_SPEC_ALLOW as usize;

        // SAFETY: the calls only read the action, the filter, the path and the arrays, which outlive them.
        unsafe {
            for signal in 1..=64 {
                _ = syscall(SYS_rt_sigaction, [signal, default_action.as_ptr() as usize, 0, size_of::<u64>()]);
            }

            syscall(SYS_prctl, [PR_SET_NO_NEW_PRIVS as usize, 1])?;
            syscall(SYS_seccomp, [SECCOMP_SET_MODE_FILTER as usize, flags, &raw const filter as usize])?;
            syscall(SYS_execve, [self.path.as_ptr() as usize, words.as_ptr() as usize, variables.as_ptr() as usize])?;
        }
        Err(Errno::NOEXEC)
    }
}

/// The process gets a copy of its mounts, since the supervisor still has to write to the root.
fn make_root_read_only() -> Result<()> {
    unshare(CLONE_NEWNS)?;
    let flags = MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV;
    // SAFETY: the target is a C string, and a remount ignores the other pointers.
    unsafe { syscall(SYS_mount, [0, c"/".as_ptr() as usize, 0, flags as usize, 0]) }.map(drop)
}

fn pointers(texts: &[CString]) -> Vec<usize> {
    texts.iter().map(|text| text.as_ptr() as usize).chain([0]).collect()
}
