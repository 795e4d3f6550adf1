//! Access to the C library's own functions.

use std::ffi::{CStr, c_long, c_void};
use std::sync::atomic::{AtomicPtr, Ordering};

/// The C library's function of this name, as a function pointer. To be used in unsafe code: the type must be the
/// function's signature.
macro_rules! real {
    ($name:literal as $signature:ty) => {{
        static ADDRESS: std::sync::atomic::AtomicPtr<std::ffi::c_void> =
            std::sync::atomic::AtomicPtr::new(std::ptr::null_mut());
        std::mem::transmute::<*mut std::ffi::c_void, $signature>($crate::linux::real::find(&ADDRESS, $name))
    }};
}
pub(super) use real;

/// Finds a function that the definitions of this program hide, and remembers its address.
pub(crate) fn find(address: &AtomicPtr<c_void>, name: &CStr) -> *mut c_void {
    let mut found = address.load(Ordering::Relaxed);
    if found.is_null() {
        // SAFETY: the name ends with a zero. `RTLD_NEXT` skips the definitions of this program.
        found = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
        if found.is_null() {
            std::process::abort();
        }
        address.store(found, Ordering::Relaxed);
    }
    found
}

type Syscall = unsafe extern "C" fn(c_long, c_long, c_long, c_long, c_long, c_long, c_long) -> c_long;

/// Calls the operating system, even in a simulation.
///
/// # Safety
/// As for `syscall(2)`.
pub(crate) unsafe fn real_syscall(number: c_long, arguments: [c_long; 6]) -> c_long {
    let [one, two, three, four, five, six] = arguments;
    // SAFETY: the call is passed on unchanged.
    unsafe { real!(c"syscall" as Syscall)(number, one, two, three, four, five, six) }
}
