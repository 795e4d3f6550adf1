//! Controls a thread with `ptrace`, and accesses its memory.

use libc::*;
use rustix::io::{Errno, Result};

use super::syscall;

pub(crate) const SYSCALL_INSTRUCTION: u16 = 0x050f;

pub(crate) type Registers = user_regs_struct;

/// A traced thread. A process has the id of its main thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tid(pub i32);

impl Tid {
    pub(crate) fn seize(self) -> Result<()> {
        let births = PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACEEXEC;
        let options = births | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL;
        self.command(PTRACE_SEIZE, 0, options as usize)
    }

    pub(crate) fn resume(self, signal: i32) -> Result<()> {
        self.command(PTRACE_CONT, 0, signal as usize)
    }

    /// Resumes the thread until it enters or leaves a system call.
    pub(crate) fn step_call(self) -> Result<()> {
        self.command(PTRACE_SYSCALL, 0, 0)
    }

    pub(crate) fn step_instruction(self, signal: i32) -> Result<()> {
        self.command(PTRACE_SINGLESTEP, 0, signal as usize)
    }

    pub(crate) fn interrupt(self) -> Result<()> {
        self.command(PTRACE_INTERRUPT, 0, 0)
    }

    /// Ends the tracing. The thread stops before its next instruction, and makes no pending call.
    pub(crate) fn release_stopped(self, process: Tid) -> Result<()> {
        self.set_registers(&Registers { orig_rax: u64::MAX, ..self.registers()? })?;
        // One signal for the whole process would let the other threads run until it is handled.
        // SAFETY: the call takes no pointers.
        unsafe { syscall(SYS_tgkill, [process.0 as usize, self.0 as usize, SIGSTOP as usize]) }?;
        self.command(PTRACE_DETACH, 0, 0)
    }

    /// Writes a word, even to memory that is not writable.
    pub(crate) fn patch(self, address: u64, word: u64) -> Result<()> {
        self.command(PTRACE_POKETEXT, address as usize, word as usize)
    }

    fn command(self, request: c_uint, address: usize, value: usize) -> Result<()> {
        // SAFETY: the requests above access no memory of this process.
        unsafe { syscall(SYS_ptrace, [request as usize, self.0 as usize, address, value]) }.map(drop)
    }

    pub(crate) fn registers(self) -> Result<Registers> {
        // SAFETY: zeros are valid registers, and the request fills in exactly one set.
        unsafe {
            let mut registers: Registers = std::mem::zeroed();
            syscall(SYS_ptrace, [PTRACE_GETREGS as usize, self.0 as usize, 0, &raw mut registers as usize])?;
            Ok(registers)
        }
    }

    /// The general and the floating-point registers.
    pub(crate) fn register_bytes(self) -> Result<Vec<u8>> {
        let mut bytes = vec![0_u8; size_of::<Registers>() + size_of::<user_fpregs_struct>()];
        let (general, floating) = bytes.split_at_mut(size_of::<Registers>());

        for (request, part) in [(PTRACE_GETREGS, general), (PTRACE_GETFPREGS, floating)] {
            // SAFETY: each part has the size that its request fills in.
            unsafe { syscall(SYS_ptrace, [request as usize, self.0 as usize, 0, part.as_mut_ptr() as usize]) }?;
        }
        Ok(bytes)
    }

    pub(crate) fn set_registers(self, registers: &Registers) -> Result<()> {
        let address = std::ptr::from_ref(registers) as usize;
        // SAFETY: the request reads one set of registers.
        unsafe { syscall(SYS_ptrace, [PTRACE_SETREGS as usize, self.0 as usize, 0, address]) }.map(drop)
    }

    /// The blocked signals, with signal 1 as the lowest bit.
    pub(crate) fn signal_mask(self) -> Result<u64> {
        let mut mask = 0_u64;
        let request = [PTRACE_GETSIGMASK as usize, self.0 as usize, size_of::<u64>(), &raw mut mask as usize];
        // SAFETY: the request writes one word.
        unsafe { syscall(SYS_ptrace, request) }.map(|_| mask)
    }

