//! Keeps a memory allocator out of the simulation.

use std::alloc::{GlobalAlloc, Layout};

use crate::{ANSWERS, Answers};

/// A global allocator that gets the real time and real random bytes, even on a thread that simulates.
///
/// mimalloc asks for both, at moments that depend on all threads of the program. If the simulation answered, the random
/// bytes of the simulated code would differ from run to run.
///
/// ```
/// # use {shakedown_machine::Unsimulated, std::alloc::System as MiMalloc};
/// #[global_allocator]
/// static ALLOCATOR: Unsimulated<MiMalloc> = Unsimulated(MiMalloc);
/// ```
#[derive(Debug)]
pub struct Unsimulated<A>(pub A);

/// Not inlined, because the package with the allocator may be too little optimised for fast thread-locals.
#[inline(never)]
fn replace_answers(answers: Option<&'static Answers>) -> Option<&'static Answers> {
    ANSWERS.replace(answers)
}

#[inline]
fn without_answers<R>(call: impl FnOnce() -> R) -> R {
    let Some(answers) = replace_answers(None) else { return call() };
    let result = call();
    replace_answers(Some(answers));
    result
}

// SAFETY: all calls are passed on unchanged.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Unsimulated<A> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the rules of this method, which are the same for `A`.
        without_answers(|| unsafe { self.0.alloc(layout) })
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the rules of this method, which are the same for `A`.
        without_answers(|| unsafe { self.0.alloc_zeroed(layout) })
    }

    unsafe fn realloc(&self, address: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller keeps the rules of this method, which are the same for `A`.
        without_answers(|| unsafe { self.0.realloc(address, layout, size) })
    }

    unsafe fn dealloc(&self, address: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the rules of this method, which are the same for `A`.
        without_answers(|| unsafe { self.0.dealloc(address, layout) });
    }
}
