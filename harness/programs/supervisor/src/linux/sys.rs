//! Safe wrappers of the system calls that rustix does not offer here. All unsafe code of the package is in this module.

pub(crate) mod clock_page;
pub(crate) mod cpu;
pub(crate) mod descriptors;
pub(crate) mod process;
pub(crate) mod tracee;

use rustix::io::{Errno, Result};

/// Makes a system call without the C library, which may be too old for it, or intercepted.
///
/// # Safety
/// The arguments must be valid for the call, as its manual describes them.
unsafe fn syscall<const N: usize>(number: i64, given: [usize; N]) -> Result<usize> {
    let mut arguments = [0; 6];
    arguments[..N].copy_from_slice(&given);

    let result: i64;
    // SAFETY: this is the calling convention of the kernel. The caller answers for the effects of the call.
    unsafe {
        std::arch::asm!(
            "syscall",
            inlateout("rax") number => result,
            in("rdi") arguments[0], in("rsi") arguments[1], in("rdx") arguments[2],
            in("r10") arguments[3], in("r8") arguments[4], in("r9") arguments[5],
            lateout("rcx") _, lateout("r11") _,
            options(nostack),
        );
    }

    if (-4095..0).contains(&result) { Err(Errno::from_raw_os_error(-result as i32)) } else { Ok(result as usize) }
}
