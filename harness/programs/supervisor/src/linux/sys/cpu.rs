//! Pins threads to a CPU, and traps the instructions that reveal the real machine.

use std::arch::x86_64::{__cpuid_count, _rdtsc};

use libc::*;
use rustix::io::Result;

use super::process::set_handler;
use super::syscall;

pub(crate) const ARCH_SET_CPUID: u64 = 0x1012;

type CpuSet = [u64; 64];

/// The CPUs on which the main thread may run.
pub(crate) fn allowed() -> Vec<usize> {
    let mut set: CpuSet = [0; _];
    let arguments = [std::process::id() as usize, size_of::<CpuSet>(), set.as_mut_ptr() as usize];

    // SAFETY: the set has this size.
    _ = unsafe { syscall(SYS_sched_getaffinity, arguments) };
    (0..64 * set.len()).filter(|cpu| set[cpu / 64] >> (cpu % 64) & 1 == 1).collect()
}

pub(crate) fn current() -> usize {
    // SAFETY: the call has no arguments.
    unsafe { sched_getcpu() as usize }
}

/// Restricts this thread and its future children. That only gains speed, so a failure is ignored.
pub(crate) fn pin(cpus: &[usize]) {
    let mut set: CpuSet = [0; _];
    for cpu in cpus {
        set[cpu / 64] |= 1 << (cpu % 64);
    }

    // SAFETY: the set has this size.
    _ = unsafe { syscall(SYS_sched_setaffinity, [0, size_of::<CpuSet>(), set.as_ptr() as usize]) };
}

/// An instruction that raises SIGSEGV while it is trapped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Instruction {
    Rdtsc,
    Rdtscp,
    Cpuid,
}

impl Instruction {
    pub(crate) fn decode(code: [u8; 3]) -> Option<Instruction> {
        match code {
            [0x0f, 0x31, _] => Some(Instruction::Rdtsc),
            [0x0f, 0x01, 0xf9] => Some(Instruction::Rdtscp),
            [0x0f, 0xa2, _] => Some(Instruction::Cpuid),
            _ => None,
        }
    }

    pub(crate) fn length(self) -> u64 {
        if self == Instruction::Rdtscp { 3 } else { 2 }
    }
}

/// Traps the instructions in this process and its children. Returns whether the CPU can trap `cpuid`.
///
/// The supervisor traps its own instructions too. Otherwise each switch to a program would rewrite control registers,
/// which is slow in a virtual machine.
pub(crate) fn trap_instructions() -> Result<bool> {
    // SAFETY: the handler only makes system calls.
    unsafe { set_handler(SIGSEGV, execute_own_instruction) };

    set_counter_mode(PR_TSC_SIGSEGV)?;
    Ok(allow_cpuid(false).is_ok())
}

fn set_counter_mode(mode: i32) -> Result<usize> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_prctl, [PR_SET_TSC as usize, mode as usize]) }
}

fn allow_cpuid(is_allowed: bool) -> Result<usize> {
    // SAFETY: the call takes no pointers.
    unsafe { syscall(SYS_arch_prctl, [ARCH_SET_CPUID as usize, is_allowed.into()]) }
}

/// The registers from `eax` to `edx`, in a process that traps `cpuid`.
pub(crate) fn real_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    _ = allow_cpuid(true);
    let result = __cpuid_count(leaf, subleaf);
    _ = allow_cpuid(false);

    [result.eax, result.ebx, result.ecx, result.edx]
}

fn real_counter() -> u64 {
    _ = set_counter_mode(PR_TSC_ENABLE);
    // SAFETY: every x86-64 CPU has the instruction.
    let counter = unsafe { _rdtsc() };
    _ = set_counter_mode(PR_TSC_SIGSEGV);

    counter
}

/// Serves the supervisor's own libraries, such as an allocator that reads the clock.
extern "C" fn execute_own_instruction(_: c_int, _: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes the context of the interrupted code.
    let registers = unsafe { &mut (*context.cast::<ucontext_t>()).uc_mcontext.gregs };
    // SAFETY: the address is that of code. If it is not, the second fault ends the process, as the first would have.
    let code = unsafe { (registers[REG_RIP as usize] as *const [u8; 3]).read() };
    let Some(instruction) = Instruction::decode(code) else { std::process::abort() };

    if instruction == Instruction::Cpuid {
        let values = real_cpuid(registers[REG_RAX as usize] as u32, registers[REG_RCX as usize] as u32);
        for (register, value) in [REG_RAX, REG_RBX, REG_RCX, REG_RDX].into_iter().zip(values) {
            registers[register as usize] = value.into();
        }
    } else {
        let counter = real_counter();
        registers[REG_RAX as usize] = (counter as u32).into();
        registers[REG_RDX as usize] = (counter >> 32) as i64;
    }
    registers[REG_RIP as usize] += instruction.length() as i64;
}
