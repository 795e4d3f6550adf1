//! Checks what the scheduler assumes about the private parts of parking_lot. If one of these tests fails with a new
//! version, runs with threads no longer repeat until `shared_locks.rs` is adapted.

use std::sync::mpsc;

use super::calls::YIELDS;
use super::observer::{FirstWait, first_wait};
use super::shared_locks::PARKED;
use super::value_at;

fn wait_of(block: impl FnOnce() + Send + 'static) -> FirstWait {
    first_wait(Box::new(block)).expect("locks no longer block in `syscall(SYS_futex)`")
}

macro_rules! tests_of {
    ($version:ident: $locks:ident, $core:ident) => {
        mod $version {
            use super::*;

            /// One test, because the second part locks a queue that the first may need.
            #[test]
            fn parking_lot_waits_as_the_scheduler_expects() {
                a_lock_of_parking_lot_parks_in_a_thread_local_after_few_yields();
                the_queues_of_parking_lot_wait_on_the_stack();
            }

            fn a_lock_of_parking_lot_parks_in_a_thread_local_after_few_yields() {
                let lock: &$locks::Mutex<()> = Box::leak(Box::default());
                let (held, (release, released)) = (lock.lock(), mpsc::channel::<()>());
                let wait = wait_of(move || {
                    drop(lock.lock());
                    // Keeps the thread-local futex alive.
                    _ = released.recv();
                });
                assert!(wait.value == PARKED && !wait.is_shared, "parking_lot parks in another way now: {wait:?}");
                assert!(wait.yields < YIELDS / 2, "parking_lot yields more often now: {wait:?}");
                drop(held);
                assert_eq!(value_at(wait.address), 0, "parking_lot wakes with another value now");
                drop(release);
            }

            fn the_queues_of_parking_lot_wait_on_the_stack() {
                static KEY: u8 = 0;
                let key = &raw const KEY as usize;
                // SAFETY: only this test uses the key.
                let needs_queue = move || _ = unsafe { $core::unpark_all(key, $core::DEFAULT_UNPARK_TOKEN) };
                let mut wait = None;
                // The queue of the key is locked during this function.
                let holds_queue = |_| {
                    wait = Some(wait_of(needs_queue));
                    $core::DEFAULT_UNPARK_TOKEN
                };
                // SAFETY: only this test uses the key, and this thread uses no lock of parking_lot in the function.
                unsafe { $core::unpark_one(key, holds_queue) };
                assert!(
                    wait.as_ref().is_some_and(|wait| wait.is_shared),
                    "the queues of parking_lot wait elsewhere now: {wait:?}"
                );
            }
        }
    };
}

tests_of!(latest: parking_lot, parking_lot_core);
tests_of!(previous: parking_lot_12, parking_lot_core_9);
