//! The function `syscall`, through which code asks the kernel without a function of its own.

use std::ffi::{c_int, c_long};

use libc::timespec;

use super::errno::{done, error};
use super::real::real_syscall;
use super::{files, process, random, threads};
use crate::ANSWERS;

/// Calls that change files, open sockets or start programs, and that are simulated only through their functions.
#[rustfmt::skip]
const OUTWARD: &[c_long] = {
    use libc::*;
    &[
        SYS_chdir, SYS_execve, SYS_execveat, SYS_fchdir, SYS_fchown, SYS_fchownat, SYS_kill, SYS_mknodat,
        SYS_removexattr, SYS_setxattr, SYS_socket, SYS_symlinkat, SYS_truncate, SYS_utimensat,
    ]
};

/// Those that newer architectures lack.
#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const OLD_OUTWARD: &[c_long] = {
    use libc::*;
    &[
        SYS_chmod, SYS_chown, SYS_creat, SYS_fork, SYS_lchown, SYS_link, SYS_mkdir, SYS_mknod, SYS_open, SYS_rename,
        SYS_renameat, SYS_rmdir, SYS_symlink, SYS_unlink, SYS_utime, SYS_utimes,
    ]
};
#[cfg(not(target_arch = "x86_64"))]
const OLD_OUTWARD: &[c_long] = &[];

/// All locks of Rust block in this function. rand 0.8 asks for random bytes through it, and redb locks its files.
///
/// # Safety
/// As for `syscall(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn syscall(
    number: c_long,
    one: c_long,
    two: c_long,
    three: c_long,
    four: c_long,
    five: c_long,
    six: c_long,
) -> c_long {
    if number == libc::SYS_futex
        && let Some(result) = threads::futex(one, two as c_int, three as u32, four as *const timespec)
    {
        return result;
    }
    if ANSWERS.get().is_some() {
        // SAFETY: each function of the C library has the arguments of its system call, in the same order.
        unsafe {
            match number {
                libc::SYS_getrandom => return random::getrandom(one as _, two as _, three as _) as c_long,
                libc::SYS_fcntl => return files::fcntl(one as _, two as _, three).into(),
                libc::SYS_fchmod => return files::fchmod(one as _, two as _).into(),
                libc::SYS_fchmodat => return files::fchmodat(one as _, two as _, three as _, 0).into(),
                libc::SYS_flock => return files::flock(one as _, two as _).into(),
                libc::SYS_getpid => return process::getpid().into(),
                libc::SYS_linkat => return files::linkat(one as _, two as _, three as _, four as _, five as _).into(),
                libc::SYS_mkdirat => return files::mkdirat(one as _, two as _, three as _).into(),
                libc::SYS_openat => return files::openat(one as _, two as _, three as _, four as _).into(),
                libc::SYS_renameat2 => {
                    return files::renameat2(one as _, two as _, three as _, four as _, five as _).into();
                }
                libc::SYS_statx => return files::statx(one as _, two as _, three as _, four as _, five as _).into(),
                libc::SYS_unlinkat => return files::unlinkat(one as _, two as _, three as _).into(),
                // They would reach the real machine. Callers expect kernels without them.
                libc::SYS_openat2 | libc::SYS_io_uring_setup => return done(Err(error(libc::ENOSYS))).into(),
                _ => {}
            }
        }
    }
    if (OUTWARD.contains(&number) || OLD_OUTWARD.contains(&number))
        && let Some(process) = process::current()
    {
        return done(Err(process.refuse(&format!("syscall({number}): it would reach the real machine")))).into();
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real_syscall(number, [one, two, three, four, five, six]) }
}
