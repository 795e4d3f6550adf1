//! **Counter bounds**: a read lies between the sum of the increments that must have happened and the sum of those that
//! may have.
//!
//! ```text
//!   p0  ├─ add 1 ─┤
//!   p1              ├─ add 2 ─────────┤
//!   p2                 ├─ read → 4 ─┤       forbidden: 1 is certain and 2 is possible, so the range is 1 to 3
//! ```
//!
//! *When to use it instead of linearizability:* for long histories with many unknown outcomes. It checks each read
//! separately, so it does not notice reads that contradict each other, or values within the bounds that no sum yields.
//!
//! *Method:* an increment is certain for a read if it was acknowledged before the read began, and possible if it began
//! before the read ended and did not fail. The lower bound is the initial value plus all certain positive amounts and
//! all possible negative ones; the upper bound is the reverse. Prefix sums over the sorted events yield both. *Source:*
//! `jepsen.checker/counter`, extended to amounts of both signs. *Cost:* O(n log n).

use crate::History;
use crate::history::{EventPosition, Operation, OperationId, Outcome, Value};
use crate::sorting::SharedSort;
use crate::verdict::Anomaly;

use super::objects::{Object, anomaly, objects, others};
use super::{Findings, Options};

pub(super) fn judge(history: &History, options: &Options, mut findings: Findings) -> Findings {
    let initial = i128::from(options.initial.unwrap_or(0));
    for object in objects(history) {
        judge_object(&object, initial, &mut findings);
    }
    findings
}

/// Maximum number of opposing operations that are listed next to a proof; if there are more, none are.
const SHOWN: usize = 64;

fn judge_object(object: &Object<'_>, initial: i128, findings: &mut Findings) {
    let changes: Vec<(Operation<'_>, i128)> =
        object.operations.iter().filter_map(|operation| Some((*operation, amount(*operation)?))).collect();
    let happened = changes.iter().filter(|(change, _)| change.outcome() == Outcome::Ok);
    let certain = Sums::new(happened.map(|(change, amount)| (change.completed(), *amount)).collect());
    let perhaps = changes.iter().filter(|(change, _)| change.outcome() != Outcome::Fail);
    let possible = Sums::new(perhaps.map(|(change, amount)| (change.invoked(), *amount)).collect());

    let mut too_low = Vec::new();
    let mut too_high = Vec::new();
    for read in object.completed("read") {
        let Value::Int(value) = *read.result() else { continue };
        let value = i128::from(value);
        findings.judged += 1;
        findings.count("reads", 1);

        let must = certain.before(read.invoked());
        let may = possible.before(read.completed());
        let least = initial + must.added + may.taken;
        let greatest = initial + may.added + must.taken;
        if value < least {
            too_low.push(WrongRead { read, sign: 1, bound: least, off: initial + may.taken - value });
        } else if value > greatest {
            too_high.push(WrongRead { read, sign: -1, bound: greatest, off: initial + may.added - value });
        }
    }

    for (name, wrong) in [("counter-too-low", too_low), ("counter-too-high", too_high)] {
        findings.list(name, &mut wrong.iter().map(|one| (one.read, one.describe(object))));
        let Some(first) = wrong.first() else { continue };

        let proof = pushing(&changes, first.read, first.sign, first.off).into_iter().chain([first.read]);
        let sentence = first.describe(object) + &others(wrong.len(), "read");
        findings.anomalies.push(Anomaly { sources: first.opposing(&changes), ..anomaly(name, proof, sentence) });
    }
}

/// A read outside its bounds.
struct WrongRead<'a> {
    read: Operation<'a>,
    /// 1 if the counter was above the value read, -1 if it was below.
    sign: i128,
    /// The bound that the read violates.
    bound: i128,
    /// The counter after all possible changes of the opposite sign and no others, minus the value read.
    off: i128,
}

impl WrongRead<'_> {
    fn describe(&self, object: &Object<'_>) -> String {
        let WrongRead { read, bound, .. } = self;
        let why = if self.sign > 0 {
            format!("the changes acknowledged before it began require at least {bound}")
        } else {
            format!("all possible changes before it ended allow at most {bound}")
        };
        let name = object.name();
        format!("client {} read {} from the counter{name} {}, but {why}", read.client(), read.result(), read.began())
    }

    /// The possible changes of the opposite sign, unless there are too many to show.
    fn opposing(&self, changes: &[(Operation<'_>, i128)]) -> Vec<OperationId> {
        let opposing = changes.iter().filter(|(change, amount)| {
            change.outcome() != Outcome::Fail && change.invoked() < self.read.completed() && amount * self.sign < 0
        });
        let opposing: Vec<OperationId> = opposing.take(SHOWN + 1).map(|(change, _)| change.id()).collect();
        if opposing.len() <= SHOWN { opposing } else { Vec::new() }
    }
}

/// Returns the fewest acknowledged changes that prove a read wrong. With `sign` 1 they raise the counter above the
/// value of the read, with -1 they lower it below. `off` is the value of the counter without these changes, minus the
/// value read.
fn pushing<'a>(changes: &[(Operation<'a>, i128)], read: Operation<'_>, sign: i128, off: i128) -> Vec<Operation<'a>> {
    let counts = |(change, amount): &&(Operation<'_>, i128)| {
        change.outcome() == Outcome::Ok && change.completed() < read.invoked() && amount * sign > 0
    };
    let mut certain: Vec<&(Operation<'_>, i128)> = changes.iter().filter(counts).collect();
    certain.shared_sort_by_key(|(_, amount)| -amount * sign);
    let mut past = off * sign;
    let mut taken = Vec::new();
    for (change, amount) in certain {
        if past > 0 {
            break;
        }
        past += amount * sign;
        taken.push(*change);
    }
    taken
}

/// Prefix sums of the positive and negative changes, by event.
struct Sums(Vec<(EventPosition, Sum)>);

#[derive(Clone, Copy, Default)]
struct Sum {
    /// The sum of the positive changes.
    added: i128,
    /// The sum of the negative changes.
    taken: i128,
}

impl Sums {
    fn new(mut changes: Vec<(EventPosition, i128)>) -> Sums {
        changes.sort_unstable();
        let mut sum = Sum::default();
        let summed = changes.into_iter().map(|(position, amount)| {
            sum = Sum { added: sum.added + amount.max(0), taken: sum.taken + amount.min(0) };
            (position, sum)
        });
        Sums(summed.collect())
    }

    /// Returns the sums of all changes before an event.
    fn before(&self, event: EventPosition) -> Sum {
        let count = self.0.partition_point(|(position, _)| *position < event);
        count.checked_sub(1).map_or_else(Sum::default, |last| self.0[last].1)
    }
}

/// Returns the change that an operation makes to the counter.
fn amount(operation: Operation<'_>) -> Option<i128> {
    let sign = match operation.function() {
        "add" | "increment" => 1,
        "decrement" => -1,
        _ => return None,
    };
    match (operation.function(), operation.argument()) {
        (_, Value::Int(amount)) => Some(sign * i128::from(*amount)),
        ("increment" | "decrement", Value::Nil) => Some(sign),
        _ => None,
    }
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    match operation.function() {
        "read" => (operation.outcome() == Outcome::Ok && !matches!(operation.result(), Value::Int(_) | Value::Nil))
            .then(|| format!("expected a whole number as its result, found {}", operation.result())),
        _ => amount(operation)
            .is_none()
            .then(|| format!("expected a whole number as its argument, found {}", operation.argument())),
    }
}
