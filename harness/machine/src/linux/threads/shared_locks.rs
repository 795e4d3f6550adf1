//! Locks that all simulations of a program share. A thread that waits for one keeps its turn, because how long it waits
//! depends on the other simulations.

use std::ffi::{c_int, c_void};

/// The value at which threads of parking_lot wait.
pub(crate) const PARKED: u32 = 1;

/// True if the lock of a futex is shared.
pub(crate) fn is_shared(address: usize, value: u32) -> bool {
    is_static(address, value) || is_of_queues(address, value)
}

/// True if a futex is the `Mutex`, `RwLock` or `Once` of a `static`. The standard library takes such a lock whenever a
/// thread starts or ends.
fn is_static(address: usize, value: u32) -> bool {
    /// The values of the standard library for a lock on which threads wait. Those of a `Condvar` count from 0.
    const MUTEX: u32 = 2;
    const ONCE: u32 = 5;
    const RW_LOCK: u32 = 1 << 30;
    if value != MUTEX && value != ONCE && value < RW_LOCK {
        return false;
    }
    // SAFETY: zeros are a valid description, and the function accepts any address.
    unsafe {
        let mut object: libc::Dl_info = std::mem::zeroed();
        libc::dladdr(address as *const c_void, &mut object) != 0
    }
}

/// True if a thread waits for the queues in which parking_lot keeps the waiting threads of the whole program. Their lock
/// has its futex on the stack of the thread that waits. The other locks of parking_lot have it in a thread-local variable.
#[inline(never)] // `here` must be below the caller's variables on the stack.
fn is_of_queues(address: usize, value: u32) -> bool {
    /// The functions between that lock and this one need less of the stack.
    const FRAMES: usize = 8 << 10;
    let here = &raw const value as usize;
    value == PARKED && (here..here + FRAMES).contains(&address) && !is_thread_local(address)
}

/// True if the address is that of a thread-local variable of this thread.
fn is_thread_local(address: usize) -> bool {
    /// Returns 1 if the thread-local variables of a library include the address.
    unsafe extern "C" fn includes(library: *mut libc::dl_phdr_info, _: usize, address: *mut c_void) -> c_int {
        // SAFETY: the C library provides a description of a loaded library with its segments.
        let (first, segments) = unsafe {
            let library = &*library;
            let segments = std::slice::from_raw_parts(library.dlpi_phdr, library.dlpi_phnum.into());
            (library.dlpi_tls_data as usize, segments)
        };
        let size = segments.iter().find(|segment| segment.p_type == libc::PT_TLS).map_or(0, |segment| segment.p_memsz);
        c_int::from(first != 0 && (first..first + size as usize).contains(&(address as usize)))
    }
    // SAFETY: the function only compares the address.
    unsafe { libc::dl_iterate_phdr(Some(includes), address as *mut c_void) != 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_futexes_on_the_stack_are_those_of_queues() {
        thread_local!(static LOCAL: u32 = const { 1 });
        let shallow = || {
            let on_stack = 1_u32;
            assert!(is_of_queues(&raw const on_stack as usize, on_stack));
            assert!(!is_of_queues(&raw const on_stack as usize, 2));
            LOCAL.with(|local| assert!(is_thread_local(&raw const *local as usize)));
            assert!(!is_thread_local(&raw const on_stack as usize));
            let on_heap = Box::new(1_u32);
            assert!(!is_of_queues(&raw const *on_heap as usize, 1));
        };
        shallow();
        std::thread::spawn(shallow).join().expect("it does not panic");
    }
}
