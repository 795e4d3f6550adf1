//! Calls with a path: opening files, and changing names.

use std::ffi::{c_char, c_int, c_uint};
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::super::errno::{answer, done};
use super::super::real::real;
use super::super::report;
use super::{add, path_at, simulated};
use crate::{ANSWERS, Access, Change, Opened};

type Open = unsafe extern "C" fn(*const c_char, c_int, c_uint) -> c_int;
type OpenAt = unsafe extern "C" fn(c_int, *const c_char, c_int, c_uint) -> c_int;

fn access(flags: c_int) -> Access {
    let has = |flag| flags & flag != 0;
    let mode = flags & libc::O_ACCMODE;
    Access {
        read: mode != libc::O_WRONLY,
        // A file can be created for reading only. `Access` has no word for that.
        write: mode != libc::O_RDONLY || has(libc::O_CREAT),
        append: has(libc::O_APPEND),
        truncate: has(libc::O_TRUNC),
        create: has(libc::O_CREAT),
        create_new: has(libc::O_CREAT) && has(libc::O_EXCL),
    }
}

/// Opens a simulated file. Returns `None` if the operating system should open the file.
///
/// # Safety
/// As for `openat(2)`.
unsafe fn open_simulated(directory: c_int, path: *const c_char, flags: c_int) -> Option<c_int> {
    ANSWERS.get()?;
    // SAFETY: as for the caller.
    let path = unsafe { path_at(directory, path) }?;
    let access = access(flags);
    let Some(opened) = simulated().and_then(|files| files.open(&path, access)) else {
        if access.write {
            report(Opened::File(&path));
        }
        return None;
    };
    let opened = opened.and_then(|file| {
        let needs_directory = flags & libc::O_DIRECTORY != 0 && !file.metadata().is_directory;
        if needs_directory { Err(io::Error::from_raw_os_error(libc::ENOTDIR)) } else { Ok(add(Arc::from(file))) }
    });
    Some(answer(opened) as c_int)
}

/// # Safety
/// As for `open(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn open(path: *const c_char, flags: c_int, mode: c_uint) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe { open_simulated(libc::AT_FDCWD, path, flags).unwrap_or_else(|| real!(c"open" as Open)(path, flags, mode)) }
}

/// `File::open` calls this.
///
/// # Safety
/// As for `open(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn open64(path: *const c_char, flags: c_int, mode: c_uint) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        open_simulated(libc::AT_FDCWD, path, flags).unwrap_or_else(|| real!(c"open64" as Open)(path, flags, mode))
    }
}

/// # Safety
/// As for `openat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn openat(directory: c_int, path: *const c_char, flags: c_int, mode: c_uint) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        open_simulated(directory, path, flags)
            .unwrap_or_else(|| real!(c"openat" as OpenAt)(directory, path, flags, mode))
    }
}

/// `remove_dir_all` calls this.
///
/// # Safety
/// As for `openat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn openat64(directory: c_int, path: *const c_char, flags: c_int, mode: c_uint) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        open_simulated(directory, path, flags)
            .unwrap_or_else(|| real!(c"openat64" as OpenAt)(directory, path, flags, mode))
    }
}

/// Changes the name at one path.
///
/// # Safety
/// As for `openat(2)`.
unsafe fn change_one(directory: c_int, path: *const c_char, change: fn(&Path) -> Change<'_>) -> Option<c_int> {
    let files = simulated()?;
    // SAFETY: as for the caller.
    let path = unsafe { path_at(directory, path) }?;
    files.change(change(&path)).map(done)
}

/// Changes the names at two paths.
///
/// # Safety
/// As for `renameat(2)`.
unsafe fn change_two(
    from: (c_int, *const c_char),
    to: (c_int, *const c_char),
    change: for<'a> fn(&'a Path, &'a Path) -> Change<'a>,
) -> Option<c_int> {
    let files = simulated()?;
    // SAFETY: as for the caller.
    let (from, to) = unsafe { (path_at(from.0, from.1)?, path_at(to.0, to.1)?) };
    files.change(change(&from, &to)).map(done)
}

/// # Safety
/// As for `mkdir(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn mkdir(path: *const c_char, mode: c_uint) -> c_int {
    type Call = unsafe extern "C" fn(*const c_char, c_uint) -> c_int;
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_one(libc::AT_FDCWD, path, |path| Change::CreateDirectory(path))
            .unwrap_or_else(|| real!(c"mkdir" as Call)(path, mode))
    }
}

/// The `libc` backend of rustix calls this.
///
/// # Safety
/// As for `mkdirat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn mkdirat(directory: c_int, path: *const c_char, mode: c_uint) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_uint) -> c_int;
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_one(directory, path, |path| Change::CreateDirectory(path))
            .unwrap_or_else(|| real!(c"mkdirat" as Call)(directory, path, mode))
    }
}

type OfPath = unsafe extern "C" fn(*const c_char) -> c_int;
type OfTwoPaths = unsafe extern "C" fn(*const c_char, *const c_char) -> c_int;

