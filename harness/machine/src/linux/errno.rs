//! Converts results to the convention of C functions: a number, or -1 and `errno`.

use std::ffi::c_int;
use std::io::{self, ErrorKind};

/// Converts a result to that of a C function: a number, or -1 and an error number.
pub(crate) fn answer<N: Into<i64>>(result: io::Result<N>) -> i64 {
    match result {
        Ok(number) => number.into(),
        Err(error) => {
            set(&error);
            -1
        }
    }
}

/// Sets `errno`.
pub(crate) fn set(error: &io::Error) {
    // SAFETY: the address is that of this thread's error number.
    unsafe { *libc::__errno_location() = number(error) };
}

/// The result of a failed function that returns a pointer.
pub(crate) fn null_with<T>(error: io::Error) -> *mut T {
    set(&error);
    std::ptr::null_mut()
}

pub(crate) fn error(number: c_int) -> io::Error {
    io::Error::from_raw_os_error(number)
}

pub(crate) fn done(result: io::Result<()>) -> c_int {
    answer(result.map(|()| 0)) as c_int
}

/// The value of `errno` that stands for an error.
pub fn number(error: &io::Error) -> c_int {
    error.raw_os_error().unwrap_or(match error.kind() {
        ErrorKind::NotFound => libc::ENOENT,
        ErrorKind::AlreadyExists => libc::EEXIST,
        ErrorKind::IsADirectory => libc::EISDIR,
        ErrorKind::NotADirectory => libc::ENOTDIR,
        ErrorKind::DirectoryNotEmpty => libc::ENOTEMPTY,
        ErrorKind::PermissionDenied => libc::EBADF,
        ErrorKind::InvalidInput => libc::EINVAL,
        ErrorKind::StorageFull => libc::ENOSPC,
        ErrorKind::FileTooLarge => libc::EFBIG,
        ErrorKind::AddrInUse => libc::EADDRINUSE,
        ErrorKind::AddrNotAvailable => libc::EADDRNOTAVAIL,
        ErrorKind::BrokenPipe => libc::EPIPE,
        ErrorKind::ConnectionRefused => libc::ECONNREFUSED,
        ErrorKind::ConnectionReset => libc::ECONNRESET,
        ErrorKind::NotConnected => libc::ENOTCONN,
        ErrorKind::NetworkUnreachable => libc::ENETUNREACH,
        ErrorKind::TimedOut => libc::ETIMEDOUT,
        ErrorKind::WouldBlock => libc::EAGAIN,
        ErrorKind::Unsupported => libc::EOPNOTSUPP,
        _ => libc::EIO,
    })
}
