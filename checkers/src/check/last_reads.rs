//! Convergence of a history that does not say when it became quiet, judged by the last reads of each key.
//!
//! ```text
//!   write 1 │ p1: read → nil   p0: read → 1   p1: read → 1     the last round agrees: a replica was late
//!           │ ╰─ early ──────╯ ╰─ last round ──────────╯
//! ```
//!
//! Replicas may still lag after the last fault and the last change of a key, so early reads are ignored. If Jepsen
//! marked reads as `final?`, only those count. Otherwise only the last round counts: the longest run of reads at the
//! end in which no process reads twice, or the last read of each process if all of these agree.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::convergence;
use crate::history::{EventPosition, Operation, OperationId, Outcome, Value, ValueId};
use crate::linearizability::had_done;
use crate::model::set::elements;
use crate::verdict::{Anomaly, Verdict};

use super::subset::Subset;

/// Checks that the last reads of each key agree, and that the changes explain their value.
pub(super) fn judge(history: &History, initial: Option<&Value>) -> Verdict {
    let quiet = convergence::after_faults(history);
    let reads = reads_when_quiet(history, quiet);
    let disagreeing = reads.values().filter(|reads| reads.iter().any(|read| read.result_id() != reads[0].result_id()));
    let early: FxHashSet<OperationId> = disagreeing.flat_map(|reads| early(reads)).collect();
    let verdict = if early.is_empty() {
        convergence::check(history, initial, quiet)
    } else {
        let subset = Subset::new(history, |id| !early.contains(&id));
        subset.translate(convergence::check(&subset.history, initial, quiet))
    };

    // Replicas may also agree on a wrong value.
    match verdict {
        Verdict::Valid => {
            let lost = reads.values().find_map(|reads| lost_write(history, reads, &early, initial));
            let wrong = lost.or_else(|| never_added(history, &reads, initial));
            wrong.map_or(Verdict::Valid, |wrong| Verdict::Invalid(vec![wrong]))
        }
        other => other,
    }
}

/// The history without reads that replicas may have answered before they converged. Use it for objects that promise
/// convergence only, such as the counters of Maelstrom.
#[must_use]
pub(crate) fn with_last_reads_only(history: &History) -> History {
    let reads = reads_when_quiet(history, convergence::after_faults(history));
    let early: FxHashSet<OperationId> = reads.values().flat_map(|reads| early(reads)).collect();
    let last: FxHashSet<OperationId> =
        reads.values().flatten().map(|read| read.id()).filter(|id| !early.contains(id)).collect();
    history.restricted_to(|id| !is_read(history.operation(id)) || last.contains(&id))
}

fn is_read(operation: Operation<'_>) -> bool {
    matches!(operation.function(), "read" | "get")
}

/// The reads of each key that began after its last change, in order.
fn reads_when_quiet(history: &History, quiet: EventPosition) -> FxHashMap<Option<ValueId>, Vec<Operation<'_>>> {
    let ended = || history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let mut changed: FxHashMap<Option<ValueId>, EventPosition> = FxHashMap::default();
    for change in ended().filter(|operation| !is_read(*operation)) {
        let last = changed.entry(change.key_id()).or_insert(quiet);
        *last = (*last).max(change.completed());
    }
    let mut reads: FxHashMap<Option<ValueId>, Vec<Operation<'_>>> = FxHashMap::default();
    for read in ended().filter(|operation| is_read(*operation)) {
        if read.invoked() >= changed.get(&read.key_id()).copied().unwrap_or(quiet) {
            reads.entry(read.key_id()).or_default().push(read);
        }
    }
    reads
}

