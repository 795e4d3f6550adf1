//! Calls with the descriptor of an open file.

use std::ffi::{c_int, c_long, c_void};
use std::io::{self, SeekFrom};
use std::sync::Arc;

use libc::{iovec, off64_t, size_t, ssize_t};

use super::super::errno::{answer, done, error, number, set};
use super::super::real::real;
use super::super::{buffers, process, sockets, threads};
use super::{FIRST, add, description, file, locks, remove};

fn length(result: io::Result<usize>) -> ssize_t {
    answer(result.map(|length| length as i64)) as ssize_t
}

/// # Safety
/// As for `close(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn close(descriptor: c_int) -> c_int {
    if descriptor >= sockets::FIRST {
        sockets::close(descriptor);
        return 0;
    }
    if descriptor >= FIRST {
        remove(descriptor);
        return 0;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"close" as unsafe extern "C" fn(c_int) -> c_int)(descriptor) }
}

/// Reads from a simulated descriptor. Returns `None` for one of the operating system.
///
/// # Safety
/// `into` must have `space` writable bytes.
unsafe fn read_into(
    descriptor: c_int,
    into: *mut c_void,
    space: size_t,
    at: Option<off64_t>,
) -> Option<io::Result<usize>> {
    let read = |bytes: &mut [u8]| match file(descriptor) {
        // A counter of wake-ups, which is never empty.
        _ if sockets::is_waker(descriptor) => io::Write::write_all(&mut &mut *bytes, &1_u64.to_ne_bytes()).map(|()| 8),
        Some(file) => file?.read(bytes, position(at)?),
        None => Err(error(libc::EBADF)),
    };
    // SAFETY: the caller vouches for the buffer.
    (descriptor >= FIRST).then(|| unsafe { buffers::fill(into, space, read) })
}

/// Writes to a simulated descriptor.
fn write_from(descriptor: c_int, bytes: &[u8], at: Option<off64_t>) -> io::Result<usize> {
    if sockets::is_waker(descriptor) {
        threads::wake_reactors();
        return Ok(bytes.len());
    }
    if descriptor >= sockets::FIRST {
        let socket = sockets::as_file(descriptor)?;
        return if bytes.is_empty() { Ok(0) } else { socket.write(bytes, None) };
    }
    let writable = description(descriptor).transpose()?.filter(|open| open.flags & libc::O_ACCMODE != libc::O_RDONLY);
    let open = writable.ok_or_else(|| error(libc::EBADF))?;
    let written = open.file.write(bytes, position(at)?)?;
    // `O_SYNC` includes this flag.
    if open.flags & libc::O_DSYNC != 0 {
        open.file.sync()?;
    }
    Ok(written)
}

fn position(at: Option<off64_t>) -> io::Result<Option<u64>> {
    at.map(u64::try_from).transpose().map_err(|_| error(libc::EINVAL))
}

/// Defines the calls that read and write one buffer, or several ones. The last expression is their offset.
macro_rules! transfers {
    ($($read:ident $read_text:literal, $write:ident $write_text:literal, $readv:ident $readv_text:literal,
       $writev:ident $writev_text:literal, ($($offset:ident)?), $at:expr;)*) => { $(
        /// # Safety
        /// As for `read(2)`.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $read(descriptor: c_int, into: *mut c_void, space: size_t $(, $offset: off64_t)?) -> ssize_t {
            type Call = unsafe extern "C" fn(c_int, *mut c_void, size_t $(, $offset: off64_t)?) -> ssize_t;
            // SAFETY: the buffer of `read` has `space` bytes.
            match unsafe { read_into(descriptor, into, space, $at) } {
                Some(read) => length(read),
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($read_text as Call)(descriptor, into, space $(, $offset)?) },
            }
        }

        /// # Safety
        /// As for `write(2)`.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $write(descriptor: c_int, from: *const c_void, count: size_t $(, $offset: off64_t)?) -> ssize_t {
            type Call = unsafe extern "C" fn(c_int, *const c_void, size_t $(, $offset: off64_t)?) -> ssize_t;
            if descriptor < FIRST {
                // SAFETY: the call is passed on unchanged.
                return unsafe { real!($write_text as Call)(descriptor, from, count $(, $offset)?) };
            }
            // SAFETY: the caller writes `count` bytes, so it has initialised them.
            length(write_from(descriptor, unsafe { buffers::slice(from.cast(), count) }, $at))
        }

        /// # Safety
        /// As for `readv(2)`.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $readv(descriptor: c_int, parts: *const iovec, count: c_int $(, $offset: off64_t)?) -> ssize_t {
            type Call = unsafe extern "C" fn(c_int, *const iovec, c_int $(, $offset: off64_t)?) -> ssize_t;
            if descriptor < FIRST {
                // SAFETY: the call is passed on unchanged.
                return unsafe { real!($readv_text as Call)(descriptor, parts, count $(, $offset)?) };
            }
            // SAFETY: the caller of `readv` provides `count` writable buffers.
            length(unsafe { scatter(descriptor, buffers::slice(parts, count.max(0) as usize), $at) })
        }

        /// # Safety
        /// As for `writev(2)`.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $writev(descriptor: c_int, parts: *const iovec, count: c_int $(, $offset: off64_t)?) -> ssize_t {
            type Call = unsafe extern "C" fn(c_int, *const iovec, c_int $(, $offset: off64_t)?) -> ssize_t;
            if descriptor < FIRST {
                // SAFETY: the call is passed on unchanged.
                return unsafe { real!($writev_text as Call)(descriptor, parts, count $(, $offset)?) };
            }
            // SAFETY: the caller of `writev` provides `count` initialised buffers.
            let bytes = unsafe { buffers::gather(buffers::slice(parts, count.max(0) as usize)) };
            length(write_from(descriptor, &bytes, $at))
        }
    )* };
}

