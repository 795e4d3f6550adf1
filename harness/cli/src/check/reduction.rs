//! Selects the operations that prove a violation, so that they show the same anomaly as a history of their own.
//!
//! A proof names the fewest operations. Without the appends that fill a list, though, a stale read of that list would
//! look like a read of data that nobody wrote. So the operations that explain the observed values are added where the
//! proof alone shows another anomaly.

use std::collections::BTreeSet;

use shakedown_checkers::{Anomaly, History, Operation, OperationId, Outcome, Value};

/// In histories up to this length, each remaining operation is tried as evidence for the order of the proof.
const SHORT: usize = 5_000;

/// The smallest part found that shows the anomaly. `anomalies_of` judges a part.
pub(super) fn proving(
    history: &History,
    anomaly: &Anomaly,
    anomalies_of: impl Fn(&History) -> Vec<Anomaly>,
) -> History {
    let proof = anomaly.operations();
    let is_broken = |part: &History| !anomalies_of(part).is_empty();
    // A single answer that no order explains, such as the sum of a counter, depends on all earlier operations.
    if let ("nonlinearizable", [wrong]) = (anomaly.name, &anomaly.proof[..])
        && let Some(part) = with_earlier(history, history.operation(*wrong), &proof, &anomalies_of)
    {
        return part;
    }

    let alone = history.restricted_to(|id| proof.contains(&id));
    if anomalies_of(&alone).first().is_some_and(|found| found.name == anomaly.name) {
        return alone;
    }
    let explained = with_writers(history, &proof);
    let explained = history.restricted_to(|id| explained.contains(&id));
    if is_broken(&explained) {
        return explained;
    }
    // Another operation may show the order of the operations in the proof.
    if history.len() <= SHORT && !is_broken(&alone) {
        let others = history.operations().map(|operation| operation.id()).filter(|id| !proof.contains(id));
        let mut parts = others.map(|other| history.restricted_to(|id| proof.contains(&id) || id == other));
        if let Some(part) = parts.find(is_broken) {
            return part;
        }
    }
    alone
}

/// The operations up to a wrong one, as far as the others need them to be legal and to leave the same state.
/// `shown` ones always stay.
fn with_earlier(
    history: &History,
    wrong: Operation<'_>,
    shown: &[OperationId],
    anomalies_of: &dyn Fn(&History) -> Vec<Anomaly>,
) -> Option<History> {
    let reducer = Reducer { history, wrong: wrong.id(), shown, anomalies_of };
    let earlier = || history.operations().filter(|one| one.invoked() <= wrong.completed());
    let has_one_key = shown.iter().all(|id| history.operation(*id).key_id() == wrong.key_id());

    let of_key = earlier().filter(|one| !has_one_key || one.key_id() == wrong.key_id()).map(Operation::id).collect();
    let choices: [Vec<OperationId>; 2] = [of_key, earlier().map(Operation::id).collect()];
    let (reason, kept) = choices.into_iter().find_map(|ids| Some((reducer.reason(&ids)?, ids)))?;

    // Alone, the wrong operation would be wrong for another reason.
    if shown.len() == 1 {
        return Some(reducer.part(&kept));
    }
    Some(reducer.part(&reducer.minimise(kept, &reason)))
}

/// The first sentence that explains an anomaly, if it has one.
type Reason = Option<String>;

/// Judges parts of a history. A part is a sorted list of operations.
struct Reducer<'a> {
    history: &'a History,
    wrong: OperationId,
    shown: &'a [OperationId],
    anomalies_of: &'a dyn Fn(&History) -> Vec<Anomaly>,
}

impl Reducer<'_> {
    /// Removes ever smaller chunks of operations, as in delta debugging.
    fn minimise(&self, mut kept: Vec<OperationId>, reason: &Reason) -> Vec<OperationId> {
        /// The number of operations that all trials together may have.
        const BUDGET: usize = 500_000;

        let mut left = BUDGET;
        for size in std::iter::successors(Some(kept.len()), |size| (*size > 1).then(|| size.div_ceil(2))) {
            for removed in kept.clone().chunks(size) {
                let Some(rest) = left.checked_sub(kept.len()) else { return kept };
                left = rest;

                let mut fewer = kept.clone();
                fewer.retain(|id| self.shown.contains(id) || removed.binary_search(id).is_err());
                if fewer.len() < kept.len() && self.fails_alike(&fewer, reason) {
                    kept = fewer;
                }
            }
        }
        kept
    }

    /// True if a part has no anomaly without the wrong operation, and one for this reason with it.
    fn fails_alike(&self, ids: &[OperationId], reason: &Reason) -> bool {
        let others: Vec<_> = ids.iter().copied().filter(|id| *id != self.wrong).collect();
        self.reason(&others).is_none() && self.reason(ids).as_ref() == Some(reason)
    }

    /// Returns `None` if the part has no anomaly.
    fn reason(&self, ids: &[OperationId]) -> Option<Reason> {
        let anomalies = (self.anomalies_of)(&self.part(ids));
        Some(anomalies.first()?.why.first().cloned())
    }

    fn part(&self, ids: &[OperationId]) -> History {
        self.history.restricted_to(|id| ids.binary_search(&id).is_ok())
    }
}

