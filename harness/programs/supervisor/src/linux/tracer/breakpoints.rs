//! Puts breakpoints on the atomic instructions of a process, so that the process can't tell.
//!
//! The kernel forces the SIGTRAP of a breakpoint on its thread: if the signal is blocked or ignored, it is unblocked and
//! loses its handler. So the tracer follows each change of the mask and of the handler, and restores both after a trap.
//! The child of a `fork` inherits the breakpoints with their table.
#![allow(non_upper_case_globals, reason = "patterns name system calls as the crate libc does")]

use std::collections::BTreeMap;
use std::rc::Rc;

use libc::*;
use rustix::io::Errno;

use super::Tracer;
use super::stops::Stop;
use crate::linux::calls::Failure;
use crate::linux::sys::tracee::{Registers, Tid};

pub(crate) const BREAKPOINT: u8 = 0xcc;

/// An atomic instruction in a process.
pub(crate) struct Site {
    /// The file with the name of the instruction, or else its offset: `app:main.add#2`, or `libc.so.6+0x8c1a2`.
    pub name: String,
    pub code: Box<[u8]>,
}

/// The part of a process that its children inherit.
#[derive(Clone, Default)]
pub(crate) struct Breakpoints {
    /// By address.
    pub sites: Rc<BTreeMap<u64, Site>>,
    /// The `sigaction` of SIGTRAP: its handler, flags, restorer and mask.
    action: [i64; 4],
}

impl Breakpoints {
    /// A new program keeps only the fact that it ignores the signal.
    pub(crate) fn after_exec(&self) -> Breakpoints {
        let handler = if self.action[0] == SIG_IGN as i64 { SIG_IGN } else { SIG_DFL };
        Breakpoints { action: [handler as i64, 0, 0, 0], ..Breakpoints::default() }
    }

    /// Sets or removes a breakpoint. Returns false if the instruction is no longer there, as after `dlclose`.
    pub(crate) fn set(&self, thread: Tid, address: u64, is_set: bool) -> bool {
        let Some(Site { code, .. }) = self.sites.get(&address) else { return false };
        let mut found = vec![0; code.len()];
        let is_there = thread.read_into(address, &mut found).is_ok()
            && found[1..] == code[1..]
            && [code[0], BREAKPOINT].contains(&found[0]);

        is_there && write_code(thread, address, if is_set { BREAKPOINT } else { code[0] }).is_ok()
    }
}

fn write_code(thread: Tid, address: u64, byte: u8) -> Result<(), Errno> {
    let [word] = thread.read_words(address & !7)?;
    let mut bytes = word.to_ne_bytes();
    bytes[address as usize & 7] = byte;
    thread.patch(address & !7, u64::from_ne_bytes(bytes))
}

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Tracer {
    fn breakpoints(&mut self, thread: Tid) -> &mut Breakpoints {
        let process = self.thread(thread).process;
        &mut self.process(process).breakpoints
    }

    /// Learns the mask with which a thread will run its own code. Returns a stop that came in between.
    pub(super) fn prepare_for_traps(&mut self, thread: Tid) -> Result<Option<Stop>, Failure> {
        if self.breakpoints(thread).sites.is_empty() {
            return Ok(None);
        }

        // A handler has a mask of its own. A single step ends at its first instruction, and forces no signal.
        let signal = self.thread(thread).signal;
        if signal != 0 && thread.has_handler(signal) {
            let stop = self.single_step(thread, signal)?;
            self.thread(thread).signal = 0;
            self.thread(thread).mask = None;
            if stop.signal != SIGTRAP {
                return Ok(Some(stop));
            }
        }

        if self.thread(thread).mask.is_none() {
            self.thread(thread).mask = Some(thread.signal_mask()?);
        }
        Ok(None)
    }

    /// Completes a call that stops only for the sake of breakpoints. Returns false for any other call.
    pub(super) fn follow_signal_call(&mut self, thread: Tid) -> Result<bool, Failure> {
        let Registers { orig_rax, rsi, .. } = thread.registers()?;
        let action = match orig_rax as i64 {
            SYS_rt_sigaction => thread.read_words(rsi).ok(),
            SYS_rt_sigprocmask | SYS_rt_sigreturn => None,
            _ => return Ok(false),
        };

        thread.step_call()?;
        self.await_stop(thread)?;
        self.thread(thread).mask = None;
        if let Some(action) = action
            && thread.registers()?.rax == 0
        {
            self.breakpoints(thread).action = action.map(|word| word as i64);
        }
        Ok(true)
    }

    /// If the thread has met one of our breakpoints, removes it, moves the thread back, and returns the address.
    pub(super) fn take_breakpoint(&mut self, thread: Tid) -> Result<Option<u64>, Failure> {
        let registers = thread.registers()?;
        let address = registers.rip.wrapping_sub(1);
        if !self.breakpoints(thread).set(thread, address, false) {
            return Ok(None);
        }

        thread.set_registers(&Registers { rip: address, ..registers })?;
        Ok(Some(address))
    }

    /// Executes the instruction of a removed breakpoint, and sets that again. [`Tracer::undo_trap`] must follow.
    pub(super) fn step_over(&mut self, thread: Tid, address: u64) -> Result<(), Failure> {
        thread.set_signal_mask(!(bit(SIGTRAP) | bit(SIGSEGV) | bit(SIGBUS)))?;

        // An instruction that has failed will fail again, and then raise its signal.
        if self.single_step(thread, 0)?.signal == SIGTRAP {
            self.breakpoints(thread).set(thread, address, true);
        }
        Ok(())
    }

    fn single_step(&mut self, thread: Tid, signal: i32) -> Result<Stop, Failure> {
        thread.step_instruction(signal)?;
        loop {
            match self.await_stop(thread)? {
                // The watchdog has asked for this stop earlier.
                Stop { event: PTRACE_EVENT_STOP, .. } => thread.step_instruction(0)?,
                stop => return Ok(stop),
            }
        }
    }

    /// Restores the mask and the handler that the thread had before its trap.
    pub(super) fn undo_trap(&mut self, thread: Tid) -> Result<(), Failure> {
        let mask = self.thread(thread).mask.expect("the mask is read before a thread with breakpoints runs");
        let action = self.breakpoints(thread).action;

        let handler = action[0] as usize;
        if handler == SIG_IGN || handler != SIG_DFL && mask & bit(SIGTRAP) != 0 {
            let registers = thread.registers()?;
            // These words are the red zone of a function, or a part of the guard of a goroutine's stack.
            let scratch = registers.rsp - size_of_val(&action) as u64;
            let saved: [u64; 4] = thread.read_words(scratch)?;

            thread.set_signal_mask(u64::MAX)?;
            thread.write_words(scratch, action)?;
            self.inject(thread, &registers, SYS_rt_sigaction, [SIGTRAP as u64, scratch, 0, size_of_val(&mask) as u64])?;
            thread.write_words(scratch, saved.map(|word| word as i64))?;
        }
        Ok(thread.set_signal_mask(mask)?)
    }

    /// Removes all breakpoints of a process that uses SIGTRAP itself, because two such signals merge into one.
    pub(crate) fn give_up_breakpoints(&mut self, process: Tid) {
        let breakpoints = self.process(process).breakpoints.clone();
        let thread = self.threads_of(process).pop().unwrap_or(process);
        for address in breakpoints.sites.keys() {
            breakpoints.set(thread, *address, false);
        }

        self.process(process).breakpoints.sites = Rc::default();
        self.exclude_from_switches(process);
    }
}
