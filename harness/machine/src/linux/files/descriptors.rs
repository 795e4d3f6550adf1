//! Calls with the descriptor of an open file.

use std::ffi::{c_int, c_long, c_uint, c_void};
use std::io::{self, SeekFrom};
use std::slice;

use libc::{iovec, off64_t, size_t, ssize_t};

use super::super::errno::{answer, done, number};
use super::super::real::real;
use super::super::sockets;
use super::{add, file, remove};

fn length(result: io::Result<usize>) -> ssize_t {
    answer(result.map(|length| length as i64)) as ssize_t
}

/// # Safety
/// As for `close(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn close(descriptor: c_int) -> c_int {
    if descriptor >= sockets::FIRST {
        sockets::close(descriptor);
        return 0;
    }
    if descriptor >= super::FIRST {
        remove(descriptor);
        return 0;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"close" as unsafe extern "C" fn(c_int) -> c_int)(descriptor) }
}

/// Defines a call that reads or writes one buffer.
macro_rules! transfer {
    ($($name:ident, $text:literal, $buffer:ty, ($($at:ident: $offset:ty)?), $act:expr;)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name(descriptor: c_int, buffer: $buffer, count: size_t $(, $at: $offset)?) -> ssize_t {
            type Call = unsafe extern "C" fn(c_int, $buffer, size_t $(, $offset)?) -> ssize_t;
            let at: [off64_t; 0 $(+ { _ = stringify!($at); 1 })?] = [$($at)?];
            let at = at.first().map(|at| *at as u64);
            if sockets::is_waker(descriptor) {
                super::super::threads::wake_reactors();
                return count as ssize_t;
            }
            match file(descriptor) {
                // SAFETY: the caller provides a buffer of this length.
                Some(file) => length(file.and_then(|file| unsafe { $act(&*file, buffer, count, at) })),
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as Call)(descriptor, buffer, count $(, $at)?) },
            }
        }
    )* };
}

/// # Safety
/// The buffer must have this length.
unsafe fn read_into(file: &dyn crate::File, into: *mut c_void, count: size_t, at: Option<u64>) -> io::Result<usize> {
    if count == 0 {
        return Ok(0);
    }
    // SAFETY: see above. The buffer may be uninitialised, and is only written.
    file.read(unsafe { slice::from_raw_parts_mut(into.cast(), count) }, at)
}

/// # Safety
/// The buffer must have this length.
unsafe fn write_from(file: &dyn crate::File, from: *const c_void, count: size_t, at: Option<u64>) -> io::Result<usize> {
    if count == 0 {
        return Ok(0);
    }
    // SAFETY: see above.
    file.write(unsafe { slice::from_raw_parts(from.cast(), count) }, at)
}

transfer! {
    read, c"read", *mut c_void, (), read_into;
    write, c"write", *const c_void, (), write_from;
    pread, c"pread", *mut c_void, (offset: off64_t), read_into;
    pread64, c"pread64", *mut c_void, (offset: off64_t), read_into;
    pwrite, c"pwrite", *const c_void, (offset: off64_t), write_from;
    pwrite64, c"pwrite64", *const c_void, (offset: off64_t), write_from;
}

/// Transfers several buffers until one is not filled.
///
/// # Safety
/// As for `readv(2)`.
unsafe fn each_buffer(
    buffers: *const iovec,
    count: c_int,
    mut transfer: impl FnMut(&iovec) -> io::Result<usize>,
) -> io::Result<usize> {
    let mut all = 0;
    // SAFETY: the caller provides this number of buffers.
    for buffer in unsafe { slice::from_raw_parts(buffers, count.max(0) as usize) } {
        match transfer(buffer) {
            Ok(done) => {
                all += done;
                if done < buffer.iov_len {
                    break;
                }
            }
            Err(error) if all == 0 => return Err(error),
            Err(_) => break,
        }
    }
    Ok(all)
}

type Vectored = unsafe extern "C" fn(c_int, *const iovec, c_int) -> ssize_t;

/// # Safety
/// As for `readv(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn readv(descriptor: c_int, buffers: *const iovec, count: c_int) -> ssize_t {
    // SAFETY: the arguments come from the caller.
    unsafe {
        match file(descriptor) {
            Some(file) => length(file.and_then(|file| {
                each_buffer(buffers, count, |buffer| read_into(&*file, buffer.iov_base, buffer.iov_len, None))
            })),
            None => real!(c"readv" as Vectored)(descriptor, buffers, count),
        }
    }
}

/// # Safety
/// As for `writev(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn writev(descriptor: c_int, buffers: *const iovec, count: c_int) -> ssize_t {
    // SAFETY: the arguments come from the caller.
    unsafe {
        match file(descriptor) {
            Some(file) if descriptor >= sockets::FIRST => {
                // One message on the network, as with a real socket.
                let buffers = slice::from_raw_parts(buffers, count.max(0) as usize);
                let mut bytes = Vec::new();
                for buffer in buffers.iter().filter(|buffer| buffer.iov_len > 0) {
                    bytes.extend_from_slice(slice::from_raw_parts(buffer.iov_base.cast(), buffer.iov_len));
                }
                length(file.and_then(|file| file.write(&bytes, None)))
            }
            Some(file) => length(file.and_then(|file| {
                each_buffer(buffers, count, |buffer| write_from(&*file, buffer.iov_base, buffer.iov_len, None))
            })),
            None => real!(c"writev" as Vectored)(descriptor, buffers, count),
        }
    }
}

