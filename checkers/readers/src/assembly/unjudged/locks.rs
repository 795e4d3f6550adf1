//! The results of acquires and the arguments of releases that the models of locks would not look at.

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::internal::{is_acknowledgement, is_zero};
use shakedown_history::{History, Operation, Outcome, Value};

use crate::question::{OpenQuestion, Stake, Unjudged};

const WITH_TOKENS: &[&str] = &["fenced-mutex", "reentrant-fenced-mutex"];
const WITH_PERMITS: &[&str] = &["semaphore"];

/// Results that occur only once, or are all the same word, are ids of leases or acknowledgements.
pub(super) fn about_grants<'h>(acquires: impl Iterator<Item = Operation<'h>>) -> Option<Unjudged> {
    let answered: Vec<_> = acquires.filter(|one| one.result_id() != one.argument_id()).collect();
    let varies = answered.iter().any(|one| one.result_id() != answered[0].result_id());
    let are_bits = answered.len() > 2 && answered.iter().all(|one| matches!(one.result(), Value::Int(0 | 1)));
    let question = |acquire: &Operation<'_>, for_invalid| {
        OpenQuestion::of_unused_result(acquire.function(), acquire.index()).at_stake(Stake::Open, for_invalid)
    };

    if let Some(acquire) = answered.iter().find(|one| has_data(one.result())) {
        return Some(question(acquire, Stake::None).into());
    }
    if varies && let Some(acquire) = answered.iter().find(|one| may_be_refusal(one, are_bits)) {
        return Some(question(acquire, Stake::Open).into());
    }

    let mut seen = FxHashSet::default();
    let repeated = answered
        .iter()
        .find(|one| matches!(one.result(), Value::Int(2..)) && !seen.insert((one.key_id(), one.result_id())))?;
    Some(Unjudged { question: question(repeated, Stake::None), used_by: WITH_TOKENS })
}

/// True for an object or a list with more than truth values.
fn has_data(result: &Value) -> bool {
    let is_data = |value: &Value| !is_zero(value) && *value != Value::Bool(true);
    match result {
        Value::Map(fields) => fields.iter().any(|(_, value)| is_data(value)),
        Value::List(items) => items.iter().any(is_data),
        _ => false,
    }
}

/// True for a word such as `busy`, and for a 0 among results that are all 0 or 1.
fn may_be_refusal(acquire: &Operation<'_>, are_bits: bool) -> bool {
    match acquire.result() {
        result @ Value::Text(word) => {
            !word.contains(char::is_numeric) && !is_acknowledgement(result) && **word != *acquire.client().to_string()
        }
        Value::Int(0) => are_bits,
        _ => false,
    }
}

/// A release may name its client, its key, or the argument or result of one of its client's holds.
pub(super) fn about_releases(history: &History, function: &str) -> Option<Unjudged> {
    let mut holds: FxHashMap<_, Vec<Operation<'_>>> = FxHashMap::default();
    let may_have_happened = |one: &Operation<'_>| one.outcome() != Outcome::Fail && *one.result() != Value::Bool(false);

    for operation in history.operations().filter(may_have_happened) {
        let held = holds.entry((operation.process(), operation.key_id())).or_default();
        if operation.function() != function {
            held.push(operation);
            continue;
        }

        let argument = operation.argument_id();
        if let Some(own) = held.iter().rposition(|hold| hold.argument_id() == argument || hold.result_id() == argument)
        {
            held.remove(own);
        } else if operation.outcome() != Outcome::Ok || names_no_hold(operation) {
            held.pop();
        } else {
            let question = OpenQuestion::of_argument(operation, "its client does not hold the lock with it");
            return Some(Unjudged { question: question.at_stake(Stake::Open, Stake::None), used_by: WITH_PERMITS });
        }
    }
    None
}

fn names_no_hold(release: Operation<'_>) -> bool {
    is_zero(release.argument())
        || Some(release.argument_id()) == release.key_id()
        || release.argument().to_string() == release.client().to_string()
}
