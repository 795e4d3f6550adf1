//! Finds the directories that an overlay can't copy up. A user namespace knows only one user and one group, so a change
//! below a directory of any other fails with `EOVERFLOW`, unless the upper layer already has that directory.
//!
//! The search runs outside the namespace, where the owners can be told apart.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use rustix::fs::{Access, access};
use rustix::process::{getegid, geteuid};

use super::sandbox::views::slow_points;

/// This reaches `/var/lib/NAME`. Searching all of `/usr` takes seconds.
const DEPTH: usize = 3;
const MAX_VISITED: usize = 1_000;
const OF_KERNEL: [&str; 3] = ["/dev", "/proc", "/sys"];

/// The directories that each layer has from the start: the shared ones, the home, and those near them or the root
/// that the user may change, although they or their ancestors belong to others.
pub(crate) fn adopted(shared: &[PathBuf]) -> Vec<PathBuf> {
    static FOUND: Mutex<BTreeMap<PathBuf, Vec<PathBuf>>> = Mutex::new(BTreeMap::new());

    let shared: Vec<PathBuf> = shared.iter().filter_map(|directory| directory.canonicalize().ok()).collect();
    let mut all = Vec::from_iter(std::env::home_dir().and_then(|home| home.canonicalize().ok()));
    all.extend(shared.iter().cloned());

    let mut found = FOUND.lock().unwrap_or_else(PoisonError::into_inner);
    for top in shared.into_iter().chain(["/".into()]) {
        all.extend_from_slice(found.entry(top).or_insert_with_key(|top| search(top)));
    }
    all
}

/// Each subdirectory has a budget of its own, so that a large one does not keep the search from the others.
fn search(top: &Path) -> Vec<PathBuf> {
    let mut skipped = slow_points().unwrap_or_default();
    skipped.extend(OF_KERNEL.map(PathBuf::from));

    subdirectories(top, &skipped).into_iter().flat_map(|branch| search_branch(branch, &skipped)).collect()
}

fn search_branch(branch: PathBuf, skipped: &[PathBuf]) -> Vec<PathBuf> {
    struct Visit {
        directory: PathBuf,
        depth: usize,
        is_below_foreign: bool,
    }

    let mut found = Vec::new();
    let mut queue = VecDeque::from([Visit { directory: branch, depth: 1, is_below_foreign: false }]);
    for _ in 0..MAX_VISITED {
        let Some(Visit { directory, depth, is_below_foreign }) = queue.pop_front() else { break };

        let is_foreign = is_below_foreign || has_other_owner(&directory);
        if depth < DEPTH {
            let visit = |directory| Visit { directory, depth: depth + 1, is_below_foreign: is_foreign };
            queue.extend(subdirectories(&directory, skipped).into_iter().map(visit));
        }
        if is_foreign && access(&directory, Access::WRITE_OK).is_ok() {
            found.push(directory);
        }
    }
    found
}

fn has_other_owner(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|status| status.uid() != geteuid().as_raw() || status.gid() != getegid().as_raw())
}

fn subdirectories(directory: &Path, skipped: &[PathBuf]) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));

    let mut paths: Vec<PathBuf> = directories.map(|entry| entry.path()).collect();
    paths.retain(|path| !skipped.contains(path));
    paths.sort();
    paths
}
