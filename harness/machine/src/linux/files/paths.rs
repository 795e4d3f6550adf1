//! Calls with a path: opening files, and changing names. Each older call is a case of the one whose name ends in `at`.

use std::ffi::{CStr, c_char, c_int, c_uint};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use libc::{AT_FDCWD, FILE, off64_t};

use super::super::errno::{answer, done, error, null_with};
use super::super::real::real;
use super::super::{lock, process, report};
use super::{Description, Name, add, file, simulated};
use crate::{Access, Change, File, Files, Opened};

type Text = *const c_char;

fn access(flags: c_int) -> Access {
    let has = |flag| flags & flag != 0;
    let mode = flags & libc::O_ACCMODE;
    // A file can be created for reading only. `Access` has no word for that.
    let write = mode != libc::O_RDONLY || has(libc::O_CREAT);
    Access {
        read: mode != libc::O_WRONLY,
        write,
        append: write && has(libc::O_APPEND),
        truncate: write && has(libc::O_TRUNC),
        create: has(libc::O_CREAT),
        create_new: has(libc::O_CREAT) && has(libc::O_EXCL),
    }
}

/// Returns `None` if the operating system should open the file.
pub(super) fn open_simulated(files: &dyn Files, path: &Path, flags: c_int) -> Option<io::Result<Box<dyn File>>> {
    // `Access` excludes appending with truncation, as the standard library does. The kernel allows it.
    let wanted = access(flags);
    let opened = files.open(path, Access { truncate: wanted.truncate && !wanted.append, ..wanted })?;
    Some(opened.and_then(|file| {
        if flags & libc::O_DIRECTORY != 0 && !file.metadata().is_directory {
            return Err(error(libc::ENOTDIR));
        }
        if wanted.truncate && wanted.append {
            file.set_length(0)?;
        }
        Ok(file)
    }))
}

/// # Safety
/// As for `openat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn openat(directory: c_int, path: Text, flags: c_int, mode: c_uint) -> c_int {
    type Call = unsafe extern "C" fn(c_int, Text, c_int, c_uint) -> c_int;
    // SAFETY: the path of `openat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    if let Some(opened) = name.ask(|files, path| open_simulated(files, path, flags)) {
        return answer(opened.map(|file| add(Description::new(file, flags)))) as c_int;
    }
    if let Some(path) = name.path().filter(|_| access(flags).write) {
        report(Opened::File(path));
    }
    // SAFETY: `name` provides the same file, and outlives the call.
    unsafe { real!(c"openat" as Call)(name.directory(), name.text(), flags, mode) }
}

/// # Safety
/// As for `open(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn open(path: Text, flags: c_int, mut rest: ...) -> c_int {
    let creates = flags & libc::O_CREAT != 0 || flags & libc::O_TMPFILE == libc::O_TMPFILE;
    // SAFETY: a call that creates a file has a mode.
    let mode = if creates { unsafe { rest.next_arg::<c_uint>() } } else { 0 };
    // SAFETY: the manual defines this function as that call.
    unsafe { openat(AT_FDCWD, path, flags, mode) }
}

/// # Safety
/// As for `mkdirat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn mkdirat(directory: c_int, path: Text, mode: c_uint) -> c_int {
    type Call = unsafe extern "C" fn(c_int, Text, c_uint) -> c_int;
    // SAFETY: the path of `mkdirat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    match name.ask(|files, path| files.change(Change::CreateDirectory(path))) {
        Some(changed) => done(changed),
        // SAFETY: `name` provides the same directory, and outlives the call.
        None => unsafe { real!(c"mkdirat" as Call)(name.directory(), name.text(), mode) },
    }
}

/// # Safety
/// As for `unlinkat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn unlinkat(directory: c_int, path: Text, flags: c_int) -> c_int {
    type Call = unsafe extern "C" fn(c_int, Text, c_int) -> c_int;
    // SAFETY: the path of `unlinkat` ends with a zero.
    let name = unsafe { Name::new(directory, path) };
    let remove = |files: &dyn Files, path: &Path| match flags & libc::AT_REMOVEDIR {
        0 => files.change(Change::RemoveFile(path)),
        _ => files.change(Change::RemoveDirectory(path)),
    };
    match name.ask(remove) {
        Some(changed) => done(changed),
        // SAFETY: `name` provides the same file, and outlives the call.
        None => unsafe { real!(c"unlinkat" as Call)(name.directory(), name.text(), flags) },
    }
}