/// # Safety
/// As for `rmdir(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn rmdir(path: *const c_char) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_one(libc::AT_FDCWD, path, |path| Change::RemoveDirectory(path))
            .unwrap_or_else(|| real!(c"rmdir" as OfPath)(path))
    }
}

/// # Safety
/// As for `unlink(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn unlink(path: *const c_char) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_one(libc::AT_FDCWD, path, |path| Change::RemoveFile(path))
            .unwrap_or_else(|| real!(c"unlink" as OfPath)(path))
    }
}

/// `remove_dir_all` calls this.
///
/// # Safety
/// As for `unlinkat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn unlinkat(directory: c_int, path: *const c_char, flags: c_int) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_int) -> c_int;
    let change: fn(&Path) -> Change<'_> = match flags & libc::AT_REMOVEDIR {
        0 => |path| Change::RemoveFile(path),
        _ => |path| Change::RemoveDirectory(path),
    };
    // SAFETY: the arguments come from the caller.
    unsafe { change_one(directory, path, change).unwrap_or_else(|| real!(c"unlinkat" as Call)(directory, path, flags)) }
}

/// # Safety
/// As for `rename(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn rename(from: *const c_char, to: *const c_char) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_two((libc::AT_FDCWD, from), (libc::AT_FDCWD, to), |from, to| Change::Rename(from, to))
            .unwrap_or_else(|| real!(c"rename" as OfTwoPaths)(from, to))
    }
}

/// # Safety
/// As for `renameat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn renameat(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe { renameat2(from_directory, from, to_directory, to, 0) }
}

/// With flags, it fails on simulated files with `EINVAL`, as on file systems that do not support them.
///
/// # Safety
/// As for `renameat2(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn renameat2(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
    flags: c_uint,
) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_int, *const c_char, c_uint) -> c_int;
    // SAFETY: the arguments come from the caller.
    unsafe {
        if flags != 0 && path_at(from_directory, from).and_then(|path| simulated()?.metadata(&path)).is_some() {
            return done(Err(io::Error::from_raw_os_error(libc::EINVAL)));
        }
        change_two((from_directory, from), (to_directory, to), |from, to| Change::Rename(from, to))
            .unwrap_or_else(|| real!(c"renameat2" as Call)(from_directory, from, to_directory, to, flags))
    }
}

/// # Safety
/// As for `link(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn link(from: *const c_char, to: *const c_char) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_two((libc::AT_FDCWD, from), (libc::AT_FDCWD, to), |from, to| Change::Link(from, to))
            .unwrap_or_else(|| real!(c"link" as OfTwoPaths)(from, to))
    }
}

/// `std::fs::hard_link` calls this.
///
/// # Safety
/// As for `linkat(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn linkat(
    from_directory: c_int,
    from: *const c_char,
    to_directory: c_int,
    to: *const c_char,
    flags: c_int,
) -> c_int {
    type Call = unsafe extern "C" fn(c_int, *const c_char, c_int, *const c_char, c_int) -> c_int;
    // SAFETY: the arguments come from the caller.
    unsafe {
        change_two((from_directory, from), (to_directory, to), |from, to| Change::Link(from, to))
            .unwrap_or_else(|| real!(c"linkat" as Call)(from_directory, from, to_directory, to, flags))
    }
}

/// Simulated files have no permissions.
///
/// # Safety
/// As for `chmod(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn chmod(path: *const c_char, mode: c_uint) -> c_int {
    type Call = unsafe extern "C" fn(*const c_char, c_uint) -> c_int;
    // SAFETY: the arguments come from the caller.
    unsafe {
        let known = path_at(libc::AT_FDCWD, path).and_then(|path| simulated()?.metadata(&path));
        match known {
            Some(known) => done(known.map(|_| ())),
            None => real!(c"chmod" as Call)(path, mode),
        }
    }
}

/// `std::fs::canonicalize` calls this. The simulated disk has no symbolic links.
///
/// # Safety
/// As for `realpath(3)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn realpath(path: *const c_char, resolved: *mut c_char) -> *mut c_char {
    type Call = unsafe extern "C" fn(*const c_char, *mut c_char) -> *mut c_char;
    // SAFETY: the arguments come from the caller.
    unsafe {
        let opened = path_at(libc::AT_FDCWD, path).and_then(|path| {
            let files = simulated()?;
            files.metadata(&path)?.ok()?;
            files.open(&path, Access { read: true, ..Access::default() })?.ok()
        });
        let Some(opened) = opened else { return real!(c"realpath" as Call)(path, resolved) };
        let mut bytes = opened.path().into_os_string().into_encoded_bytes();
        bytes.push(0);
        let target = if resolved.is_null() { libc::malloc(bytes.len()).cast::<c_char>() } else { resolved };
        if !target.is_null() {
            std::ptr::copy_nonoverlapping(bytes.as_ptr(), target.cast(), bytes.len());
        }
        target
    }
}
