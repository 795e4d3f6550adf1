//! Serves the first allocations from static memory, so that a short process starts faster.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::UnsafeCell;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Enough for the check of a few hundred operations.
const SIZE: usize = 1 << 20;

/// A global allocator that takes its first megabyte from static memory, and never reuses it. `A` serves the rest.
///
/// For its first blocks, mimalloc has the kernel clear several huge pages. That was a sixth of the time of a small check.
pub struct QuickStart<A> {
    memory: UnsafeCell<MaybeUninit<[u8; SIZE]>>,
    /// The bytes of `memory` that were given out. It stays at [`SIZE`] once a block did not fit.
    used: AtomicUsize,
    rest: A,
}

// SAFETY: `used` gives each byte of `memory` to one caller only.
unsafe impl<A: Sync> Sync for QuickStart<A> {}

impl<A> QuickStart<A> {
    /// Wraps an allocator. The result must not move while blocks are in use, so put it into a `static`.
    pub const fn new(rest: A) -> QuickStart<A> {
        QuickStart { memory: UnsafeCell::new(MaybeUninit::uninit()), used: AtomicUsize::new(0), rest }
    }

    #[inline]
    fn owns(&self, block: *mut u8) -> bool {
        block.addr().wrapping_sub(self.memory.get().addr()) < SIZE
    }

    #[inline]
    fn take(&self, layout: Layout) -> Option<*mut u8> {
        if self.used.load(Ordering::Relaxed) == SIZE { None } else { self.take_next(layout) }
    }

    #[cold]
    fn take_next(&self, layout: Layout) -> Option<*mut u8> {
        let memory = self.memory.get().cast::<u8>();
        let begin = |used: usize| used + (memory.addr() + used).wrapping_neg() % layout.align();
        let end = |used: usize| begin(used).saturating_add(layout.size());
        let used = self.used.update(Ordering::Relaxed, Ordering::Relaxed, |used| end(used).min(SIZE));
        (end(used) <= SIZE).then(|| memory.wrapping_add(begin(used)))
    }
}

// SAFETY: blocks of `memory` are aligned and do not overlap, and `rest` gets back only its own blocks.
unsafe impl<A: GlobalAlloc> GlobalAlloc for QuickStart<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the call is passed on unchanged.
        self.take(layout).unwrap_or_else(|| unsafe { self.rest.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the block has this size. Otherwise, the call is passed on unchanged.
        unsafe {
            let block = self.take(layout).inspect(|block| block.write_bytes(0, layout.size()));
            block.unwrap_or_else(|| self.rest.alloc_zeroed(layout))
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the new layout is valid. Both blocks have the bytes that are copied.
        unsafe {
            if !self.owns(block) {
                return self.rest.realloc(block, layout, size);
            }
            let new = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
            if !new.is_null() {
                new.copy_from_nonoverlapping(block, layout.size().min(size));
            }
            new
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if !self.owns(block) {
            // SAFETY: the block came from `rest`.
            unsafe { self.rest.dealloc(block, layout) };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::System;

    use super::*;

    #[test]
    fn blocks_are_aligned_and_keep_their_bytes_on_both_sides_of_the_limit() {
        static ALLOCATOR: QuickStart<System> = QuickStart::new(System);
        let fill = |byte: u8| {
            let layout = |nth: usize| Layout::from_size_align(1 + nth * 7, 1 << (nth % 9)).expect("it is valid");
            // SAFETY: each block is used within its size, and freed with its layout.
            unsafe {
                let blocks: Vec<_> = (0..600).map(|nth| (ALLOCATOR.alloc_zeroed(layout(nth)), layout(nth))).collect();
                for (block, layout) in &blocks {
                    assert_eq!(block.addr() % layout.align(), 0);
                    assert!(std::slice::from_raw_parts(*block, layout.size()).iter().all(|known| *known == 0));
                    block.write_bytes(byte, layout.size());
                }
                let own = blocks.iter().filter(|(block, _)| ALLOCATOR.owns(*block)).count();
                for (block, layout) in blocks {
                    let block = ALLOCATOR.realloc(block, layout, 2 * layout.size());
                    assert!(std::slice::from_raw_parts(block, layout.size()).iter().all(|known| *known == byte));
                    ALLOCATOR.dealloc(block, Layout::from_size_align_unchecked(2 * layout.size(), layout.align()));
                }
                own
            }
        };
        let threads = [1, 2].map(|byte| std::thread::spawn(move || fill(byte)));
        let own: usize = threads.into_iter().map(|thread| thread.join().expect("its blocks are intact")).sum();
        assert!((100..1200).contains(&own), "{own}");
    }
}
