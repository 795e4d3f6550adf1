//! Records the real files and sockets that simulated nodes open. All runs share these resources, so a service may see
//! state from an earlier run.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use shakedown_machine::Opened;

/// The opened files and sockets, each with a flag that is set once it was reported to the user.
static SEEN: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());

/// Directories of the operating system. The standard library and others read files there, and no run changes them.
const OF_SYSTEM: [&str; 8] = ["/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sys", "/usr"];

fn seen() -> MutexGuard<'static, BTreeMap<String, bool>> {
    SEEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Remembers what a node opens.
pub fn opens(opened: Opened<'_>) {
    let what = match opened {
        Opened::File(path) if OF_SYSTEM.iter().any(|system| path.starts_with(system)) || is_own(path) => return,
        Opened::File(path) => format!("the real file {}, which all runs share: use shakedown::fs", path.display()),
        Opened::Socket => "a socket in a thread, which fails: use tokio::net in a task".to_owned(),
    };
    // Another run may hold the lock. Waiting for it must not change the order in which this run's threads run.
    shakedown_machine::unsimulated(|| _ = seen().entry(what).or_default());
}

/// True for the program's own file, which the standard library reads to describe a panic.
fn is_own(path: &Path) -> bool {
    std::env::current_exe().is_ok_and(|program| program == path)
}

/// Returns the opened files and sockets that were not yet reported to the user.
pub fn take_new() -> Vec<String> {
    let mut seen = seen();
    let new = seen.iter_mut().filter(|(_, is_told)| !**is_told);
    let tell = |(what, is_told): (&String, &mut bool)| {
        *is_told = true;
        what.clone()
    };
    new.map(tell).collect()
}

/// Returns all opened files and sockets.
pub fn all() -> Vec<String> {
    seen().keys().cloned().collect()
}