fn seek(descriptor: c_int, offset: off64_t, whence: c_int) -> Option<off64_t> {
    let to = match whence {
        libc::SEEK_SET => u64::try_from(offset).ok().map(SeekFrom::Start),
        libc::SEEK_CUR => Some(SeekFrom::Current(offset)),
        libc::SEEK_END => Some(SeekFrom::End(offset)),
        _ => None,
    };
    let to = to.ok_or_else(|| io::Error::from_raw_os_error(libc::EINVAL));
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
        pub unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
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
    let length = u64::try_from(length).map_err(|_| io::Error::from_raw_os_error(libc::EINVAL));
    file(descriptor).map(|file| done(file.and_then(|file| file.set_length(length?))))
}

fn sync(descriptor: c_int) -> Option<c_int> {
    file(descriptor).map(|file| done(file.and_then(|file| file.sync())))
}

fn extend(file: &dyn crate::File, offset: off64_t, length: off64_t) -> io::Result<()> {
    let end = offset.checked_add(length).and_then(|end| u64::try_from(end).ok());
    let end = end.ok_or_else(|| io::Error::from_raw_os_error(libc::EINVAL))?;
    if end > file.metadata().length { file.set_length(end) } else { Ok(()) }
}

fn allocate(descriptor: c_int, mode: c_int, offset: off64_t, length: off64_t) -> Option<c_int> {
    let is_plain = if mode == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(libc::EOPNOTSUPP)) };
    file(descriptor).map(|file| done(is_plain.and(file).and_then(|file| extend(&*file, offset, length))))
}

/// This function returns the error number.
fn allocate_or_error(descriptor: c_int, offset: off64_t, length: off64_t) -> Option<c_int> {
    let extended = file(descriptor)?.and_then(|file| extend(&*file, offset, length));
    Some(extended.map_or_else(|error| number(&error), |()| 0))
}

/// Duplicates descriptors. Locks always succeed, because a simulated machine runs one process.
///
/// # Safety
/// As for `fcntl(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fcntl(descriptor: c_int, command: c_int, argument: c_long) -> c_int {
    if descriptor >= sockets::FIRST {
        return answer(sockets::control(descriptor, command, argument)) as c_int;
    }
    // SAFETY: the call is passed on unchanged.
    unsafe { control(descriptor, command, argument) }.unwrap_or_else(|| unsafe {
        real!(c"fcntl" as unsafe extern "C" fn(c_int, c_int, c_long) -> c_int)(descriptor, command, argument)
    })
}

/// # Safety
/// As for `fcntl(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fcntl64(descriptor: c_int, command: c_int, argument: c_long) -> c_int {
    // SAFETY: the arguments come from the caller.
    unsafe { fcntl(descriptor, command, argument) }
}

/// # Safety
/// As for `fcntl(2)`.
unsafe fn control(descriptor: c_int, command: c_int, argument: c_long) -> Option<c_int> {
    Some(match (file(descriptor)?, command) {
        (Ok(file), libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) => add(file),
        (Ok(_), libc::F_GETLK | libc::F_OFD_GETLK) => {
            // SAFETY: the caller provides a lock.
            unsafe { (*(argument as *mut libc::flock)).l_type = libc::F_UNLCK as _ };
            0
        }
        (Ok(_), libc::F_GETFL) => libc::O_RDWR,
        (file, _) => done(file.map(|_| ())),
    })
}

/// Copies between descriptors inside the kernel, which cannot read simulated files. The standard library then copies by
/// itself.
macro_rules! refuse {
    ($($name:ident, $text:literal: fn($($argument:ident: $kind:ty),*) -> $result:ty, $from:ident, $to:ident;)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name($($argument: $kind),*) -> $result {
            type Call = unsafe extern "C" fn($($kind),*) -> $result;
            if $from.max($to) >= super::FIRST {
                return answer::<i64>(Err(io::Error::from_raw_os_error(libc::EINVAL))) as $result;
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

/// Defines calls that succeed on a simulated file without an effect.
macro_rules! without_effect {
    ($($name:ident, $text:literal: fn($($argument:ident: $kind:ty),*);)*) => { $(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub unsafe extern "C" fn $name(descriptor: c_int $(, $argument: $kind)*) -> c_int {
            type Call = unsafe extern "C" fn(c_int $(, $kind)*) -> c_int;
            match file(descriptor) {
                Some(file) => done(file.map(|_| ())),
                // SAFETY: the call is passed on unchanged.
                None => unsafe { real!($text as Call)(descriptor $(, $argument)*) },
            }
        }
    )* };
}

without_effect! {
    flock, c"flock": fn(operation: c_int);
    fchmod, c"fchmod": fn(mode: c_uint);
    fchown, c"fchown": fn(user: c_uint, group: c_uint);
    futimens, c"futimens": fn(times: *const c_void);
    posix_fadvise, c"posix_fadvise": fn(offset: off64_t, length: off64_t, advice: c_int);
    posix_fadvise64, c"posix_fadvise64": fn(offset: off64_t, length: off64_t, advice: c_int);
    sync_file_range, c"sync_file_range": fn(offset: off64_t, length: off64_t, flags: c_uint);
}
