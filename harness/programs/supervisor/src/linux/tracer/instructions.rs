//! Emulates the trapped instructions: `rdtsc` follows the simulated clock, and `cpuid` hides the sources of chance.

use std::collections::BTreeMap;

use rustix::io::Result;

use super::clock::Clock;
use crate::linux::sys::cpu::{self, Instruction};
use crate::linux::sys::tracee::Tid;

pub(crate) struct Cpu {
    pub traps_cpuid: bool,
    /// The answers by leaf and subleaf, because the instruction is slow in a virtual machine.
    answers: BTreeMap<(u32, u32), [u32; 4]>,
}

impl Cpu {
    pub(crate) fn new() -> Result<Cpu> {
        Ok(Cpu { traps_cpuid: cpu::trap_instructions()?, answers: BTreeMap::new() })
    }

    /// Returns false if the thread's SIGSEGV has another cause.
    pub(crate) fn emulate(&mut self, thread: Tid, clock: Clock) -> Result<bool> {
        let mut registers = thread.registers()?;
        let mut code = [0; 3];
        _ = thread.read_into(registers.rip, &mut code);
        let Some(instruction) = Instruction::decode(code) else { return Ok(false) };

        if instruction == Instruction::Cpuid {
            let leaf = registers.rax as u32;
            let subleaf = registers.rcx as u32;
            let answer = self.answers.entry((leaf, subleaf)).or_insert_with(|| masked_cpuid(leaf, subleaf));
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] = answer.map(u64::from);
        } else {
            registers.rax = u64::from(clock.now() as u32);
            registers.rdx = clock.now() as u64 >> 32;
        }
        if instruction == Instruction::Rdtscp {
            registers.rcx = 0;
        }

        registers.rip += instruction.length();
        thread.set_registers(&registers)?;
        Ok(true)
    }
}

fn masked_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    const CORE_ID: u32 = 0xff << 24;
    const RDRAND: u32 = 1 << 30;
    const RDSEED: u32 = 1 << 18;
    const TRANSACTIONS: u32 = 1 << 4 | 1 << 11;
    const RDPID: u32 = 1 << 22;

    let [eax, ebx, ecx, edx] = cpu::real_cpuid(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => [eax, ebx & !CORE_ID, ecx & !RDRAND, edx],
        (7, 0) => [eax, ebx & !(RDSEED | TRANSACTIONS), ecx & !RDPID, edx],
        // The leaves for the topology also name the current core.
        (0xb | 0x1f | 0x8000_0026, _) => [eax, ebx, ecx, 0],
        (0x8000_001e, _) => [0, ebx & !0xff, ecx & !0xff, edx],
        _ => [eax, ebx, ecx, edx],
    }
}
