//! The threads of the standard library wait and end as the scheduler expects. Otherwise, runs with threads would hang,
//! or would not repeat.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Condvar, Mutex, Once, RwLock};
use std::thread;
use std::time::Duration;

use super::super::lock;
use super::super::threads::first_wait;
use super::Assumption;

const MOMENT: Duration = Duration::from_micros(1);

pub(crate) const ALL: &[Assumption] = &[
    Assumption { feature: "Mutex", holds: || static_mutex_is_shared() && mutex_on_heap_is_private() },
    Assumption { feature: "RwLock", holds: static_rw_lock_is_shared },
    Assumption { feature: "Once", holds: static_once_is_shared },
    Assumption { feature: "Condvar", holds: static_condvar_is_private },
    Assumption { feature: "thread::park", holds: || waits_privately(|| thread::park_timeout(MOMENT)) },
    Assumption { feature: "thread_local!", holds: first_local_is_dropped_last },
];

/// True if the scheduler sees the wait, and takes it for one at a lock of the whole program.
pub(crate) fn waits_for_shared_lock(block: fn()) -> bool {
    first_wait(Box::new(block)).is_some_and(|wait| wait.is_shared)
}

/// True if the scheduler sees the wait, and takes it for one within a simulation.
fn waits_privately(block: impl FnOnce() + Send + 'static) -> bool {
    first_wait(Box::new(block)).is_some_and(|wait| !wait.is_shared)
}

fn static_mutex_is_shared() -> bool {
    static MUTEX: Mutex<()> = Mutex::new(());

    let _held = MUTEX.lock();
    waits_for_shared_lock(|| drop(MUTEX.lock()))
}

fn mutex_on_heap_is_private() -> bool {
    let mutex = Arc::new(Mutex::new(()));
    let wanted = Arc::clone(&mutex);

    let _held = mutex.lock();
    waits_privately(move || drop(wanted.lock()))
}

fn static_rw_lock_is_shared() -> bool {
    static RW_LOCK: RwLock<()> = RwLock::new(());

    let _held = RW_LOCK.write();
    waits_for_shared_lock(|| drop(RW_LOCK.read()))
}

fn static_once_is_shared() -> bool {
    static ONCE: Once = Once::new();

    let mut is_shared = false;
    ONCE.call_once(|| is_shared = waits_for_shared_lock(|| ONCE.call_once(|| ())));
    is_shared
}

fn static_condvar_is_private() -> bool {
    static MUTEX: Mutex<()> = Mutex::new(());
    static CONDVAR: Condvar = Condvar::new();

    waits_privately(|| drop(CONDVAR.wait_timeout(lock(&MUTEX), MOMENT)))
}

/// The first thread-local value of a thread ends its last turn, so no other may be dropped later.
fn first_local_is_dropped_last() -> bool {
    static DROPPED_LAST: AtomicU32 = AtomicU32::new(0);

    struct Local(u32);

    impl Drop for Local {
        fn drop(&mut self) {
            DROPPED_LAST.store(self.0, Ordering::Relaxed);
        }
    }

    thread_local! {
        static FIRST: Local = const { Local(1) };
        static SECOND: Local = const { Local(2) };
    }

    let thread = thread::spawn(|| FIRST.with(|_| SECOND.with(|_| ())));
    thread.join().is_ok() && DROPPED_LAST.load(Ordering::Relaxed) == 1
}
