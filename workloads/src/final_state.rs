//! Checks of the **final state**: acknowledged writes must be visible at the end.
//!
//! Stores with stale reads still promise that writes take effect once, in an order that respects real time. So the
//! reads after all faults are healed must be consistent with such an order: the history of the writes and these last
//! reads alone must be linearizable. If retried writes may take effect again, an old write may overwrite a newer one,
//! and the check is weaker.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{
    Anomaly, Budget, Consistency, History, Level, ModelName, Operation, Outcome, Question, Subject, Undecided, Value,
    Verdict, read_rounds,
};

use crate::check::{judge_part, unknown_verdict};
use crate::set::WRITES_KEPT;
use crate::{Check, Judge};

/// The treatment of the reads before the last round.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlierReads {
    Hidden,
    /// For judges that take the last read as the final state, and learn from the others which writes took effect.
    Shown,
}

pub(crate) fn is_read(operation: &Operation<'_>) -> bool {
    matches!(operation.function(), "read" | "get")
}

/// Judges the writes together with one final read of each key, until each distinct answer has had its turn.
pub(crate) fn judge_each_answer(judge: &Judge, history: &History, budget: &Budget, earlier: EarlierReads) -> Verdict {
    let Some(round) = read_rounds::last(history) else {
        return unknown_verdict("the run ended before the final reads");
    };
    let answers = distinct_answers(history, &round);

    let mut verdict = Verdict::Valid;
    for turn in 0..answers.values().map(Vec::len).max().unwrap_or(1) {
        let is_kept = |operation: &Operation<'_>| {
            if !is_read(operation) {
                return operation.invoked() < round.end;
            }
            let Some(of_key) = answers.get(&operation.key()) else { return false };
            let is_shown = earlier == EarlierReads::Shown && operation.invoked() < round.start;
            is_shown || of_key[turn % of_key.len()].id() == operation.id()
        };

        match judge_part(judge, history, budget, &is_kept) {
            Verdict::Valid => {}
            invalid @ Verdict::Invalid(_) => return invalid,
            unknown @ Verdict::Unknown(_) => verdict = unknown,
        }
    }
    verdict
}

/// Checks that some order of the writes explains the final reads. `question` asks for an order of all operations.
///
/// The earlier reads show which writes of unknown outcome took effect. So if the search gives up without them, an order
/// that explains them too may still be easy to find.
pub(crate) fn explained_by(question: Question) -> Check {
    Check::question(WRITES_KEPT, question).map_judge(|judge| {
        move |history: &History, budget: &Budget| {
            let verdict = judge_each_answer(&judge, history, budget, EarlierReads::Hidden);
            let gave_up = matches!(verdict, Verdict::Unknown(_)) && has_final_answer(history);
            if gave_up && judge(history, budget) == Verdict::Valid { Verdict::Valid } else { verdict }
        }
    })
}

fn has_final_answer(history: &History) -> bool {
    read_rounds::last(history).is_some_and(|round| !distinct_answers(history, &round).is_empty())
}

/// For each key, the last successful read with each result. Later reads come first.
fn distinct_answers<'a>(
    history: &'a History,
    round: &Range<EventPosition>,
) -> BTreeMap<Option<&'a Value>, Vec<Operation<'a>>> {
    let mut answers: BTreeMap<Option<&Value>, Vec<Operation<'_>>> = BTreeMap::new();
    let in_round = history.operations().filter(|operation| round.contains(&operation.invoked()));
    for read in in_round.filter(|operation| is_read(operation) && operation.outcome() == Outcome::Ok) {
        let of_key = answers.entry(read.key()).or_default();
        of_key.retain(|other| other.result_id() != read.result_id());
        of_key.insert(0, read);
    }
    answers
}

/// [`explained_by`] for objects of a model.
pub(crate) fn explained_by_some_order(model: ModelName) -> Check {
    explained_by(Question::new(Subject::Objects(model), Consistency::Level(Level::Linearizable)))
}

/// Checks acknowledged writes in stores that may repeat them. `is_consistent` receives the argument of a write and the result
/// of a later read of the same key, and returns true if the read is consistent with the write.
pub(crate) fn with_repeated_writes(is_consistent: fn(&Value, &Value) -> bool) -> Check {
    let judge = move |history: &History, _: &Budget| {
        let mut writes: BTreeMap<Option<&Value>, Vec<Operation<'_>>> = BTreeMap::new();
        for write in history.operations().filter(|o| !is_read(o) && o.outcome() == Outcome::Ok) {
            writes.entry(write.key()).or_default().push(write);
        }
        let mut judged = false;
        let mut lost = Vec::new();
        for read in history.operations().filter(|o| is_read(o) && o.outcome() == Outcome::Ok) {
            judged = true;
            let before = writes.get(&read.key()).into_iter().flatten().filter(|o| o.completed() < read.invoked());
            lost.extend(
                before.copied().find(|o| !is_consistent(o.argument(), read.result())).map(|o| lost_write(o, read)),
            );
        }
        match judged {
            _ if !lost.is_empty() => Verdict::Invalid(lost),
            true => Verdict::Valid,
            false => Verdict::Unknown(Undecided { reason: "no read succeeded at the end".to_owned() }),
        }
    };
    Check::claim(WRITES_KEPT, judge).in_the_last_look()
}

fn lost_write(write: Operation<'_>, read: Operation<'_>) -> Anomaly {
    let of = read.key().map_or_else(String::new, |key| format!(" of key {key}"));
    let sentence = format!(
        "the last read{of} returned {} {}, although the {} of {} by client {} had succeeded {}",
        read.result(),
        read.ended(),
        write.function(),
        write.argument(),
        write.process(),
        write.ended(),
    );
    Anomaly { name: "lost-write", proof: vec![write.id(), read.id()], sentence, ..Anomaly::default() }
}

#[cfg(test)]
mod tests {
    use crate::Outcome::Ok;
    use crate::testing::Judged;
    use crate::{Append, Kv, append, kv};

    #[test]
    fn the_answer_of_each_node_counts() {
        let write = (0, kv::KvOperation::Write { key: 3, value: 1 }, Ok(None));
        let read = |process, value| (process, kv::KvOperation::Read { key: 3 }, Ok(value));
        assert_eq!(Judged::new(&Kv::default(), &[write, read(1, None), read(2, Some(1))]).broken().len(), 1);
    }

    #[test]
    fn a_write_missing_from_the_final_reads_is_lost() {
        let write = |value| (0, kv::KvOperation::Write { key: 3, value }, Ok(None));
        let read = |value| (1, kv::KvOperation::Read { key: 3 }, Ok(value));
        let broken = |last| Judged::new(&Kv::default(), &[write(1), read(None), write(2), read(last)]).broken().len();
        assert_eq!([Some(2), Some(1), None].map(broken), [0, 1, 1], "only the last read counts");
        let append = |piece| (0, append::AppendOperation::Append { key: 3, piece }, Ok(Vec::new()));
        let broken = |last: &[i64]| {
            let get = (1, append::AppendOperation::Get { key: 3 }, Ok(last.to_vec()));
            Judged::new(&Append::default(), &[append(1), append(12), get]).broken().len()
        };
        assert_eq!([&[1, 12][..], &[12], &[1, 12, 12], &[12, 1]].map(broken), [0, 1, 1, 1]);
    }
}
