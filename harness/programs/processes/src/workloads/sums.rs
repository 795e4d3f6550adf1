//! Says by how much a read of a counter is wrong. The checker knows only that no order of the operations allows it.

use shakedown_checkers::{History, Operation, Outcome};
use shakedown_results::AnomalyRecord;
use shakedown_results::explain::cause::wrong_operation;

use super::checks::possible_sums;
use super::number;

/// Each doubles the number of possible sums.
const MAX_UNCERTAIN: usize = 12;
const MAX_LISTED: usize = 4;

/// Returns `None` unless the read is wrong by itself, whatever other reads have returned.
pub(crate) fn sentence(anomaly: &AnomalyRecord, history: &History) -> Option<String> {
    let read = wrong_operation(anomaly, history).filter(|read| read.function() == "read")?;
    let result = number(read.result())?;

    let may_count = |add: &Operation<'_>| {
        add.function() == "add"
            && add.key() == read.key()
            && add.outcome() != Outcome::Fail
            && add.invoked() < read.completed()
    };
    let adds = Vec::from_iter(history.operations().filter(may_count));
    let (certain, uncertain): (Vec<_>, Vec<_>) =
        adds.iter().partition(|add| add.outcome() == Outcome::Ok && add.completed() < read.invoked());
    if uncertain.len() > MAX_UNCERTAIN {
        return None;
    }

    let amount = |add: &Operation<'_>| number(add.argument()).unwrap_or(0);
    let sums = possible_sums(certain.iter().copied().map(amount).sum(), uncertain.iter().copied().map(amount));
    if sums.contains(&result) {
        return None;
    }

    let expected = match sums.len() {
        ..=MAX_LISTED => Vec::from_iter(sums.iter().map(i64::to_string)).join(" or "),
        count => format!("one of {count} other values from {} to {}", sums.first()?, sums.last()?),
    };
    let twice =
        adds.iter().filter(|add| sums.contains(&result.saturating_sub(amount(add)))).map(|add| (add, "counts twice"));
    let never = certain
        .into_iter()
        .filter(|add| sums.contains(&result.saturating_add(amount(add))))
        .map(|add| (add, "is lost"));
    let fit = match Vec::from_iter(twice.chain(never))[..] {
        [(add, how)] => format!(". That is the sum if the add of {} {how}", amount(add)),
        _ => String::new(),
    };
    Some(format!("a read of counter {} returned {result}, but its adds sum to {expected}{fit}", read.key()?))
}
