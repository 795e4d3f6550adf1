//! The functions of the C library that this package replaces on Linux.
//!
//! The unsafe code follows three rules. Each function has the signature that the C library declares, with variable
//! arguments as fixed ones, which have the same registers in the calling conventions of Linux. Pointers are used only as
//! the manual of the function permits its callers to expect. Calls that are not simulated go to the C library unchanged.

mod clocks;
mod errno;
mod files;
mod random;
mod real;
mod sockets;
mod syscall;
mod threads;

pub use sockets::close_in_order;
pub use threads::{run_others, share, shared, unsimulated};

use crate::{ANSWERS, Answers, Opened};

pub const IS_SUPPORTED: bool = true;

/// Begins a simulation on this thread.
pub fn begin(answers: &'static Answers) {
    link();
    threads::begin(answers);
}

/// Ends the threads of one simulated machine.
pub fn end_threads(owner: usize) {
    threads::end_of(|known| known == owner);
}

/// Ends the threads of the current simulation, and closes the files that they left open.
pub fn finish() {
    threads::end_of(|_| true);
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

/// Refers to the definitions. The linker leaves out object files to which nothing refers.
fn link() {
    let defined = [
        clocks::clock_gettime as *const (),
        files::open64 as *const (),
        random::getrandom as *const (),
        sockets::epoll_wait as *const (),
        sockets::getaddrinfo as *const (),
        sockets::socket as *const (),
        syscall::syscall as *const (),
        threads::pthread_create as *const (),
    ];
    std::hint::black_box(defined);
}
