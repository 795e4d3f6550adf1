//! The time since the start of the simulation.

use std::cell::Cell;
use std::time::Duration;

use super::host_context;

thread_local! {
    /// False before the first step. turmoil panics if a host that never ran is asked for its time, as when a fault stops
    /// it at the start.
    static HAS_STEPPED: Cell<bool> = const { Cell::new(false) };
    /// Set while the tasks of a process are dropped. turmoil would otherwise read the clock of the runtime that
    /// `drop_tasks` enters.
    static STOPPED: Cell<Option<Duration>> = const { Cell::new(None) };
    static CACHE: Cell<Cache> = const { Cell::new(Cache::Off) };
}

/// The last reading of turmoil's clock, see [`cached`].
#[derive(Clone, Copy, PartialEq)]
enum Cache {
    Off,
    Empty,
    Holds(Duration),
}

/// Called for each new simulation with false, and with true before each step.
pub fn set_stepped(has_stepped: bool) {
    HAS_STEPPED.set(has_stepped);
    // A panic may have ended `cached` early.
    CACHE.set(Cache::Off);
}

/// Stops the time while this code runs.
pub fn stopped<R>(act: impl FnOnce() -> R) -> R {
    STOPPED.set(Some(elapsed()));
    let result = act();
    STOPPED.set(None);
    result
}

/// Polls tasks, and reads turmoil's clock at most once for all of them. A reading takes some 300 instructions, and tokio
/// advances the clock only when no task is ready.
pub fn cached(poll: impl FnOnce()) {
    CACHE.set(Cache::Empty);
    poll();
    CACHE.set(Cache::Off);
}

/// Call it after advancing the clock from within a task.
pub fn clear_cache() {
    if CACHE.get() != Cache::Off {
        CACHE.set(Cache::Empty);
    }
}

pub fn is_stopped() -> bool {
    STOPPED.get().is_some()
}

/// The time of the current host. Between two steps, when no host runs, the time of the step; clocks are set then.
pub fn elapsed() -> Duration {
    if let Some(time) = STOPPED.get() {
        return time;
    }
    let cache = CACHE.get();
    if let Cache::Holds(time) = cache {
        return time;
    }
    let of_host = if HAS_STEPPED.get() { turmoil::sim_elapsed() } else { None };
    if let (Cache::Empty, Some(time)) = (cache, of_host) {
        CACHE.set(Cache::Holds(time));
    }
    of_host.unwrap_or_else(|| Duration::from_nanos(host_context::now()))
}
