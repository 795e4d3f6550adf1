//! Tells a waiting thread to continue.

use std::ffi::c_long;
use std::sync::atomic::{AtomicU32, Ordering};

use super::super::real::real_syscall;

/// Tells a thread to continue.
pub(crate) struct Signal(AtomicU32);

/// The values of a [`Signal`].
const WAIT: u32 = 0;
/// The thread can continue.
pub(crate) const RUN: u32 = 1;
/// No thread can run. Only the thread of the simulation gets this.
pub(crate) const STUCK: u32 = 2;
/// The machine of the thread no longer exists.
pub(crate) const VANISH: u32 = 3;
/// The simulation can't continue. Only the thread of the simulation gets this.
pub(crate) const ABANDON: u32 = 4;

impl Signal {
    pub(crate) fn new() -> Signal {
        Signal(AtomicU32::new(WAIT))
    }

    pub(crate) fn send(&self, value: u32) {
        self.0.store(value, Ordering::Release);
        // SAFETY: the address is that of a living atomic.
        unsafe {
            real_syscall(libc::SYS_futex, [self.0.as_ptr() as c_long, c_long::from(libc::FUTEX_WAKE), 1, 0, 0, 0])
        };
    }

    /// Waits for a signal. Returns none after a second.
    pub(crate) fn receive(&self) -> Option<u32> {
        let second = libc::timespec { tv_sec: 1, tv_nsec: 0 };
        let arguments = [
            self.0.as_ptr() as c_long,
            c_long::from(libc::FUTEX_WAIT),
            c_long::from(WAIT),
            &raw const second as c_long,
            0,
            0,
        ];
        if self.0.load(Ordering::Acquire) == WAIT {
            // SAFETY: the addresses are those of a living atomic and a living time.
            unsafe { real_syscall(libc::SYS_futex, arguments) };
        }
        Some(self.0.swap(WAIT, Ordering::Acquire)).filter(|value| *value != WAIT)
    }
}
