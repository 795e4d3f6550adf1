//! Records the real files that a run writes outside its hosts, for example in an invariant. All runs share them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use shakedown_machine::Opened;

/// The opened files, each with a flag that is set once it was reported to the user.
static SEEN: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());

/// Directories of the operating system. The standard library and others read files there, and no run changes them.
const OF_SYSTEM: [&str; 8] = ["/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sys", "/usr"];

fn seen() -> MutexGuard<'static, BTreeMap<String, bool>> {
    SEEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Remembers what a run opens.
pub(crate) fn opens(opened: Opened<'_>) {
    let what = match opened {
        Opened::File(path) if OF_SYSTEM.iter().any(|system| path.starts_with(system)) || is_own(path) => return,
        Opened::File(path) => format!("the real file {}, which all runs share", path.display()),
        Opened::Socket => "a socket outside any node, which fails".to_owned(),
    };
    // Another run may hold the lock. Waiting for it must not change the order in which this run's threads run.
    shakedown_machine::unsimulated(|| _ = seen().entry(what).or_default());
}

/// True for the program's own file, which the standard library reads to describe a panic.
fn is_own(path: &Path) -> bool {
    std::env::current_exe().is_ok_and(|program| program == path)
}

/// Returns the opened files that were not yet reported to the user.
pub fn take_new() -> Vec<String> {
    let mut seen = seen();
    let new = seen.iter_mut().filter(|(_, is_told)| !**is_told);
    let tell = |(what, is_told): (&String, &mut bool)| {
        *is_told = true;
        what.clone()
    };
    new.map(tell).collect()
}

/// Returns all opened files.
pub fn all() -> Vec<String> {
    seen().keys().cloned().collect()
}
