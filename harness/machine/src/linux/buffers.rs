//! Turns the buffers of C callers into slices, without breaking the rules of Rust for them.

use std::cell::Cell;
use std::ffi::c_void;
use std::io;

use libc::iovec;

thread_local! {
    /// Reused, because filling a new buffer with zeros would cost more than most reads.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// A C array as a slice. The pointer of an empty array may be null, which that of a slice may not.
///
/// # Safety
/// Unless `count` is 0, `first` must point to `count` initialised items that do not change during `'a`.
pub(crate) unsafe fn slice<'a, T>(first: *const T, count: usize) -> &'a [T] {
    // SAFETY: the array is not empty, so the caller vouches for it.
    if count == 0 { &[] } else { unsafe { std::slice::from_raw_parts(first, count) } }
}

/// Lets `read` fill a slice, and copies the bytes that it reports to the caller's buffer. That buffer may be
/// uninitialised, so it can't be a slice itself.
///
/// # Safety
/// `into` must have `space` writable bytes.
pub(crate) unsafe fn fill(
    into: *mut c_void,
    space: usize,
    read: impl FnOnce(&mut [u8]) -> io::Result<usize>,
) -> io::Result<usize> {
    let mut scratch = SCRATCH.try_with(Cell::take).unwrap_or_default();
    if scratch.len() < space {
        scratch = vec![0; space];
    }
    let length = read(&mut scratch[..space]).map(|length| length.min(space));
    if let Ok(length @ 1..) = length {
        // SAFETY: both buffers have at least `length` bytes, and the caller does not know the scratch buffer.
        unsafe { std::ptr::copy_nonoverlapping(scratch.as_ptr(), into.cast(), length) };
    }
    _ = SCRATCH.try_with(|kept| kept.set(scratch));
    length
}

/// Joins buffers, so that they become one message on the network, as with a real socket.
///
/// # Safety
/// Each buffer must be initialised in its whole length.
pub(crate) unsafe fn gather(parts: &[iovec]) -> Vec<u8> {
    // SAFETY: the caller vouches for each buffer.
    let bytes = |part: &iovec| unsafe { slice(part.iov_base.cast_const().cast::<u8>(), part.iov_len) };
    parts.iter().map(bytes).collect::<Vec<_>>().concat()
}

/// Reads once for all buffers, so that a datagram is not cut at the end of the first.
///
/// # Safety
/// Each buffer must be writable in its whole length.
pub(crate) unsafe fn scatter(parts: &[iovec], read: impl FnOnce(&mut [u8]) -> io::Result<usize>) -> io::Result<usize> {
    let mut bytes = vec![0_u8; parts.iter().map(|part| part.iov_len).sum()];
    let length = read(&mut bytes)?;

    let mut rest = &bytes[..length];
    for part in parts {
        // SAFETY: the caller vouches for each buffer.
        unsafe { fill(part.iov_base, part.iov_len, |into| io::Read::read(&mut rest, into)) }?;
    }
    Ok(length)
}