/// With flags, it fails on simulated files with `EINVAL`, as on file systems that do not support them.
///
/// # Safety
/// As for `renameat2(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn renameat2(from_at: c_int, from: Text, to_at: c_int, to: Text, flags: c_uint) -> c_int {
    type Plain = unsafe extern "C" fn(c_int, Text, c_int, Text) -> c_int;
    type Call = unsafe extern "C" fn(c_int, Text, c_int, Text, c_uint) -> c_int;
    // SAFETY: both paths of `renameat2` end with a zero.
    let (old, new) = unsafe { (Name::new(from_at, from), Name::new(to_at, to)) };
    let rename = |files: &dyn Files, from: &Path| match flags {
        0 => files.change(Change::Rename(from, new.path()?)),
        _ => (process::current().is_some() || files.metadata(from).is_some()).then(|| Err(error(libc::EINVAL))),
    };
    match old.ask(rename) {
        Some(changed) => done(changed),
        // SAFETY: the call is passed on unchanged, to the function that every kernel has.
        None if flags == 0 => unsafe { real!(c"renameat" as Plain)(from_at, from, to_at, to) },
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"renameat2" as Call)(from_at, from, to_at, to, flags) },
    }
}

/// # Safety
/// As for `linkat(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn linkat(from_at: c_int, from: Text, to_at: c_int, to: Text, flags: c_int) -> c_int {
    type Call = unsafe extern "C" fn(c_int, Text, c_int, Text, c_int) -> c_int;
    // SAFETY: both paths of `linkat` end with a zero.
    let (old, new) = unsafe { (Name::new(from_at, from), Name::new(to_at, to)) };
    match old.ask(|files, from| files.change(Change::Link(from, new.path()?))) {
        // The kernel's error for a directory.
        Some(Err(refused)) if refused.kind() == io::ErrorKind::PermissionDenied => done(Err(error(libc::EPERM))),
        Some(changed) => done(changed),
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"linkat" as Call)(from_at, from, to_at, to, flags) },
    }
}

const CREATE: c_int = libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC;

forwarded! {
    open64: fn(path: Text, flags: c_int, mode: c_uint) -> c_int = openat(AT_FDCWD, path, flags, mode);
    openat64: fn(directory: c_int, path: Text, flags: c_int, mode: c_uint) -> c_int = openat(directory, path, flags, mode);
    creat creat64: fn(path: Text, mode: c_uint) -> c_int = openat(AT_FDCWD, path, CREATE, mode);
    // C code that is compiled with `_FORTIFY_SOURCE` calls these.
    __open_2 __open64_2: fn(path: Text, flags: c_int) -> c_int = openat(AT_FDCWD, path, flags, 0);
    __openat_2 __openat64_2: fn(directory: c_int, path: Text, flags: c_int) -> c_int = openat(directory, path, flags, 0);
    mkdir: fn(path: Text, mode: c_uint) -> c_int = mkdirat(AT_FDCWD, path, mode);
    rmdir: fn(path: Text) -> c_int = unlinkat(AT_FDCWD, path, libc::AT_REMOVEDIR);
    unlink: fn(path: Text) -> c_int = unlinkat(AT_FDCWD, path, 0);
    rename: fn(from: Text, to: Text) -> c_int = renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
    renameat: fn(from_at: c_int, from: Text, to_at: c_int, to: Text) -> c_int = renameat2(from_at, from, to_at, to, 0);
    link: fn(from: Text, to: Text) -> c_int = linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
    truncate64: fn(path: Text, length: off64_t) -> c_int = truncate(path, length);
    fopen64: fn(path: Text, mode: Text) -> *mut FILE = fopen(path, mode);
}

/// # Safety
/// As for `remove(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn remove(path: Text) -> c_int {
    // SAFETY: `unlinkat` needs only a path that ends with a zero.
    let unlink = |flags| unsafe { unlinkat(AT_FDCWD, path, flags) };
    match unlink(0) {
        -1 if io::Error::last_os_error().raw_os_error() == Some(libc::EISDIR) => unlink(libc::AT_REMOVEDIR),
        result => result,
    }
}

