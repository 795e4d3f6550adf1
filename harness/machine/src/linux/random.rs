//! Random bytes.

use std::ffi::{c_int, c_void};

use libc::{c_uint, size_t, ssize_t};

use super::real::real;
use crate::ANSWERS;

/// # Safety
/// As for `getrandom(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
    // getrandom 0.3 tests the function with an invalid buffer of length 0.
    let Some(answers) = ANSWERS.get().filter(|_| length > 0) else {
        type GetRandom = unsafe extern "C" fn(*mut c_void, size_t, c_uint) -> ssize_t;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"getrandom" as GetRandom)(buffer, length, flags) };
    };
    // SAFETY: the caller provides `length` writable bytes. They are initialised first, as a slice requires.
    let bytes = unsafe {
        std::ptr::write_bytes(buffer.cast::<u8>(), 0, length);
        std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length)
    };
    (answers.random)(bytes);
    length as ssize_t
}

/// # Safety
/// As for `getentropy(3)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getentropy(buffer: *mut c_void, length: size_t) -> c_int {
    if ANSWERS.get().is_none() || length > 256 {
        type GetEntropy = unsafe extern "C" fn(*mut c_void, size_t) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"getentropy" as GetEntropy)(buffer, length) };
    }
    // SAFETY: the caller provides `length` writable bytes, which is all that `getrandom` needs.
    unsafe { getrandom(buffer, length, 0) };
    0
}
