//! The shared memory through which the programs of a host read its clock without stopping.
//!
//! ```text
//!   0 ── a copy of the kernel's vDSO ── CODE ── our functions ── DATA ── Counters
//! ```

use std::ffi::CStr;
use std::sync::atomic::AtomicI64;

use libc::*;
use rustix::io::{Errno, Result};

use super::syscall;

const CODE: usize = 0x7000;
const DATA: usize = 0x8000;
const SIZE: usize = 0x9000;

/// The room for each of the three functions, and for their common part.
const SLOT: usize = 128;
const FUNCTIONS: [&str; 3] = ["clock_gettime", "gettimeofday", "time"];

/// The simulated duration of a system call, and of a reading of the clock.
pub(crate) const STEP_NANOS: i64 = 1_000;

/// Sets of clocks, with one bit for each id.
pub(crate) const DATE_CLOCKS: u32 =
    1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE | 1 << CLOCK_REALTIME_ALARM | 1 << CLOCK_TAI;
pub(crate) const UPTIME_CLOCKS: u32 = 1 << CLOCK_MONOTONIC
    | 1 << CLOCK_MONOTONIC_RAW
    | 1 << CLOCK_MONOTONIC_COARSE
    | 1 << CLOCK_BOOTTIME
    | 1 << CLOCK_BOOTTIME_ALARM;

#[repr(C)]
pub(crate) struct Counters {
    pub uptime_nanos: AtomicI64,
    /// The date minus the uptime.
    pub date_offset_nanos: AtomicI64,
    /// The readings since the last stop. The 64th makes a system call, so that a loop around the clock ends its slice.
    pub readings: AtomicI64,
}

std::arch::global_asm!(
    r"
    .pushsection .rodata.shakedown_vdso
    .globl shakedown_vdso
    .hidden shakedown_vdso
    shakedown_vdso:
    .Lclock_gettime:
        mov eax, {clock_gettime}
        cmp edi, 31
        ja .Lask_supervisor
        mov ecx, {all_clocks}
        bt ecx, edi
        jnc .Lask_supervisor
        mov ecx, edi
        call .Lread_clock
        mov [rsi], rax
        mov [rsi + 8], rdx
        xor eax, eax
        ret

    .org .Lclock_gettime + {slot}
        mov eax, {gettimeofday}
        test rdi, rdi
        jz .Lask_supervisor
        xor ecx, ecx
        call .Lread_clock
        mov [rdi], rax
        mov eax, edx
        xor edx, edx
        mov ecx, 1000
        div ecx
        mov [rdi + 8], rax
        xor eax, eax
        test rsi, rsi
        jz .Lreturn
        mov [rsi], rax
        ret

    .org .Lclock_gettime + 2 * {slot}
        mov eax, {time}
        xor ecx, ecx
        call .Lread_clock
        test rdi, rdi
        jz .Lreturn
        mov [rdi], rax
        ret

    // Reads the clock ecx as seconds in rax and nanoseconds in rdx, or finishes its caller with the system call eax.
    .org .Lclock_gettime + 3 * {slot}
    .Lread_clock:
        lea r8, [rip + .Lclock_gettime + {counters}]
        inc qword ptr [r8 + 16]
        cmp qword ptr [r8 + 16], 64
        jae .Lfinish_caller
        add qword ptr [r8], {step}
        mov rax, [r8]
        mov edx, {date_clocks}
        bt edx, ecx
        jnc .Lsplit
        add rax, [r8 + 8]
    .Lsplit:
        xor edx, edx
        mov ecx, 1000000000
        div rcx
        ret
    .Lfinish_caller:
        pop rcx
    .Lask_supervisor:
        syscall
    .Lreturn:
        ret

    .org .Lclock_gettime + 4 * {slot}
    .popsection
    ",
    clock_gettime = const SYS_clock_gettime,
    gettimeofday = const SYS_gettimeofday,
    time = const SYS_time,
    all_clocks = const DATE_CLOCKS | UPTIME_CLOCKS,
    date_clocks = const DATE_CLOCKS,
    counters = const DATA - CODE,
    slot = const SLOT,
    step = const STEP_NANOS,
);

// SAFETY: the assembly above defines this many constant bytes.
unsafe extern "C" {
    safe static shakedown_vdso: [u8; 4 * SLOT];
}

/// Creates the memory in the current IPC namespace. Returns the id of its segment, and its counters.
pub(crate) fn create() -> Result<(u64, &'static Counters)> {
    // SAFETY: the new segment has `SIZE` zeroed bytes, begins at a page, and is never detached.
    unsafe {
        let segment = syscall(SYS_shmget, [IPC_PRIVATE as usize, SIZE, 0o700])?;
        let memory = syscall(SYS_shmat, [segment])? as *mut u8;

        copy_vdso(memory)?;
        memory.add(CODE).copy_from(shakedown_vdso.as_ptr(), shakedown_vdso.len());
        Ok((segment as u64, &*memory.add(DATA).cast()))
    }
}

/// # Safety
/// `copy` must be aligned, and have room for `CODE` bytes.
unsafe fn copy_vdso(copy: *mut u8) -> Result<()> {
    const SHT_DYNSYM: u32 = 11;

    // SAFETY: the kernel maps a complete and valid ELF file, which ends with its section headers.
    unsafe {
        let original = getauxval(AT_SYSINFO_EHDR) as *const u8;
        let header = original.cast::<Elf64_Ehdr>().as_ref().ok_or(Errno::NOSYS)?;
        let first_section = original.add(header.e_shoff as usize).cast::<Elf64_Shdr>();
        let sections = std::slice::from_raw_parts(first_section, header.e_shnum.into());

        let length = header.e_shoff as usize + size_of_val(sections);
        if length > CODE {
            return Err(Errno::FBIG);
        }
        copy.copy_from(original, length);

        let table = sections.iter().find(|section| section.sh_type == SHT_DYNSYM).ok_or(Errno::NOSYS)?;
        let names = original.add(sections[table.sh_link as usize].sh_offset as usize);
        let first_symbol = copy.add(table.sh_offset as usize).cast::<Elf64_Sym>();
        for symbol in std::slice::from_raw_parts_mut(first_symbol, table.sh_size as usize / size_of::<Elf64_Sym>()) {
            redirect(symbol, &CStr::from_ptr(names.add(symbol.st_name as usize).cast()).to_string_lossy());
        }
    }
    Ok(())
}

/// Points a function at our code, or hides it, so that programs make its system call.
fn redirect(symbol: &mut Elf64_Sym, name: &str) {
    const STT_FUNC: u8 = 2;

    match FUNCTIONS.iter().position(|function| *function == name.trim_start_matches("__vdso_")) {
        Some(slot) => symbol.st_value = (CODE + slot * SLOT) as u64,
        None if symbol.st_info & 0xf == STT_FUNC => symbol.st_name = 0,
        None => {}
    }
}
