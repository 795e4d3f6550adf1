//! The isolation that transactions promise for orders, and sagas do not.
//!
//! Each order has one writer, and no operation spans two orders. All levels from read atomic to serializable therefore
//! come to the same: a read shows all steps of an order or none.

use std::collections::BTreeMap;

use shakedown_checkers::invariants::saga::SagaEvent;
use shakedown_checkers::{Anomaly, Budget, History, Operation, Outcome, Undecided, Value, Verdict};

use super::{DONE, Step, effects};

/// The number of steps that a read shows as done and not compensated.
fn steps_shown(look: Operation<'_>) -> i32 {
    effects(look.result()).map(|effect| if matches!(effect, SagaEvent::Done(_)) { 1 } else { -1 }).sum()
}

/// True for a read that shows a partly completed order.
pub fn shows_half_done(look: Operation<'_>) -> bool {
    (1..Step::ALL.len() as i32).contains(&steps_shown(look))
}

/// True for a read that shows a compensated step.
pub fn shows_compensation(look: Operation<'_>) -> bool {
    effects(look.result()).any(|effect| matches!(effect, SagaEvent::Compensated(_)))
}

fn looks(history: &History) -> impl Iterator<Item = Operation<'_>> {
    history.operations().filter(|operation| operation.function() != "place" && operation.outcome() == Outcome::Ok)
}

fn violation(name: &'static str, earlier: Option<Operation<'_>>, look: Operation<'_>, finding: &str) -> Verdict {
    let sentence = format!("a read of order {} {finding}", look.key().unwrap_or(&Value::Nil));
    let proof = earlier.into_iter().chain([look]).map(Operation::id).collect();
    Verdict::Invalid(vec![Anomaly { name, proof, sentence, ..Anomaly::default() }])
}

pub(super) fn judge_atomic(history: &History, _: &Budget) -> Verdict {
    if looks(history).next().is_none() {
        return Verdict::Unknown(Undecided { reason: "no read of an order succeeded".to_owned() });
    }
    let Some(look) = looks(history).find(|look| shows_half_done(*look)) else { return Verdict::Valid };

    let place = history.operations().find(|other| other.function() == "place" && other.key() == look.key());
    violation("fractured-read", place, look, &format!("shows {} of its {} steps", steps_shown(look), Step::ALL.len()))
}

/// Also requires that an order stays complete once any client has seen that.
pub(super) fn judge_strict(history: &History, budget: &Budget) -> Verdict {
    let atomic = judge_atomic(history, budget);
    if !matches!(atomic, Verdict::Valid) {
        return atomic;
    }

    let mut first_seen: BTreeMap<Option<&Value>, Operation<'_>> = BTreeMap::new();
    for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
        if *operation.result() == Value::text(DONE) || steps_shown(operation) > 0 {
            let first = first_seen.entry(operation.key()).or_insert(operation);
            *first = std::cmp::min_by_key(*first, operation, |seen| seen.completed());
        }
    }

    for look in looks(history).filter(|look| steps_shown(*look) == 0) {
        if let Some(seen) = first_seen.get(&look.key()).filter(|seen| seen.completed() < look.invoked()) {
            return violation("stale-read", Some(*seen), look, "shows no step, although the order was complete before");
        }
    }
    Verdict::Valid
}
