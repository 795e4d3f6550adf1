//! The functions of the C library that this package replaces on Linux.
//!
//! The unsafe code follows three rules. Each function has the signature that the C library declares. Except in `open`,
//! which the compiler checks, variable arguments are fixed ones, which have the same registers in the calling conventions
//! of Linux. Pointers are used only as the manual of the function permits its callers to expect. Calls that are not
//! simulated go to the C library unchanged.

/// Defines functions of the C library as calls of other ones.
macro_rules! forwarded {
    ($($($name:ident)+: fn $arguments:tt -> $result:ty = $call:expr;)*) => { $($(
        /// # Safety
        /// As for the function of the C library.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C" fn $name $arguments -> $result {
            // SAFETY: the manual defines this function as that call, so both expect the same of their arguments.
            unsafe { $call }
        }
    )+)* };
}

mod assumptions;
mod buffers;
mod clocks;
mod errno;
mod files;
mod process;
mod random;
mod real;
mod sockets;
mod syscall;
mod threads;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use errno::number as error_number;
pub(crate) use process::{send_sigterm, start_process};
pub(crate) use sockets::close_in_order;
pub use sockets::{OptionPolicy, StoredOptions};
pub(crate) use threads::run_others;
pub(crate) use threads::{
    on_thread_ready, reset_thread_clocks, share, shared, suspend_threads, take_turns, threads_due_in, unsimulated,
};

use crate::{ANSWERS, Answers, Opened};

pub(crate) const IS_SUPPORTED: bool = true;

/// Begins a simulation on this thread.
pub(crate) fn begin(answers: &'static Answers) {
    link();
    threads::begin(answers);
}

/// See [`refused_features`](crate::refused_features).
pub(crate) fn refused_features() -> Vec<String> {
    assumptions::CALLS.refusals()
}

/// Ends the threads of one simulated machine.
pub(crate) fn end_threads(owner: usize) {
    threads::end_of(|known| known == owner);
    files::release_locks(|known| known == owner);
}

fn end_threads_of_all() {
    threads::end_of(|_| true);
    files::release_locks(|_| true);
}

/// Ends the threads of the current simulation, and closes the files that they left open.
pub(crate) fn finish() {
    end_threads_of_all();
    files::close_all(threads::simulation());
    sockets::close_all();
    threads::finish();
}

/// Tells the simulation about a real file or socket.
fn report(opened: Opened<'_>) {
    if let Some(answers) = ANSWERS.get() {
        (answers.opens)(opened);
    }
}

/// A panic of simulated code must not make the simulation unusable, so poisoning is ignored.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Refers to the definitions. The linker leaves out object files to which nothing refers.
fn link() {
    let defined = [
        clocks::clock_gettime as *const (),
        random::getrandom as *const (),
        sockets::epoll_wait as *const (),
        sockets::getaddrinfo as *const (),
        sockets::sendmsg as *const (),
        sockets::socket as *const (),
        syscall::syscall as *const (),
        threads::pthread_create as *const (),
    ];
    std::hint::black_box(defined);
    files::link();
    process::link();
}
