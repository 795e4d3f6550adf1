//! Serves the first allocations from static memory, so that a short process starts faster.

#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
pub mod constructors;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod maths;

use std::alloc::{GlobalAlloc, Layout};
use std::cell::UnsafeCell;
use std::mem::MaybeUninit;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU8, Ordering};

use talc::DefaultBinning;
use talc::base::Talc;
use talc::source::Manual;

/// Enough for the check of a few hundred operations.
const SIZE: usize = 1 << 20;

type Heap = Talc<Manual, DefaultBinning>;

// The states of the heap. A closed heap never reopens.
const OPEN: u8 = 0;
const IN_USE: u8 = 1;
const CLOSED: u8 = 2;

/// A global allocator that starts with a megabyte of static memory. `A` takes over as soon as a block does not fit, or
/// two threads use this memory at the same moment.
///
/// mimalloc reads several files when it starts, and has the kernel clear huge pages for its first blocks. A short check
/// needs neither. The static memory is reused, because the first access to each page costs a page fault.
pub struct QuickStart<A> {
    memory: UnsafeCell<MaybeUninit<[u8; SIZE]>>,
    heap: UnsafeCell<Heap>,
    state: AtomicU8,
    rest: A,
}

// SAFETY: `state` gives the heap to one thread at a time, and the heap gives each byte of `memory` to one caller.
unsafe impl<A: Sync> Sync for QuickStart<A> {}

impl<A> QuickStart<A> {
    /// Wraps an allocator.
    ///
    /// The result must not move after its first use, so put it into a `static`.
    pub const fn new(rest: A) -> QuickStart<A> {
        let (memory, heap) = (UnsafeCell::new(MaybeUninit::uninit()), UnsafeCell::new(Heap::new(Manual)));
        QuickStart { memory, heap, state: AtomicU8::new(OPEN), rest }
    }

    #[inline]
    fn owns(&self, block: *mut u8) -> bool {
        block.addr().wrapping_sub(self.memory.get().addr()) < SIZE
    }

    /// Returns a block of the static memory, unless the heap is closed.
    #[inline]
    fn take(&self, layout: Layout) -> Option<*mut u8> {
        // SAFETY: `GlobalAlloc` is never asked for an empty block.
        self.with_heap(|heap| unsafe { heap.try_allocate(layout) }.map(NonNull::as_ptr))
    }

    /// Calls `act` unless the heap is closed. Closes the heap if `act` fails, or if another thread is using it.
    #[inline]
    fn with_heap<R>(&self, act: impl FnOnce(&mut Heap) -> Option<R>) -> Option<R> {
        if self.state.load(Ordering::Relaxed) == CLOSED { None } else { self.with_open_heap(act) }
    }

    #[cold]
    #[inline(never)]
    fn with_open_heap<R>(&self, act: impl FnOnce(&mut Heap) -> Option<R>) -> Option<R> {
        let locked = self.state.compare_exchange(OPEN, IN_USE, Ordering::Acquire, Ordering::Relaxed);
        let result = locked.ok().and_then(|_| {
            // SAFETY: only this thread has changed the state to `IN_USE`.
            let heap = unsafe { &mut *self.heap.get() };
            if !heap.is_metadata_established() {
                // SAFETY: nothing else uses `memory`.
                unsafe { heap.claim(self.memory.get().cast(), SIZE) }?;
            }
            act(heap)
        });
        if result.is_some() {
            // This fails if another thread has closed the heap in the meantime.
            _ = self.state.compare_exchange(IN_USE, OPEN, Ordering::Release, Ordering::Relaxed);
        } else {
            self.state.store(CLOSED, Ordering::Relaxed);
            #[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
            constructors::run_once();
        }
        result
    }
}

// SAFETY: the heap and `rest` get back only their own blocks.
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
            if self.with_heap(|heap| Some(heap.try_realloc_in_place(block, layout, size))) == Some(true) {
                return block;
            }
            let new = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
            if !new.is_null() {
                new.copy_from_nonoverlapping(block, layout.size().min(size));
                self.dealloc(block, layout);
            }
            new
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if self.owns(block) {
            self.with_heap(|heap| {
                // SAFETY: the block came from the heap.
                unsafe { heap.deallocate(block, layout) };
                Some(())
            });
        } else {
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
        static ALONE: QuickStart<System> = QuickStart::new(System);
        static SHARED: QuickStart<System> = QuickStart::new(System);
        let fill = |allocator: &QuickStart<System>, byte: u8| {
            let layout = |nth: usize| Layout::from_size_align(1 + nth * 7, 1 << (nth % 9)).expect("it is valid");
            // SAFETY: each block is used within its size, and freed with its layout.
            unsafe {
                let blocks: Vec<_> = (0..600).map(|nth| (allocator.alloc_zeroed(layout(nth)), layout(nth))).collect();
                for (block, layout) in &blocks {
                    assert_eq!(block.addr() % layout.align(), 0);
                    assert!(std::slice::from_raw_parts(*block, layout.size()).iter().all(|known| *known == 0));
                    block.write_bytes(byte, layout.size());
                }
                let own = blocks.iter().filter(|(block, _)| allocator.owns(*block)).count();
                for (block, layout) in blocks {
                    let block = allocator.realloc(block, layout, 2 * layout.size());
                    assert!(std::slice::from_raw_parts(block, layout.size()).iter().all(|known| *known == byte));
                    allocator.dealloc(block, Layout::from_size_align_unchecked(2 * layout.size(), layout.align()));
                }
                own
            }
        };
        let own = fill(&ALONE, 3);
        assert!((100..600).contains(&own), "{own}");
        // Two threads may close the heap at any time after its first block.
        let threads = [1, 2].map(|byte| std::thread::spawn(move || fill(&SHARED, byte)));
        let own: usize = threads.into_iter().map(|thread| thread.join().expect("its blocks are intact")).sum();
        assert!((1..1200).contains(&own), "{own}");
    }

    #[test]
    fn static_memory_is_reused_until_a_block_does_not_fit() {
        static ALLOCATOR: QuickStart<System> = QuickStart::new(System);
        let is_static = |size: usize| {
            let layout = Layout::array::<u8>(size).expect("it is valid");
            // SAFETY: the block is freed with its layout.
            unsafe {
                let block = ALLOCATOR.alloc(layout);
                ALLOCATOR.dealloc(block, layout);
                ALLOCATOR.owns(block)
            }
        };
        assert_eq!([SIZE / 2, SIZE / 2, SIZE / 2, SIZE, 1].map(is_static), [true, true, true, false, false]);
    }
}
