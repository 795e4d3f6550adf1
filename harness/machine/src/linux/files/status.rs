//! Calls that describe a file.

use std::ffi::{c_char, c_int, c_uint};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use libc::{stat64 as Status, statx as Statx, statx_timestamp};

use super::super::errno::done;
use super::super::real::{real, real_syscall};
use super::directories::identity;
use super::{file, path_at, simulated};
use crate::Metadata;

const BLOCK: u64 = 512;

/// Describes the file at a path, or that of the descriptor if the path is empty. Returns `None` if the operating system
/// should answer.
///
/// # Safety
/// As for `fstatat(2)`.
unsafe fn describe(directory: c_int, path: *const c_char) -> Option<io::Result<(PathBuf, Metadata)>> {
    // SAFETY: a path that is not null has at least its end.
    if path.is_null() || unsafe { *path } == 0 {
        return Some(file(directory)?.map(|file| (file.path(), file.metadata())));
    }
    let files = simulated()?;
    // SAFETY: as for the caller.
    let path = unsafe { path_at(directory, path) }?;
    files.metadata(&path).map(|known| known.map(|metadata| (path, metadata)))
}

fn mode(metadata: &Metadata) -> u32 {
    if metadata.is_directory { libc::S_IFDIR | 0o755 } else { libc::S_IFREG | 0o644 }
}

/// `std::fs::metadata` and `File::metadata` call this.
///
/// # Safety
/// As for `statx(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn statx(
    directory: c_int,
    path: *const c_char,
    flags: c_int,
    mask: c_uint,
    into: *mut Statx,
) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_int, c_uint, *mut Statx) -> c_int;
    // SAFETY: the arguments come from the caller.
    let Some(described) = (unsafe { describe(directory, path) }) else {
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"statx" as Call)(directory, path, flags, mask, into) };
    };
    if into.is_null() {
        return done(Err(io::Error::from_raw_os_error(libc::EFAULT)));
    }
    done(described.map(|(path, metadata)| {
        let time = |since: Duration| {
            // SAFETY: zeros are a valid time.
            let mut time: statx_timestamp = unsafe { std::mem::zeroed() };
            (time.tv_sec, time.tv_nsec) = (since.as_secs() as i64, since.subsec_nanos());
            time
        };
        // SAFETY: zeros are a valid description, and the caller provides room for one.
        unsafe {
            let mut all: Statx = std::mem::zeroed();
            all.stx_mask = libc::STATX_BASIC_STATS | libc::STATX_BTIME;
            all.stx_blksize = 4_096;
            all.stx_nlink = 1;
            all.stx_mode = mode(&metadata) as u16;
            all.stx_ino = identity(&path);
            all.stx_size = metadata.length;
            all.stx_blocks = metadata.length.div_ceil(BLOCK);
            (all.stx_atime, all.stx_mtime) = (time(metadata.modified), time(metadata.modified));
            (all.stx_ctime, all.stx_btime) = (time(metadata.modified), time(metadata.created));
            into.write(all);
        }
    }))
}

/// # Safety
/// As for `fstatat(2)`.
unsafe fn status(directory: c_int, path: *const c_char, flags: c_int, into: *mut Status) -> c_int {
    // SAFETY: the arguments come from the caller.
    let Some(described) = (unsafe { describe(directory, path) }) else {
        let arguments = [directory.into(), path as _, into as _, flags.into(), 0, 0];
        // SAFETY: on 64-bit machines, the kernel's structure is that of the C library, whose functions of this name are
        // missing in some versions.
        let answer = unsafe { real_syscall(libc::SYS_newfstatat, arguments) };
        return answer as c_int;
    };
    done(described.map(|(path, metadata)| {
        // SAFETY: zeros are a valid description, and the caller provides room for one.
        unsafe {
            let mut all: Status = std::mem::zeroed();
            all.st_mode = mode(&metadata);
            all.st_nlink = 1;
            all.st_ino = identity(&path);
            all.st_blksize = 4_096;
            all.st_size = metadata.length as i64;
            all.st_blocks = metadata.length.div_ceil(BLOCK) as i64;
            (all.st_mtime, all.st_mtime_nsec) =
                (metadata.modified.as_secs() as i64, metadata.modified.subsec_nanos().into());
            (all.st_atime, all.st_atime_nsec) = (all.st_mtime, all.st_mtime_nsec);
            (all.st_ctime, all.st_ctime_nsec) = (all.st_mtime, all.st_mtime_nsec);
            into.write(all);
        }
    }))
}

/// Defines the functions that C code calls, each under its two names.
macro_rules! of_status {
    ($($name:ident, $name64:ident($($argument:ident: $kind:ty),*) => ($directory:expr, $path:expr, $flags:expr);)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($argument: $kind,)* into: *mut Status) -> c_int {
            // SAFETY: the arguments come from the caller.
            unsafe { status($directory, $path, $flags, into) }
        }

        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name64($($argument: $kind,)* into: *mut Status) -> c_int {
            // SAFETY: the arguments come from the caller.
            unsafe { status($directory, $path, $flags, into) }
        }
    )* };
}

of_status! {
    stat, stat64(path: *const c_char) => (libc::AT_FDCWD, path, 0);
    lstat, lstat64(path: *const c_char) => (libc::AT_FDCWD, path, libc::AT_SYMLINK_NOFOLLOW);
    fstat, fstat64(descriptor: c_int) => (descriptor, c"".as_ptr(), libc::AT_EMPTY_PATH);
}

/// # Safety
/// As for `access(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn access(path: *const c_char, mode: c_int) -> c_int {
    // SAFETY: the arguments come from the caller.
    let known =
        unsafe { path_at(libc::AT_FDCWD, path) }.and_then(|path: PathBuf| simulated()?.metadata(Path::new(&path)));
    match known {
        Some(known) => done(known.map(|_| ())),
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"access" as unsafe extern "C" fn(*const c_char, c_int) -> c_int)(path, mode) },
    }
}
