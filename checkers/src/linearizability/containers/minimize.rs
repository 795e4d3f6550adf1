//! Reduces a violation of a container with repeated values to few operations, within a limited number of trials.
//!
//! Operations that were invoked after the completion by which there is no order are irrelevant. Then whole values are
//! removed, with all operations on them: a linearizable container stays linearizable without some of its values. Then
//! single operations are *freed*, so that they may have happened or not, as long as there is still no order. The
//! operations that remain bound are the proof.

use crate::History;
use crate::history::{EventPosition, Operation, OperationId, Outcome, ValueId};
use crate::model::is_empty_answer;
use crate::verdict::Budget;

use super::fifo_search::SearchEnd;

/// The approximate number of operations and configurations that all trials may read: a tenth of a second.
const TRIALS: usize = 500_000;

/// Configurations that one trial may cost, in addition to one for each operation.
const TRIAL: u64 = 5_000;

/// The effect of an operation on a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Put(ValueId),
    Take(ValueId),
    /// A take that found the container empty.
    Empty,
    /// A take without a known result.
    Unknown,
}

/// Returns the effect of an operation on a queue.
pub(super) fn kind(history: &History, id: OperationId) -> Kind {
    let operation = history.operation(id);
    match operation.outcome() {
        _ if operation.function() == "enqueue" => Kind::Put(operation.argument_id()),
        Outcome::Ok if is_empty_answer(operation.result()) => Kind::Empty,
        Outcome::Ok => Kind::Take(operation.result_id()),
        _ => Kind::Unknown,
    }
}

/// Decides a part of a history.
pub(super) type Decide<'a> = dyn Fn(&Part<'_>, &Budget) -> SearchEnd + 'a;

/// A part of a history, without all other operations.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    pub operations: &'a [OperationId],
    /// Operations that are not complete by then have an unknown outcome.
    pub until: EventPosition,
    /// Sorted. All others may have happened or not.
    pub bound: &'a [OperationId],
}

impl Part<'_> {
    pub(crate) fn is_bound(&self, id: OperationId) -> bool {
        self.bound.binary_search(&id).is_ok()
    }
}

/// The proof that there is no order.
pub(super) struct Minimized {
    /// All operations that matter.
    pub operations: Vec<OperationId>,
    /// The operations that prove the violation even if the others had not happened.
    pub proof: Vec<OperationId>,
    /// True if none of them can be freed.
    pub is_reduced: bool,
}

struct Trials<'a> {
    decide: &'a Decide<'a>,
    budget: &'a Budget,
    looked_at: usize,
    /// True if a trial was inconclusive.
    gave_up: bool,
}

impl Trials<'_> {
    fn has_none(&mut self, part: &Part<'_>) -> bool {
        let configurations = self.budget.configurations.min(TRIAL + part.operations.len() as u64);
        let found = if self.looked_at > TRIALS {
            None
        } else {
            Some((self.decide)(part, &Budget { configurations, ..*self.budget }))
        };
        self.looked_at += part.operations.len() + 500;
        if matches!(found, Some(SearchEnd::GaveUp { .. })) {
            self.looked_at += TRIAL as usize;
        }
        self.gave_up |= !matches!(found, Some(SearchEnd::Order | SearchEnd::NoOrder { .. }));
        matches!(found, Some(SearchEnd::NoOrder { .. }))
    }
}

/// Reduces the operations of a container that have no order up to a completion. `windows` returns parts of the
/// operations with their bound ones, the smallest first. If one of them has no order, the whole history has none.
pub(super) fn minimize(
    history: &History,
    all: &[OperationId],
    until: EventPosition,
    decide: &Decide<'_>,
    windows: impl Fn(&[OperationId]) -> Vec<(Vec<OperationId>, Vec<OperationId>)>,
    budget: &Budget,
) -> Minimized {
    let mut trials = Trials { decide, budget, looked_at: 0, gave_up: false };
    let whole = OwnedPart::new(history, all, until);

    // A window makes all later trials cheaper.
    let mut windows =
        windows(&whole.operations).into_iter().map(|(operations, bound)| OwnedPart { operations, until, bound });
    let part = windows.find(|window| trials.has_none(&window.as_part())).unwrap_or(whole);

    let values = fewest(part.values(history), |fewer| trials.has_none(&part.with_values(history, fewer).as_part()));
    let OwnedPart { operations, bound, .. } = part.with_values(history, &values);

    // Only the trials of this last step show whether an operation can be freed.
    trials.gave_up = false;
    let proof = fewest(bound, |fewer| trials.has_none(&Part { operations: &operations, until, bound: fewer }));
    Minimized { operations, proof, is_reduced: !trials.gave_up }
}

struct OwnedPart {
    operations: Vec<OperationId>,
    until: EventPosition,
    bound: Vec<OperationId>,
}

impl OwnedPart {
    /// The operations that may have happened before `until`. Those that had succeeded by then are bound.
    fn new(history: &History, all: &[OperationId], until: EventPosition) -> OwnedPart {
        let all = all.iter().map(|&id| history.operation(id));
        let possible = all.filter(|one| one.outcome() != Outcome::Fail && one.invoked() < until);
        let certain = possible.clone().filter(|one| one.outcome() == Outcome::Ok && one.completed() <= until);
        OwnedPart {
            operations: possible.map(Operation::id).collect(),
            until,
            bound: certain.map(Operation::id).collect(),
        }
    }

    fn as_part(&self) -> Part<'_> {
        Part { operations: &self.operations, until: self.until, bound: &self.bound }
    }

    /// The distinct values, sorted by id.
    fn values(&self, history: &History) -> Vec<ValueId> {
        let mut values: Vec<ValueId> = self.operations.iter().filter_map(|&id| value_of(history, id)).collect();
        values.sort_unstable_by_key(|value| value.0);
        values.dedup();
        values
    }

    /// Removes the operations on other values than these.
    fn with_values(&self, history: &History, values: &[ValueId]) -> OwnedPart {
        assert!(values.is_sorted(), "the values are sorted by id");

        let is_kept = |id: &OperationId| {
            value_of(history, *id).is_none_or(|value| values.binary_search_by_key(&value.0, |kept| kept.0).is_ok())
        };
        OwnedPart {
            operations: self.operations.iter().copied().filter(is_kept).collect(),
            until: self.until,
            bound: self.bound.iter().copied().filter(is_kept).collect(),
        }
    }
}

fn value_of(history: &History, id: OperationId) -> Option<ValueId> {
    match kind(history, id) {
        Kind::Put(value) | Kind::Take(value) => Some(value),
        Kind::Empty | Kind::Unknown => None,
    }
}

/// Delta debugging (Zeller & Hildebrandt 2002): removes halves, quarters, and so on, down to single items, as long as
/// the rest is enough.
fn fewest<T: Clone>(mut items: Vec<T>, mut is_enough: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut chunk = items.len().div_ceil(2).max(1);
    loop {
        let before = items.len();
        let mut at = 0;
        while at < items.len() {
            let to = (at + chunk).min(items.len());
            let fewer = [&items[..at], &items[to..]].concat();
            if is_enough(&fewer) {
                items = fewer;
            } else {
                at = to;
            }
        }
        if chunk == 1 && items.len() == before {
            return items;
        }
        chunk = (chunk / 2).max(1);
    }
}