    pub(crate) fn set_signal_mask(self, mask: u64) -> Result<()> {
        let request = [PTRACE_SETSIGMASK as usize, self.0 as usize, size_of::<u64>(), &raw const mask as usize];
        // SAFETY: the request reads one word.
        unsafe { syscall(SYS_ptrace, request) }.map(drop)
    }

    /// The thread that this one has just created.
    pub(crate) fn new_child(self) -> Result<Tid> {
        let mut child = 0_u64;
        // SAFETY: the request writes one word.
        unsafe { syscall(SYS_ptrace, [PTRACE_GETEVENTMSG as usize, self.0 as usize, 0, &raw mut child as usize]) }?;
        Ok(Tid(child as i32))
    }

    pub(crate) fn read_into(self, address: u64, into: &mut [u8]) -> Result<()> {
        // SAFETY: the buffer is writable, and has this length.
        unsafe { self.copy(SYS_process_vm_readv, into.as_mut_ptr() as usize, address, into.len()) }
    }

    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> Result<()> {
        // SAFETY: the buffer has this length, and the target is another process.
        unsafe { self.copy(SYS_process_vm_writev, bytes.as_ptr() as usize, address, bytes.len()) }
    }

    /// # Safety
    /// The call must be allowed to access `length` bytes at `ours`.
    unsafe fn copy(self, call: i64, ours: usize, theirs: u64, length: usize) -> Result<()> {
        let local = [ours, length];
        let remote = [theirs as usize, length];

        // SAFETY: both arrays have the layout of an `iovec`.
        let copied =
            unsafe { syscall(call, [self.0 as usize, local.as_ptr() as usize, 1, remote.as_ptr() as usize, 1]) }?;
        if copied == length { Ok(()) } else { Err(Errno::FAULT) }
    }
}

/// Waits until this thread, or any, stops or ends. Returns it with its status.
pub(crate) fn wait(thread: Option<Tid>) -> Result<(Tid, i32)> {
    wait_with(thread.map_or(-1, |thread| thread.0), __WALL)
}

pub(crate) fn try_wait() -> Option<(Tid, i32)> {
    wait_with(-1, __WALL | WNOHANG).ok().filter(|(thread, _)| thread.0 != 0)
}

fn wait_with(target: i32, flags: i32) -> Result<(Tid, i32)> {
    let mut status = 0_i32;
    // SAFETY: the call writes one number.
    let thread = unsafe { syscall(SYS_wait4, [target as usize, &raw mut status as usize, flags as usize]) }?;
    Ok((Tid(thread as i32), status))
}

pub(crate) fn send_signal(process: Tid, signal: i32) -> Result<()> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_kill, [process.0 as usize, signal as usize]) }.map(drop)
}

/// Sends the signal of a POSIX timer to a process, or to one of its threads.
pub(crate) fn send_timer_signal(process: Tid, thread: Option<Tid>, signal: i32, timer: u64, value: u64) -> Result<()> {
    let mut info = [0_u64; 16];
    info[..4].copy_from_slice(&[signal as u64, u64::from(SI_TIMER as u32), timer, value]);
    let info = info.as_ptr() as usize;

    // SAFETY: both calls read one `siginfo_t`, which has the size of the array.
    let sent = unsafe {
        match thread {
            Some(thread) => {
                syscall(SYS_rt_tgsigqueueinfo, [process.0 as usize, thread.0 as usize, signal as usize, info])
            }
            None => syscall(SYS_rt_sigqueueinfo, [process.0 as usize, signal as usize, info]),
        }
    };
    sent.map(drop)
}

/// The real CPU time of a process, in nanoseconds.
pub(crate) fn cpu_time(process: Tid) -> Option<i64> {
    // As `clock_getcpuclockid` encodes it: the inverted id, above the kind of the scheduler's clock.
    let clock = (!process.0 << 3) | 2;
    let mut time = [0_i64; 2];
    // SAFETY: the array has the layout of a `timespec`.
    unsafe { syscall(SYS_clock_gettime, [clock as usize, time.as_mut_ptr() as usize]) }.ok()?;

    let [seconds, nanoseconds] = time;
    Some(seconds * 1_000_000_000 + nanoseconds)
}

pub(crate) fn group_of(process: Tid) -> Option<Tid> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_getpgid, [process.0 as usize]) }.ok().map(|group| Tid(group as i32))
}
