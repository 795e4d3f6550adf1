//! Tells a replica that is still catching up from one that has lost writes.

use rustc_hash::FxHashSet;
use shakedown_checkers::{History, Outcome, read_rounds};

/// True if the last round of reads has an answer that no earlier round had, although no probe wrote just before it.
pub(super) fn has_new_answer(history: &History) -> bool {
    let rounds = read_rounds::all(history);
    let [.., previous, last] = &rounds[..] else { return false };
    if previous.end != last.start {
        return false;
    }

    let mut earlier = FxHashSet::default();
    for read in history.operations().filter(|read| read.outcome() == Outcome::Ok) {
        let answer = (read.key_id(), read.result_id());
        if last.contains(&read.invoked()) {
            if !earlier.contains(&answer) {
                return true;
            }
        } else if read.invoked() >= rounds[0].start {
            earlier.insert(answer);
        }
    }
    false
}
