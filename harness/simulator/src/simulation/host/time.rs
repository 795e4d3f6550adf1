//! The time since the start of the simulation.

use std::cell::Cell;
use std::time::Duration;

use super::current;

/// A millisecond in nanoseconds.
pub const MILLISECOND: u64 = 1_000_000;

thread_local! {
    /// True if the time is read from turmoil's clock of the current host. Otherwise it is the time of the run's step.
    static FOLLOWS_TURMOIL: Cell<bool> = const { Cell::new(false) };
    /// Set while the tasks of a process are dropped. turmoil would otherwise read the clock of the runtime that
    /// `drop_tasks` enters.
    static STOPPED: Cell<Option<Duration>> = const { Cell::new(None) };
}

/// Must be false until the first step: turmoil panics if a host that never ran is asked for its time, as when a fault
/// stops it at the start. On a shared host it stays false, because time does not pass within a step there.
pub(crate) fn follow_turmoil(follows: bool) {
    FOLLOWS_TURMOIL.set(follows);
}

/// Stops the time while this code runs.
pub(crate) fn stopped<R>(act: impl FnOnce() -> R) -> R {
    STOPPED.set(Some(elapsed()));
    let result = act();
    STOPPED.set(None);
    result
}

/// True if time can pass within the current step.
pub(crate) fn can_pass() -> bool {
    FOLLOWS_TURMOIL.get() && STOPPED.get().is_none()
}

/// The time of the current host. Between two steps, when no host runs, the time of the step; clocks are set then.
pub fn elapsed() -> Duration {
    if let Some(time) = STOPPED.get() {
        return time;
    }
    let of_host = if FOLLOWS_TURMOIL.get() { turmoil::sim_elapsed() } else { None };
    of_host.unwrap_or_else(|| Duration::from_nanos(current::now()))
}
