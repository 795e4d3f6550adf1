//! Indices that occur twice: two files in one, or clients that count their own events.

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::History;

/// True if each process numbers its own events, and the lines of all processes are interleaved. Indices may then
/// repeat. If no process continues after the first repeated index, the text is a concatenation of files from several
/// clients.
pub(super) fn processes_count_their_events(history: &History, position: u32) -> bool {
    let mut last: FxHashMap<u32, u64> = FxHashMap::default();
    let rises = history.operations().all(|operation| {
        last.insert(operation.process(), operation.index()).is_none_or(|before| before < operation.index())
    });
    let before: FxHashSet<u32> = (history.operations().filter(|operation| operation.invoked() < position))
        .map(|operation| operation.process())
        .collect();
    let mut behind = history.operations().filter(|operation| operation.invoked() >= position);
    // Without real time, the order of processes means nothing, so their files may follow each other.
    rises && (!history.has_real_time() || behind.any(|operation| before.contains(&operation.process())))
}

/// The error for a repeated index.
pub(super) fn duplicate_index(index: u64) -> String {
    format!(
        "found a second event with index {index}: expected unique indices (`check --join` merges the files of several clients)"
    )
}
