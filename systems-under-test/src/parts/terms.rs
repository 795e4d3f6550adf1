//! The constants that a comparison makes equal. Each function takes a system's own value, which holds in all other runs.
//!
//! The own values are small, so that a short run fills windows and reaches timeouts. Stored plans depend on them.

use std::time::Duration;

use crate::system::terms::{ClientPolicy, Terms};

/// The batches that may be unanswered. A node sends about one in a millisecond, so no round trip fills this window.
pub const WINDOW: usize = 4_096;
/// The entries in one batch.
pub const BATCH: usize = 64;
/// Under an open load, writes that start over without a limit would multiply the load.
pub const CONFLICTS: usize = 8;
/// The requests and sessions that a node keeps, which is more than a run has.
const CAPACITY: usize = 1 << 24;

/// True in a comparison.
pub fn apply() -> bool {
    Terms::read(|_| ()).is_some()
}

pub fn policy() -> Option<ClientPolicy> {
    Terms::read(|terms| (terms.policy)())?
}

/// See [`ClientPolicy::timeout`].
pub fn timeout(own: Duration) -> Duration {
    policy().map_or(own, |policy| policy.timeout)
}

/// The time after which a node gives up a request, so that its client still hears of that.
pub fn before_timeout(own: Duration) -> Duration {
    policy().map_or(own, |policy| policy.timeout * 3 / 4)
}

/// See [`ClientPolicy::patience`].
pub fn patience(own: Duration) -> Duration {
    policy().map_or(own, |policy| policy.patience)
}

/// See [`ClientPolicy::pause`].
pub fn pause(own: Duration) -> Duration {
    policy().map_or(own, |policy| policy.pause)
}

/// The number of lost conflicts after which a write fails.
pub fn conflicts(own: usize) -> usize {
    policy().map_or(own, |_| CONFLICTS)
}

/// The number of unanswered batches.
pub fn window(own: usize) -> usize {
    if apply() { WINDOW } else { own }
}

/// The number of unanswered entries.
pub fn entries_in_flight(own: u64) -> u64 {
    if apply() { (WINDOW * BATCH) as u64 } else { own }
}

/// The size of a table of requests, sessions or entries.
pub fn capacity(own: usize) -> usize {
    if apply() { CAPACITY } else { own }
}

/// See [`Terms::zones`].
pub fn zones() -> Vec<usize> {
    Terms::read(|terms| terms.zones.clone()).unwrap_or_default()
}
