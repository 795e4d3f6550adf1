//! Size limits that differ from run to run, so that a short run also fills batches, rotates segments and takes snapshots.

use std::cell::RefCell;
use std::rc::Rc;

/// Chooses a limit, given its name and its usual value.
type Choose = Rc<dyn Fn(&'static str, usize) -> usize>;

thread_local! {
    static CHOOSE: RefCell<Option<Choose>> = const { RefCell::new(None) };
}

/// Returns a size limit for this run: `usual`, or a fraction of it down to a 32nd, rounded up.
///
/// Call it in [`System::node`](crate::System::node), and pass the result to your service. A name has the same value on
/// all nodes and after each restart. On other threads, and outside a run, the result is `usual`.
///
/// ```
/// # use shakedown_system as shakedown;
/// let entries_per_snapshot = shakedown::limit("snapshot", 128);
/// # assert_eq!(entries_per_snapshot, 128);
/// ```
pub fn limit(name: &'static str, usual: usize) -> usize {
    CHOOSE.with_borrow(|choose| choose.as_ref().map_or(usual, |choose| choose(name, usual)))
}

/// Answers the calls of [`limit`] on this thread until it is dropped. Only the simulation creates one.
pub struct LimitsGuard(());

impl LimitsGuard {
    pub fn new(choose: Choose) -> LimitsGuard {
        CHOOSE.set(Some(choose));
        LimitsGuard(())
    }
}

impl Drop for LimitsGuard {
    fn drop(&mut self) {
        CHOOSE.take();
    }
}
