//! Runs a simulation on a thread of its own, which can be abandoned if the simulated code waits forever.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::sync::mpsc::{self, Sender};
use std::thread;

thread_local! {
    /// Tells the caller of [`apart`] why this thread is stuck.
    static CALLER: RefCell<Option<Sender<String>>> = const { RefCell::new(None) };
}

/// Runs a function on a new thread, and waits for it. A panic is passed on.
///
/// # Errors
/// A sentence, if a simulation on that thread waits for something that never comes, or exits in a way that can't be
/// simulated with this version of Rust. The thread then sleeps for the rest of the program, and none of its values is
/// dropped. On any other thread, such a simulation ends the program.
pub fn apart<T: Send>(run: impl FnOnce() -> T + Send) -> Result<T, String> {
    let (caller, stuck) = mpsc::channel();
    let run = move || {
        CALLER.set(Some(caller));
        run()
    };
    // SAFETY: the thread uses its borrows only until this function returns: it is joined, or `abandon` has stopped it.
    let thread = unsafe { thread::Builder::new().spawn_unchecked(run) }.expect("the program can start a thread");
    // The end of the thread closes the channel.
    match stuck.recv() {
        Ok(why) => Err(why),
        Err(_) => Ok(thread.join().unwrap_or_else(|panicked| resume_unwind(panicked))),
    }
}

/// Stops this thread forever if [`apart`] started it. No thread that it started may run any more.
#[allow(dead_code, reason = "only platforms with interception notice that a simulation is stuck")]
pub(crate) fn abandon(why: &str) {
    if let Some(caller) = CALLER.take() {
        _ = caller.send(why.to_owned());
        loop {
            thread::park();
        }
    }
}
