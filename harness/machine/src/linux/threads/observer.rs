//! Shows how the scheduler sees a blocking call, so that its assumptions about locks can be tried.

use std::cell::RefCell;
use std::ffi::c_int;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use super::calls::YIELDED;
use super::shared_locks::is_shared;

/// Real time after which a thread is taken to block without `syscall(SYS_futex)`.
const PATIENCE: Duration = Duration::from_secs(30);

/// A thread's first wait for a futex.
#[derive(Debug)]
#[cfg_attr(not(test), allow(dead_code, reason = "only the tests of parking_lot need the details"))]
pub(crate) struct FirstWait {
    pub address: usize,
    pub value: u32,
    pub is_shared: bool,
    pub yields: u32,
}

thread_local! {
    static OBSERVER: RefCell<Option<Sender<FirstWait>>> = const { RefCell::new(None) };
}

/// Reports a `futex` call, if this thread is observed.
pub(crate) fn record(address: usize, operation: c_int, value: u32) {
    let waits = [libc::FUTEX_WAIT, libc::FUTEX_WAIT_BITSET].contains(&(operation & !libc::FUTEX_PRIVATE_FLAG));
    if waits && let Ok(Some(observer)) = OBSERVER.try_with(RefCell::take) {
        _ = observer.send(FirstWait { address, value, is_shared: is_shared(address, value), yields: YIELDED.get() });
    }
}

/// Starts a thread that blocks. Returns `None` if the scheduler would not see that.
pub(crate) fn first_wait(block: Box<dyn FnOnce() + Send>) -> Option<FirstWait> {
    let (observer, waits) = mpsc::channel();
    thread::spawn(move || {
        OBSERVER.set(Some(observer));
        block();
        // The end of a thread takes locks too.
        OBSERVER.take();
    });

    waits.recv_timeout(PATIENCE).ok()
}
