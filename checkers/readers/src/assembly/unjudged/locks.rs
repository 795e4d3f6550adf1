//! The results of acquires and the arguments of releases that the models of locks would not look at.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::internal::{is_acknowledgement, is_zero};
use shakedown_history::{History, Operation, Outcome, Value, ValueId};

use crate::question::{OpenQuestion, Stake, Unjudged};

const WITH_TOKENS: &[&str] = &["fenced-mutex", "reentrant-fenced-mutex"];
const WITH_ONE_HOLDER: &[&str] = &["mutex", "owner-mutex", "reentrant-mutex", "fenced-mutex", "reentrant-fenced-mutex"];
const WITH_PERMITS: &[&str] = &["semaphore"];

/// Results that occur only once, or are all the same word, are ids of leases or acknowledgements. Only for a
/// semaphore may such numbers be permits.
pub(super) fn about_grants<'h>(acquires: impl Iterator<Item = Operation<'h>>) -> Option<Unjudged> {
    let answered: Vec<_> = acquires.filter(|one| one.result_id() != one.argument_id()).collect();
    let varies = answered.iter().any(|one| one.result_id() != answered[0].result_id());
    let are_bits = answered.len() > 2 && answered.iter().all(|one| matches!(one.result(), Value::Int(0 | 1)));
    let question = |acquire: &Operation<'_>, for_invalid| {
        OpenQuestion::for_unused_result(acquire.function(), acquire.index()).at_stake(Stake::Open, for_invalid)
    };

    if let Some(acquire) = answered.iter().find(|one| has_data(one.result())) {
        return Some(question(acquire, Stake::None).into());
    }
    if varies && let Some(acquire) = answered.iter().find(|one| may_be_refusal(one, are_bits)) {
        return Some(question(acquire, Stake::Open).into());
    }

    let mut numbers = answered.iter().filter(|one| matches!(one.result(), Value::Int(2..)));
    let first = numbers.clone().next()?;
    let mut seen = FxHashSet::default();
    Some(match numbers.find(|one| !seen.insert((one.key_id(), one.result_id()))) {
        Some(repeated) => Unjudged { used_by: WITH_TOKENS, ..as_permits(question(repeated, Stake::None)).into() },
        None => Unjudged { used_by: WITH_ONE_HOLDER, ..as_permits(question(first, Stake::None)).into() },
    })
}

/// The only value of a flat record counts as its result.
fn as_permits(mut question: OpenQuestion) -> OpenQuestion {
    question.finding += " (for a number of permits: value=arguments)";
    question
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
    let mut holds: FxHashMap<_, Holds> = FxHashMap::default();
    let may_have_happened = |one: &Operation<'_>| one.outcome() != Outcome::Fail && *one.result() != Value::Bool(false);

    for operation in history.operations().filter(may_have_happened) {
        let held = holds.entry((operation.process(), operation.key_id())).or_default();
        if operation.function() != function {
            held.add([operation.argument_id(), operation.result_id()]);
            continue;
        }

        let is_own = held.release(operation.argument_id());
        if !is_own && operation.outcome() == Outcome::Ok && !names_no_hold(operation) {
            let question = OpenQuestion::for_argument(operation, "its client does not hold the lock with it");
            return Some(Unjudged { used_by: WITH_PERMITS, ..question.at_stake(Stake::Open, Stake::None).into() });
        }
    }
    None
}

/// The holds of one client on one lock. Each goes by its argument and by its result.
#[derive(Default)]
struct Holds {
    next: usize,
    open: BTreeMap<usize, [ValueId; 2]>,
    by_name: BTreeSet<(ValueId, usize)>,
}

impl Holds {
    fn add(&mut self, names: [ValueId; 2]) {
        self.open.insert(self.next, names);
        self.by_name.extend(names.map(|name| (name, self.next)));
        self.next += 1;
    }

    /// Ends the latest hold with this name. If there is none, ends the latest of all and returns false.
    fn release(&mut self, name: ValueId) -> bool {
        let named = self.by_name.range((name, 0)..(name, self.next)).next_back().map(|(_, nth)| *nth);
        let ended = match named {
            Some(nth) => self.open.remove_entry(&nth),
            None => self.open.pop_last(),
        };

        if let Some((nth, names)) = ended {
            for name in names {
                self.by_name.remove(&(name, nth));
            }
        }
        named.is_some()
    }
}

fn names_no_hold(release: Operation<'_>) -> bool {
    is_zero(release.argument())
        || Some(release.argument_id()) == release.key_id()
        || release.argument().to_string() == release.client().to_string()
}
