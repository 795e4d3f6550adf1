//! The settings that `shakedown compare` gives to all built-in systems alike, in place of their own constants.

use std::cell::RefCell;
use std::time::Duration;

thread_local! {
    static CURRENT: RefCell<Option<Terms>> = const { RefCell::new(None) };
}

/// The behaviour of a client whose node does not answer. Times are on the client's clock.
#[derive(Clone, Copy, Debug)]
pub struct ClientPolicy {
    /// The time to wait for one node.
    pub timeout: Duration,
    /// The time limit of an operation, with all retries.
    pub patience: Duration,
    /// The delay after a node has answered that it knows no leader.
    pub pause: Duration,
    /// True if the nodes after the nearest one are asked in a random order.
    pub shuffles_nodes: bool,
}

/// The terms of a run in a comparison.
pub struct Terms {
    /// Returns the policy while the load lasts. A short timeout must not fail the final reads.
    pub policy: Box<dyn Fn() -> Option<ClientPolicy>>,
    /// The zone of each node. Empty if all are in one place.
    pub zones: Vec<usize>,
}

impl Terms {
    /// Reads the terms of the run on this thread, if it has any.
    pub fn read<T>(read: impl FnOnce(&Terms) -> T) -> Option<T> {
        CURRENT.with_borrow(|terms| terms.as_ref().map(read))
    }

    /// Applies the terms on this thread until the guard is dropped.
    pub fn install(self) -> TermsGuard {
        CURRENT.set(Some(self));
        TermsGuard(())
    }
}

pub struct TermsGuard(());

impl Drop for TermsGuard {
    fn drop(&mut self) {
        CURRENT.take();
    }
}
