//! A memory allocator may read the clock in a simulation, as jemalloc and mimalloc do.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::hint::black_box;
use std::thread;
use std::time::{Duration, Instant};

use shakedown_machine::{Answers, Unsimulated, simulate};

struct ReadsTheClock;

// SAFETY: all calls are passed on unchanged.
unsafe impl GlobalAlloc for ReadsTheClock {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        black_box(Instant::now());
        // SAFETY: see above.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, address: *mut u8, layout: Layout) {
        // SAFETY: see above.
        unsafe { System.dealloc(address, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: ReadsTheClock = ReadsTheClock;

thread_local! {
    static UPTIME: Cell<Duration> = const { Cell::new(Duration::from_secs(9)) };
    static READINGS: Cell<u32> = const { Cell::new(0) };
}

static ANSWERS: Answers = Answers {
    uptime: || {
        READINGS.set(READINGS.get() + 1);
        UPTIME.get()
    },
    date: || UPTIME.get(),
    sleep: |duration| UPTIME.set(UPTIME.get() + duration),
    pass: |duration| UPTIME.set(UPTIME.get() + duration),
    random: |bytes| bytes.fill(7),
    opens: |_| {},
    files: || None,
    network: || None,
    address: |_| None,
    owner: || 0,
};

#[test]
fn threads_allocate() {
    let _simulating = simulate(&ANSWERS);
    let allocate = |number| {
        thread::sleep(Duration::from_millis(1));
        vec![number; 9]
    };
    let threads: Vec<_> = (0..4).map(|number| thread::spawn(move || allocate(number))).collect();
    let lengths = threads.into_iter().map(|thread| thread.join().expect("it allocates").len());
    assert_eq!(lengths.sum::<usize>(), 36);
}

#[test]
fn an_unsimulated_allocator_asks_the_operating_system() {
    fn readings(allocator: &impl GlobalAlloc) -> u32 {
        let (before, layout) = (READINGS.get(), Layout::new::<u64>());
        // SAFETY: the layout is not empty, and the block is freed with it.
        unsafe { allocator.dealloc(allocator.alloc(layout), layout) };
        READINGS.get() - before
    }
    let _simulating = simulate(&ANSWERS);
    assert_eq!([readings(&Unsimulated(ReadsTheClock)), readings(&ReadsTheClock)], [0, 1]);
}
