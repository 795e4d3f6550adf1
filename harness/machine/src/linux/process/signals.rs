//! Delivers SIGTERM to the handler that a service has installed.

use super::super::sockets;

/// See [`send_sigterm`](crate::send_sigterm).
pub(crate) fn send_sigterm() -> bool {
    // SAFETY: all fields are numbers or optional functions.
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    // SAFETY: without a new action, the call only fills the structure.
    unsafe { libc::sigaction(libc::SIGTERM, std::ptr::null(), &mut action) };
    let is_handled = ![libc::SIG_DFL, libc::SIG_IGN].contains(&action.sa_sigaction);
    if is_handled {
        // SAFETY: a handler is installed, so the signal does not end the program. It runs on this thread at once.
        unsafe { libc::raise(libc::SIGTERM) };
        sockets::report_signal();
    }
    is_handled
}
