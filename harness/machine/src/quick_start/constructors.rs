//! Runs constructors of C code when they are first needed, instead of before `main`.
//!
//! The linker script of the binary (`harness/build.rs`) moves the constructor of mimalloc to the section
//! `deferred_constructors`. Without that script, the section holds only a function that does nothing.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::allocator::without_answers;

type Constructor = extern "C" fn();

extern "C" fn nothing() {}

/// The linker defines the bounds of a section only if the section exists.
#[used]
#[unsafe(link_section = "deferred_constructors")]
static PLACEHOLDER: Constructor = nothing;

unsafe extern "C" {
    static __start_deferred_constructors: [Constructor; 0];
    static __stop_deferred_constructors: [Constructor; 0];
}

/// Runs the constructors, unless they have run. `pthread_create` calls this too, so they always run on the main thread
/// while no other exists, as they would before `main`.
pub fn run_once() {
    static HAVE_RUN: AtomicBool = AtomicBool::new(false);
    if HAVE_RUN.swap(true, Ordering::Relaxed) {
        return;
    }
    let start = (&raw const __start_deferred_constructors).cast::<Constructor>();
    let bytes = (&raw const __stop_deferred_constructors).addr() - start.addr();
    // SAFETY: the section holds only pointers to constructors, and nothing writes to it.
    let constructors = unsafe { std::slice::from_raw_parts(start, bytes / size_of::<Constructor>()) };
    without_answers(|| {
        constructors.iter().for_each(|constructor| constructor());
        // This block is too large for the static memory, so mimalloc reserves its first addresses now. Under
        // `ulimit -v`, a later reservation may fail because other threads have taken the address space.
        drop(std::hint::black_box(Vec::<u8>::with_capacity(super::SIZE)));
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// For each call, whether it came from the main thread.
    static CALLS: Mutex<Vec<bool>> = Mutex::new(Vec::new());

    extern "C" fn record() {
        // SAFETY: these functions have no preconditions.
        let is_main = unsafe { libc::gettid() == libc::getpid() };
        CALLS.lock().expect("no holder panics").push(is_main);
    }

    #[used]
    #[unsafe(link_section = "deferred_constructors")]
    static RECORD: Constructor = record;

    #[test]
    fn constructors_run_once_on_the_main_thread_before_another_starts() {
        crate::linux::link();
        let calls = || CALLS.lock().expect("no holder panics").clone();
        assert_eq!(std::thread::spawn(calls).join().expect("it does not panic"), [true]);
        run_once();
        assert_eq!(calls(), [true]);
    }
}