transfers! {
    read c"read", write c"write", readv c"readv", writev c"writev", (), None;
    pread c"pread", pwrite c"pwrite", preadv c"preadv", pwritev c"pwritev", (offset), Some(offset);
    pread64 c"pread64", pwrite64 c"pwrite64", preadv64 c"preadv64", pwritev64 c"pwritev64", (offset), Some(offset);
}

/// # Safety
/// Each buffer must be writable in its whole length.
unsafe fn scatter(descriptor: c_int, parts: &[iovec], at: Option<off64_t>) -> io::Result<usize> {
    // SAFETY: the caller vouches for each buffer, and `read_into` gets the pointer and the length of a slice.
    unsafe {
        buffers::scatter(parts, |bytes| {
            read_into(descriptor, bytes.as_mut_ptr().cast(), bytes.len(), at).unwrap_or(Ok(0))
        })
    }
}

fn seek(descriptor: c_int, offset: off64_t, whence: c_int) -> Option<off64_t> {
    let to = match whence {
        libc::SEEK_SET => u64::try_from(offset).ok().map(SeekFrom::Start),
        libc::SEEK_CUR => Some(SeekFrom::Current(offset)),
        libc::SEEK_END => Some(SeekFrom::End(offset)),
        _ => None,
    };
    let to = to.ok_or_else(|| error(libc::EINVAL));
    file(descriptor).map(|file| answer(file.and_then(|file| file.seek(to?)).map(|at| at as i64)))
}

/// Defines functions that exist under two names, the second for large files.
macro_rules! with_two_names {
    ($($name:ident $text:literal, $name64:ident $text64:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $act:expr;)*) => { $(
        with_two_names! { @one $name $text: fn($($argument: $kind),*) -> $result, $act }
        with_two_names! { @one $name64 $text64: fn($($argument: $kind),*) -> $result, $act }
    )* };
    (@one $name:ident $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $act:expr) => {
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            type Call = unsafe extern "C" fn($($kind),*) -> $result;
            // SAFETY: the call is passed on unchanged.
            $act($($argument),*).unwrap_or_else(|| unsafe { real!($text as Call)($($argument),*) })
        }
    };
}

with_two_names! {
    lseek c"lseek", lseek64 c"lseek64": fn(descriptor: c_int, offset: off64_t, whence: c_int) -> off64_t, seek;
    ftruncate c"ftruncate", ftruncate64 c"ftruncate64": fn(descriptor: c_int, length: off64_t) -> c_int, truncate;
    fallocate c"fallocate", fallocate64 c"fallocate64":
        fn(descriptor: c_int, mode: c_int, offset: off64_t, length: off64_t) -> c_int, allocate;
    posix_fallocate c"posix_fallocate", posix_fallocate64 c"posix_fallocate64":
        fn(descriptor: c_int, offset: off64_t, length: off64_t) -> c_int, allocate_or_error;
    fsync c"fsync", fdatasync c"fdatasync": fn(descriptor: c_int) -> c_int, sync;
}

fn truncate(descriptor: c_int, length: off64_t) -> Option<c_int> {
    let length = u64::try_from(length).map_err(|_| error(libc::EINVAL));
    // The kernel reports a file that is not open for writing, and a directory, as an invalid argument.
    let is_unfit = |failure: &io::Error| [libc::EBADF, libc::EISDIR].contains(&number(failure));
    let resize = |file: Arc<dyn crate::File>| {
        file.set_length(length?).map_err(|failure| if is_unfit(&failure) { error(libc::EINVAL) } else { failure })
    };
    file(descriptor).map(|file| done(file.and_then(resize)))
}

