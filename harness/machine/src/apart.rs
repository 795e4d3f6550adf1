//! Runs a simulation on a thread of its own, which can be abandoned if the simulated code waits forever.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::{Duration, Instant};

thread_local! {
    /// Tells the caller of [`apart`] why this thread is stuck.
    static CALLER: RefCell<Option<Sender<String>>> = const { RefCell::new(None) };
    static BORROWER: RefCell<Option<Borrower>> = const { RefCell::new(None) };
}

/// Marks a thread that descends from [`apart`], and so may use what the caller has lent.
#[derive(Clone, Default)]
pub(crate) struct Borrower {
    /// Counts the threads that no simulation can stop.
    free_threads: Arc<AtomicUsize>,
    _count: Option<Arc<FreeThread>>,
}

struct FreeThread(Arc<AtomicUsize>);

impl Drop for FreeThread {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Release);
    }
}

#[allow(dead_code, reason = "only platforms with interception see new threads")]
impl Borrower {
    /// The mark for a thread that this one starts.
    pub(crate) fn for_child(is_simulated: bool) -> Option<Borrower> {
        let own = BORROWER.try_with(|own| own.borrow().clone()).ok()??;
        if is_simulated {
            return Some(own);
        }

        own.free_threads.fetch_add(1, Ordering::Relaxed);
        Some(Borrower { _count: Some(Arc::new(FreeThread(Arc::clone(&own.free_threads)))), ..own })
    }

    /// Marks this thread until it ends.
    pub(crate) fn begin(self) {
        BORROWER.set(Some(self));
    }
}

/// Runs a function on a new thread, and waits for it. A panic is passed on.
///
/// # Errors
/// A sentence, if a simulation on that thread waits for something that never comes, or exits in a way that can't be
/// simulated with this version of Rust. The thread then sleeps for the rest of the program, and none of its values is
/// dropped. On any other thread, such a simulation ends the program. It also does if the function has started a thread
/// outside the simulation that still runs, because that thread may use the values of the caller.
pub fn apart<T: Send>(run: impl FnOnce() -> T + Send) -> Result<T, String> {
    let (caller, stuck) = mpsc::channel();
    let run = move || {
        CALLER.set(Some(caller));
        Borrower::default().begin();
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

/// Stops this thread forever if [`apart`] started it, and it has no threads outside its simulation. Those of the
/// simulation must have stopped.
#[allow(dead_code, reason = "only platforms with interception notice that a simulation is stuck")]
pub(crate) fn abandon(why: &str) {
    if let Some(caller) = CALLER.take()
        && becomes_alone()
    {
        _ = caller.send(why.to_owned());
        loop {
            thread::park();
        }
    }
}

/// Waits for the threads outside the simulation to end. One that has done its work, such as a thread of a scope, still
/// counts until its thread-local values are dropped.
fn becomes_alone() -> bool {
    const PATIENCE: Duration = Duration::from_secs(2);
    let begun = Instant::now();

    while BORROWER.with_borrow(|own| own.iter().any(|own| own.free_threads.load(Ordering::Acquire) > 0)) {
        if begun.elapsed() > PATIENCE {
            return false;
        }
        thread::sleep(Duration::from_millis(1));
    }
    true
}
