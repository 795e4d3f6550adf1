//! Calls that describe a file.

use std::ffi::{c_char, c_int, c_uint};
use std::io;
use std::time::Duration;

use libc::{AT_FDCWD, size_t, ssize_t, stat64 as Status, statx as Statx, statx_timestamp};

use super::super::errno::{done, error};
use super::super::real::{real, real_syscall};
use super::{Name, file, number_in, number_of};
use crate::Metadata;

type Text = *const c_char;

const BLOCK: u64 = 512;

/// The number and the description of the named file, or with `AT_EMPTY_PATH`, of the descriptor's. Returns `None` if the
/// operating system should answer.
fn describe(name: &Name, flags: c_int) -> Option<io::Result<(u64, Metadata)>> {
    if name.path().is_none() && flags & libc::AT_EMPTY_PATH != 0 {
        return Some(file(name.directory())?.map(|file| (number_of(&*file), file.metadata())));
    }
    name.ask(|files, path| Some(files.metadata(path)?.map(|metadata| (number_in(files, path), metadata))))
}

fn mode(name: &Name, metadata: &Metadata) -> u32 {
    match name.ask(|files, path| Some(files.is_socket(path))) {
        _ if metadata.is_directory => libc::S_IFDIR | 0o755,
        Some(true) => libc::S_IFSOCK | 0o755,
        _ => libc::S_IFREG | 0o644,
    }
}

/// `std::fs::metadata` and `File::metadata` call this.
///
/// # Safety
/// As for `statx(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn statx(
    directory: c_int,
    path: *const c_char,
    flags: c_int,
    mask: c_uint,
    into: *mut Statx,
) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_int, c_uint, *mut Statx) -> c_int;
    // SAFETY: the path of `statx` is null, or ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    let Some(described) = describe(&name, flags) else {
        // SAFETY: `name` provides the same file, and outlives the call.
        return unsafe { real!(c"statx" as Call)(name.directory(), name.text(), flags, mask, into) };
    };
    if into.is_null() {
        return done(Err(error(libc::EFAULT)));
    }
    done(described.map(|(number, metadata)| {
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
            all.stx_mode = mode(&name, &metadata) as u16;
            all.stx_ino = number;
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
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn fstatat(directory: c_int, path: Text, into: *mut Status, flags: c_int) -> c_int {
    // SAFETY: the path of `fstatat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    let Some(described) = describe(&name, flags) else {
        let arguments = [name.directory().into(), name.text() as _, into as _, flags.into(), 0, 0];
        // SAFETY: on 64-bit machines, the kernel's structure is that of the C library, whose functions of this name are
        // missing in some versions.
        let answer = unsafe { real_syscall(libc::SYS_newfstatat, arguments) };
        return answer as c_int;
    };
    if into.is_null() {
        return done(Err(error(libc::EFAULT)));
    }
    done(described.map(|(number, metadata)| {
        // SAFETY: zeros are a valid description, and the caller provides room for one.
        unsafe {
            let mut all: Status = std::mem::zeroed();
            all.st_mode = mode(&name, &metadata);
            all.st_nlink = 1;
            all.st_ino = number;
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

forwarded! {
    stat stat64: fn(path: Text, into: *mut Status) -> c_int = fstatat(AT_FDCWD, path, into, 0);
    lstat lstat64: fn(path: Text, into: *mut Status) -> c_int = fstatat(AT_FDCWD, path, into, libc::AT_SYMLINK_NOFOLLOW);
    fstat fstat64: fn(file: c_int, into: *mut Status) -> c_int = fstatat(file, c"".as_ptr(), into, libc::AT_EMPTY_PATH);
    fstatat64: fn(directory: c_int, path: Text, into: *mut Status, flags: c_int) -> c_int =
        fstatat(directory, path, into, flags);
    access: fn(path: Text, mode: c_int) -> c_int = faccessat(AT_FDCWD, path, mode, 0);
    readlink: fn(path: Text, into: *mut c_char, space: size_t) -> ssize_t = readlinkat(AT_FDCWD, path, into, space);
}

/// Simulated files have no permissions.
///
/// # Safety
/// As for `faccessat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn faccessat(directory: c_int, path: Text, mode: c_int, flags: c_int) -> c_int {
    type Call = unsafe extern "C" fn(c_int, Text, c_int, c_int) -> c_int;
    // SAFETY: the path of `faccessat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    match name.ask(|files, path| files.metadata(path)) {
        Some(known) => done(known.map(drop)),
        // SAFETY: `name` provides the same file, and outlives the call.
        None => unsafe { real!(c"faccessat" as Call)(name.directory(), name.text(), mode, flags) },
    }
}

/// No simulated file is a symbolic link.
///
/// # Safety
/// As for `readlinkat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn readlinkat(directory: c_int, path: Text, into: *mut c_char, space: size_t) -> ssize_t {
    type Call = unsafe extern "C" fn(c_int, Text, *mut c_char, size_t) -> ssize_t;
    // SAFETY: the path of `readlinkat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    match name.ask(|files, path| files.metadata(path)) {
        Some(known) => done(known.and(Err(error(libc::EINVAL)))) as ssize_t,
        // SAFETY: `name` provides the same file, and outlives the call.
        None => unsafe { real!(c"readlinkat" as Call)(name.directory(), name.text(), into, space) },
    }
}