fn sync(descriptor: c_int) -> Option<c_int> {
    file(descriptor).map(|file| done(file.and_then(|file| file.sync())))
}

fn extend(file: &dyn crate::File, offset: off64_t, length: off64_t) -> io::Result<()> {
    let end = offset.checked_add(length).and_then(|end| u64::try_from(end).ok());
    let end = end.ok_or_else(|| error(libc::EINVAL))?;
    if end > file.metadata().length { file.set_length(end) } else { Ok(()) }
}

fn allocate(descriptor: c_int, mode: c_int, offset: off64_t, length: off64_t) -> Option<c_int> {
    let is_plain = if mode == 0 { Ok(()) } else { Err(error(libc::EOPNOTSUPP)) };
    file(descriptor).map(|file| done(is_plain.and(file).and_then(|file| extend(&*file, offset, length))))
}

/// This function returns the error number.
fn allocate_or_error(descriptor: c_int, offset: off64_t, length: off64_t) -> Option<c_int> {
    let extended = file(descriptor)?.and_then(|file| extend(&*file, offset, length));
    Some(extended.map_or_else(|error| number(&error), |()| 0))
}

/// Refuses to share the memory of a simulated file. Allocators call `mmap`, which stays the C library's, while SQLite
/// and Rust's crates use this name.
///
/// # Safety
/// As for `mmap(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn mmap64(
    address: *mut c_void,
    length: size_t,
    protection: c_int,
    flags: c_int,
    descriptor: c_int,
    offset: off64_t,
) -> *mut c_void {
    if descriptor >= FIRST
        && flags & libc::MAP_SHARED != 0
        && let Some(process) = process::current()
    {
        set(&process.refuse("mmap: a simulated file can't be mapped into memory, which SQLite does in WAL mode"));
        return libc::MAP_FAILED;
    }
    // SAFETY: with 64 bits, both names stand for the same function.
    unsafe { libc::mmap(address, length, protection, flags, descriptor, offset) }
}

/// Duplicates descriptors, and locks ranges of files.
///
/// # Safety
/// As for `fcntl(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn fcntl(descriptor: c_int, command: c_int, argument: c_long) -> c_int {
    type Call = unsafe extern "C" fn(c_int, c_int, c_long) -> c_int;
    // A debug build of the standard library asks this before it closes a descriptor, and aborts if the call fails. A
    // `static` may keep a descriptor beyond its simulation, and other threads don't know the sockets.
    if descriptor >= FIRST && command == libc::F_GETFD {
        return libc::FD_CLOEXEC;
    }
    if descriptor >= sockets::FIRST {
        return answer(sockets::control(descriptor, command, argument)) as c_int;
    }
    let is_lock = locks::COMMANDS.contains(&command);
    let Some(open) = description(descriptor) else {
        if is_lock && let Some(process) = process::current() {
            return done(Err(process.refuse("fcntl locks a real file, which all nodes share: open it for writing")));
        }
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"fcntl" as Call)(descriptor, command, argument) };
    };
    let result = open.and_then(|open| match command {
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => Ok(add(open)),
        libc::F_GETFL => Ok(open.flags & !(libc::O_CREAT | libc::O_EXCL | libc::O_TRUNC | libc::O_CLOEXEC)),
        _ if is_lock => {
            let lock = argument as *mut libc::flock;
            // SAFETY: the argument of these commands is the address of a lock.
            let found = locks::control(&open, command, unsafe { lock.read() })?;
            // SAFETY: the commands that return a lock have a writable one as their argument.
            found.into_iter().for_each(|found| unsafe { lock.write(found) });
            Ok(0)
        }
        _ => Ok(0),
    });
    answer(result) as c_int
}

forwarded! {
    fcntl64: fn(descriptor: c_int, command: c_int, argument: c_long) -> c_int = fcntl(descriptor, command, argument);
}

/// Copies between descriptors inside the kernel, which cannot read simulated files. The standard library then copies by
/// itself.
macro_rules! refuse {
    ($($name:ident, $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $from:ident, $to:ident;)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            type Call = unsafe extern "C" fn($($kind),*) -> $result;
            if $from.max($to) >= FIRST {
                return answer::<i64>(Err(error(libc::EINVAL))) as $result;
            }
            // SAFETY: the call is passed on unchanged.
            unsafe { real!($text as Call)($($argument),*) }
        }
    )* };
}

refuse! {
    sendfile, c"sendfile": fn(to: c_int, from: c_int, offset: *mut off64_t, count: size_t) -> ssize_t, from, to;
    sendfile64, c"sendfile64": fn(to: c_int, from: c_int, offset: *mut off64_t, count: size_t) -> ssize_t, from, to;
}