/// A value that an operation reads or writes, with its key.
type Access<'a> = (Option<&'a Value>, &'a Value);

/// The operations of the proof, plus the operations that wrote the values they observed.
fn with_writers(history: &History, proof: &[OperationId]) -> BTreeSet<OperationId> {
    let mut observed = BTreeSet::new();
    for operation in proof.iter().map(|id| history.operation(*id)).filter(|one| one.outcome() == Outcome::Ok) {
        accesses(operation, operation.result(), true, &mut |access| {
            observed.insert(access);
        });
    }
    let writes_observed = |operation: &Operation<'_>| {
        let mut is_source = false;
        accesses(*operation, operation.argument(), false, &mut |(key, value)| {
            is_source |= observed.contains(&(key, value)) || is_part_of_text(operation, (key, value), &observed);
        });
        is_source
    };
    let writers = history.operations().filter(|one| one.outcome() != Outcome::Fail && writes_observed(one));
    proof.iter().copied().chain(writers.map(|writer| writer.id())).collect()
}

/// A string is the concatenation of its appends, so a substring counts as observed.
fn is_part_of_text(operation: &Operation<'_>, (key, value): Access<'_>, observed: &BTreeSet<Access<'_>>) -> bool {
    let Value::Text(part) = value else { return false };
    matches!(operation.function(), "append" | "put")
        && observed
            .iter()
            .any(|(other, text)| *other == key && matches!(text, Value::Text(text) if text.contains(&**part)))
}

/// Calls a function for each value, and for each element of a list. A transaction lists `[function key value]`.
fn accesses<'a>(operation: Operation<'a>, value: &'a Value, reads: bool, add: &mut impl FnMut(Access<'a>)) {
    let mut add_all = |key, value: &'a Value| match value {
        Value::List(elements) => elements.iter().for_each(|element| add((key, element))),
        value => add((key, value)),
    };
    if operation.function() != "txn" {
        add_all(operation.key(), value);
        return;
    }
    let Value::List(steps) = value else { return };
    for step in steps.iter() {
        if let Value::List(parts) = step
            && let [Value::Text(word), key, value] = &parts[..]
            && (**word == *"r") == reads
        {
            add_all(Some(key), value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shakedown_checkers::check::{Question, check};
    use shakedown_checkers::history::read;
    use shakedown_checkers::{Budget, ModelName, Subject};

    /// The rows of the reduced history of sequential operations `function argument result`.
    fn reduced(subject: Subject, operations: &str) -> Vec<u64> {
        let event = |(n, line): (usize, &str)| {
            let words: Vec<&str> = line.split(' ').collect();
            let event = |kind: &str, value: &str| {
                let process = n % 2;
                format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{}\",\"value\":{value}}}\n", words[0])
            };
            event("invoke", words[1]) + &event("ok", words.last().expect("the operation has three words"))
        };
        let text: String = operations.lines().enumerate().map(event).collect();
        let history = read("h", text.as_bytes()).expect("the history is well-formed");
        let question = Question::new(subject, subject.usual(true));
        let judge = |part: &History| check(part, &question, &Budget::default()).expect("the history fits the model");
        let answer = judge(&history);
        let anomaly = answer.verdict().anomalies().first().expect("the history has an anomaly");
        let part = proving(&history, anomaly, |part| judge(part).verdict().anomalies().to_vec());
        assert!(!judge(&part).verdict().anomalies()[0].sentence.contains("although nobody"));
        part.operations().map(|operation| operation.index() / 2).collect()
    }

    #[test]
    fn the_reduced_history_explains_what_was_read() {
        let lists = "txn [[\"append\",1,1]]\ntxn [[\"append\",2,5]]\ntxn [[\"append\",1,2]]\ntxn [[\"r\",1,null]] [[\"r\",1,[1]]]\n\
                     txn [[\"r\",1,null]] [[\"r\",1,[1,2]]]";
        let list_append = Subject::Transactions(shakedown_checkers::transactions::Workload::ListAppend);
        assert_eq!(reduced(list_append, lists), [0, 2, 3]);
        let sets = "add 1\nadd 2\nadd 3\nread null [1,2]";
        assert_eq!(reduced(Subject::Objects(ModelName::Set), sets), [0, 1, 2, 3]);
        let sums = "add 1\nadd 2\nread null 7\nadd 4";
        assert_eq!(reduced(Subject::Objects(ModelName::Counter), sums), [0, 1, 2]);
        let registers = "write 1\nwrite 2\nwrite 3\nread null 1";
        assert_eq!(reduced(Subject::Objects(ModelName::Register), registers).len(), 3);
    }
}