/// # Safety
/// As for `truncate(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn truncate(path: Text, length: off64_t) -> c_int {
    // SAFETY: the path of `truncate` ends with a zero.
    let name = unsafe { Name::new(AT_FDCWD, path) };
    let new = u64::try_from(length).map_err(|_| error(libc::EINVAL));
    match name.ask(|files, path| open_simulated(files, path, libc::O_WRONLY)) {
        Some(opened) => done(opened.and_then(|file| file.set_length(new?))),
        // SAFETY: the call is passed on unchanged.
        None => unsafe { real!(c"truncate" as unsafe extern "C" fn(Text, off64_t) -> c_int)(path, length) },
    }
}

/// The streams of the C library call the kernel directly, so a simulated process can only read real files with them.
///
/// # Safety
/// As for `fopen(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn fopen(path: Text, mode: Text) -> *mut FILE {
    // SAFETY: the path and the mode of `fopen` end with a zero.
    let (name, letters) = unsafe { (Name::new(AT_FDCWD, path), CStr::from_ptr(mode).to_bytes()) };
    if let (Some(process), Some(path)) = (process::current(), name.path()) {
        let reads = letters.first() == Some(&b'r') && !letters.contains(&b'+');
        match name.ask(|files, path| files.metadata(path)) {
            None if reads => {}
            Some(Err(missing)) if reads => return null_with(missing),
            _ => {
                let what = format!("fopen of {}: the streams of C can't use the simulated disk", path.display());
                return null_with(process.refuse(&what));
            }
        }
    }
    // SAFETY: `name` provides the same file, and outlives the call.
    unsafe { real!(c"fopen" as unsafe extern "C" fn(Text, Text) -> *mut FILE)(name.text(), mode) }
}

/// `std::fs::canonicalize` calls this. The simulated disk has no symbolic links.
///
/// # Safety
/// As for `realpath(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn realpath(path: Text, into: *mut c_char) -> *mut c_char {
    type Call = unsafe extern "C" fn(Text, *mut c_char) -> *mut c_char;
    // SAFETY: the path of `realpath` is null, or ends with a zero.
    let name = unsafe { Name::new(AT_FDCWD, path) };
    let open = |files: &dyn Files, path: &Path| files.metadata(path).and_then(|_| open_simulated(files, path, 0));
    match name.ask(open).map(|opened| opened.map(|file| file.path())) {
        // SAFETY: the buffer of `realpath` is null, or has `PATH_MAX` bytes.
        Some(Ok(path)) => unsafe {
            process::give_text(path.as_os_str().as_bytes(), into, libc::PATH_MAX as usize, libc::ENAMETOOLONG)
        },
        Some(Err(missing)) => null_with(missing),
        // SAFETY: `name` provides the same file, and outlives the call.
        None => unsafe { real!(c"realpath" as Call)(name.text(), into) },
    }
}

/// Changes the directory of a simulated process. Returns `None` outside one.
fn enter(path: Option<&Path>) -> Option<c_int> {
    let process = process::current()?;
    let opened = path.and_then(|path| open_simulated(simulated()?, path, libc::O_DIRECTORY));
    let directory = opened.unwrap_or_else(|| Err(error(if path.is_some() { libc::ENOTDIR } else { libc::ENOENT })));
    Some(done(directory.map(|directory| *lock(&process.directory) = Some(directory.path()))))
}

/// # Safety
/// As for `chdir(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn chdir(path: Text) -> c_int {
    // SAFETY: the path of `chdir` ends with a zero.
    let entered = enter(unsafe { Name::new(AT_FDCWD, path) }.path());
    // SAFETY: the call is passed on unchanged.
    entered.unwrap_or_else(|| unsafe { real!(c"chdir" as unsafe extern "C" fn(Text) -> c_int)(path) })
}

/// # Safety
/// As for `fchdir(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn fchdir(directory: c_int) -> c_int {
    let entered = enter(file(directory).and_then(Result::ok).map(|directory| directory.path()).as_deref());
    // SAFETY: the call is passed on unchanged.
    entered.unwrap_or_else(|| unsafe { real!(c"fchdir" as unsafe extern "C" fn(c_int) -> c_int)(directory) })
}
