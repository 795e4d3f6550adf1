//! Tells a replica that is still catching up from one that has lost writes.

use rustc_hash::FxHashSet;
use shakedown_checkers::history::Operation;
use shakedown_checkers::{Anomaly, History, Outcome, read_rounds};

/// True if each of these losses is one of a key whose final reads were still changing.
pub(super) fn may_explain(losses: &[Anomaly], history: &History) -> bool {
    let changing = reads_with_new_answers(history);
    let keys: FxHashSet<_> = changing.iter().map(|read| read.key_id()).collect();

    losses.iter().all(|loss| loss.proof.iter().any(|operation| keys.contains(&history.operation(*operation).key_id())))
}

/// The reads of the last round with an answer that no earlier round had, unless a probe wrote just before that round.
fn reads_with_new_answers(history: &History) -> Vec<Operation<'_>> {
    let rounds = read_rounds::all(history);
    let [.., previous, last] = &rounds[..] else { return Vec::new() };
    if previous.end != last.start {
        return Vec::new();
    }

    let mut earlier = FxHashSet::default();
    let mut new = Vec::new();
    for read in history.operations().filter(|read| read.outcome() == Outcome::Ok) {
        let answer = (read.key_id(), read.result_id());
        if last.contains(&read.invoked()) {
            if !earlier.contains(&answer) {
                new.push(read);
            }
        } else if read.invoked() >= rounds[0].start {
            earlier.insert(answer);
        }
    }
    new
}