/// The reads of one key that are ignored, because replicas may not have converged before them.
fn early(reads: &[Operation<'_>]) -> Vec<OperationId> {
    let has_marks = reads.iter().any(|read| read.is_final());
    let mut round = FxHashSet::default();
    let last = reads.iter().rev().take_while(|read| round.insert(read.process())).count();
    // If the clients read one after another, each several times, the last read of each counts. But a client that stopped
    // early may have seen an older value, so they only prove that the replicas agree.
    if last == 1 && !has_marks {
        let mut clients = FxHashSet::default();
        let of_each: FxHashSet<OperationId> =
            reads.iter().rev().filter(|read| clients.insert(read.process())).map(|read| read.id()).collect();
        let agree = |read: &Operation<'_>| read.result_id() == reads[reads.len() - 1].result_id();
        if reads.iter().filter(|read| of_each.contains(&read.id())).all(agree) {
            return reads.iter().map(|read| read.id()).filter(|id| !of_each.contains(id)).collect();
        }
    }
    let counts = |at: usize| if has_marks { reads[at].is_final() } else { at >= reads.len() - last };
    (0..reads.len()).filter(|at| !counts(*at)).map(|at| reads[at].id()).collect()
}

/// A completed write whose key has its initial value again in all last reads, although nobody wrote that value.
fn lost_write(
    history: &History,
    reads: &[Operation<'_>],
    early: &FxHashSet<OperationId>,
    initial: Option<&Value>,
) -> Option<Anomaly> {
    let is_initial = |value: &Value| *value == Value::Nil || Some(value) == initial;
    let counted = reads.iter().rev().filter(|read| !early.contains(&read.id()));
    let last_read = counted.clone().next()?;

    // Only plain writes of other values rule out that the key has its initial value again.
    let mut changes = history.operations().filter(|operation| {
        operation.key_id() == last_read.key_id() && !is_read(*operation) && operation.outcome() != Outcome::Fail
    });
    if !is_initial(last_read.result()) || changes.any(|one| one.function() != "write" || is_initial(one.argument())) {
        return None;
    }

    let is_acknowledged = |one: &Operation<'_>| one.function() == "write" && one.outcome() == Outcome::Ok;
    let write = history.operations().filter(|one| one.key_id() == last_read.key_id() && is_acknowledged(one)).last()?;
    let key = last_read.key().map_or("the object".to_owned(), |key| format!("key {key}"));
    let sentence = format!("the last reads of {key} returned {}, although {}", last_read.result(), had_done(write));
    // Convergence takes two reads.
    let mut proof: Vec<OperationId> = counted.take(2).map(|read| read.id()).chain([write.id()]).collect();
    proof.sort_unstable();
    Some(Anomaly { name: "lost-write", proof, sentence, ..Anomaly::default() })
}

/// A last read of a set or a counter that no selection of the `add` operations explains.
fn never_added(
    history: &History,
    reads: &FxHashMap<Option<ValueId>, Vec<Operation<'_>>>,
    initial: Option<&Value>,
) -> Option<Anomaly> {
    // `None` for a key that other functions change.
    let mut added: FxHashMap<Option<ValueId>, Option<Vec<&Value>>> = FxHashMap::default();
    for change in history.operations().filter(|operation| !is_read(*operation)) {
        match (added.entry(change.key_id()).or_insert(Some(Vec::new())), change.function(), change.outcome()) {
            (Some(_), "add", Outcome::Fail) => {}
            (Some(arguments), "add", _) => arguments.push(change.argument()),
            (arguments, ..) => *arguments = None,
        }
    }

    let why_impossible = |read: &Operation<'_>| {
        let added = added.get(&read.key_id())?.as_ref()?;
        let Some(shown) = elements(read.result()) else { return outside_of_sums(read.result(), added, initial) };
        let known: BTreeSet<&Value> =
            added.iter().copied().chain(initial.and_then(elements).into_iter().flatten()).collect();
        shown.into_iter().find(|element| !known.contains(element)).map(|element| format!("nobody had added {element}"))
    };
    let last_reads = reads.values().filter_map(|reads| reads.last());
    let impossible = last_reads.filter_map(|read| Some((read, why_impossible(read)?)));
    let (read, reason) = impossible.min_by_key(|(read, _)| read.completed())?;

    let key = read.key().map_or("the object".to_owned(), |key| format!("key {key}"));
    let sentence = format!("the last reads of {key} returned {}, although {reason}", read.result());
    Some(Anomaly { name: "garbage-read", proof: vec![read.id()], sentence, ..Anomaly::default() })
}

/// Gives the bounds of a counter, if `value` lies outside them.
fn outside_of_sums(value: &Value, added: &[&Value], initial: Option<&Value>) -> Option<String> {
    let number = |value: &Value| if let Value::Int(number) = value { Some(i128::from(*number)) } else { None };
    let start = initial.and_then(number).unwrap_or(0);
    let (least, most) = added.iter().try_fold((start, start), |(least, most), delta| {
        number(delta).map(|delta| (least + delta.min(0), most + delta.max(0)))
    })?;
    (!(least..=most).contains(&number(value)?)).then(|| format!("the additions allow only {least} to {most}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    /// Judges operations: process, function, value, and whether it is marked as final.
    fn history(operations: &[(u32, &str, &str, bool)]) -> History {
        let line = |(process, function, value, is_final): &(u32, &str, &str, bool)| {
            let event = |kind, value| {
                format!(
                    "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value},\"final?\":{is_final}}}\n"
                )
            };
            event("invoke", if *function == "read" { "null" } else { value }) + &event("ok", value)
        };
        read("h", operations.iter().map(line).collect::<String>().as_bytes()).unwrap()
    }

    #[test]
    fn marked_reads_count_even_if_their_clients_have_new_numbers() {
        let late =
            [(0, "write", "1", false), (1, "read", "null", false), (5, "read", "1", true), (6, "read", "1", true)];
        assert_eq!(judge(&history(&late), None), Verdict::Valid);
        let wrong = [&late[..], &[(7, "read", "null", true)]].concat();
        assert_eq!(judge(&history(&wrong), None).anomalies()[0].name, "divergence");
    }

    #[test]
    fn clients_that_read_one_after_another_may_agree_at_last() {
        let reads = |last| {
            [(0, "write", "1", false), (1, "read", "null", false), (1, "read", last, false), (2, "read", "null", false)]
        };
        let agreed = [&reads("1")[..], &[(2, "read", "1", false)]].concat();
        assert_eq!(judge(&history(&agreed), None), Verdict::Valid);
        let stopped = [&reads("null")[..], &[(2, "read", "1", false)]].concat();
        assert!(matches!(judge(&history(&stopped), None), Verdict::Unknown(_)));
    }

    #[test]
    fn replicas_that_agree_on_nothing_have_lost_a_write() {
        let all = [(0, "write", "1", false), (1, "read", "null", false), (2, "read", "null", false)];
        assert_eq!(judge(&history(&all), None).anomalies()[0].name, "lost-write");
        assert_eq!(judge(&history(&all[1..]), None), Verdict::Valid);
        let deleted = [&[(3, "write", "null", false)][..], &all[..]].concat();
        assert_eq!(judge(&history(&deleted), None), Verdict::Valid);
    }

    #[test]
    fn a_counter_that_converges_keeps_its_last_reads() {
        let operations = [
            (0, "add", "1", false),
            (0, "read", "0", false),
            (1, "add", "2", false),
            (0, "read", "1", false),
            (1, "read", "3", false),
            (0, "read", "3", false),
        ];
        let left = with_last_reads_only(&history(&operations));
        let shown: Vec<String> = left.operations().map(|one| format!("{} {}", one.function(), one.result())).collect();
        assert_eq!(shown, ["add 1", "add 2", "read 3", "read 3"]);
    }
}
