//! The runs of earlier campaigns in a directory, which the overview page of the next campaign lists too.

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use super::JOURNAL;
use crate::record::RunRecord;
use crate::store::directory::{WriteError, find, reduction_of, write_file};

/// The runs of earlier campaigns in the same directory, one line each.
pub(super) const EARLIER: &str = "runs.earlier.jsonl";
/// The maximum number of earlier runs to keep.
const MAX_EARLIER: usize = 2_000;

/// Keeps the runs of the present campaign of a directory, so that the overview page of the next one lists them, too.
/// The newest ones come last.
///
/// # Errors
/// If they can't be written.
pub fn keep_earlier(folder: &Path) -> Result<(), WriteError> {
    keep_runs(folder, &folder.join(JOURNAL), &folder.join(EARLIER))
}

/// Like [`keep_earlier`], with the paths to which the journal and the earlier runs may have been moved.
pub(super) fn keep_runs(folder: &Path, journal: &Path, earlier: &Path) -> Result<(), WriteError> {
    let Ok(journal) = File::open(journal) else { return Ok(()) };
    let before = fs::read_to_string(earlier).unwrap_or_default();
    let mut newest: VecDeque<String> = before.split_inclusive('\n').map(str::to_owned).collect();

    let mut journal = BufReader::new(journal);
    let mut line = String::new();
    let mut is_first = true;
    // The last line of an interrupted campaign may be incomplete.
    while journal.read_line(&mut line).is_ok_and(|_| line.ends_with('\n')) {
        let run = std::mem::take(&mut line);
        // The first line describes the campaign.
        if !std::mem::take(&mut is_first) {
            newest.push_back(run);
        }
        if newest.len() > MAX_EARLIER {
            newest.pop_front();
        }
    }

    if newest.is_empty() { Ok(()) } else { write_file(folder, EARLIER, &String::from_iter(newest)).map(|_| ()) }
}

/// Returns the runs of earlier campaigns in a directory, except for those that `is_repeated` names. Runs whose pages are
/// still there have a directory.
pub fn earlier(folder: &Path, is_repeated: impl Fn(&str) -> bool) -> Vec<RunRecord> {
    let text = fs::read_to_string(folder.join(EARLIER)).unwrap_or_default();
    let mut names: BTreeSet<String> = BTreeSet::new();
    let mut runs = Vec::new();
    // If a run was repeated, the last time counts.
    for mut run in text.lines().rev().filter_map(|line| serde_json::from_slice::<RunRecord>(line.as_bytes()).ok()) {
        if is_repeated(&run.run) || !names.insert(run.run.clone()) {
            continue;
        }
        run.directory =
            find(folder, &run.run, |kept| kept.events_hash == run.events_hash).and_then(|kept| kept.directory);
        let shrunk = reduction_of(&run);
        runs.push(run);
        runs.extend(shrunk);
    }
    runs
}
