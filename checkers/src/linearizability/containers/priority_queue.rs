//! **Priority queues** in which no element is put in twice. `delete-min` returns the smallest element, or finds the
//! queue empty.
//!
//! ```text
//!   p0  ──[ insert 3 ]─────────────────────────────────
//!   p1  ──[ insert 7 ]──────────────────────────────────
//!   p2  ────────────────[ delete-min → 7 ]──────────────      not linearizable: 3 was in, from before it began
//!   p3  ──────────────────────────────────[ delete-min → 3 ]
//! ```
//!
//! *Method:* an element is *certainly in* from the completion of its `insert` to the invocation of its deletion. The
//! history is linearizable exactly when each deletion has an instant at which no smaller element was certainly in and
//! by which its own `insert` had begun, and each deletion that found the queue empty has an instant at which no element
//! was certainly in.
//!
//! *Correctness:* such instants are necessary. They are also sufficient. From the smallest element to the greatest, let
//! each deletion take effect at its first such instant, and each `insert` as late as possible, at the latest just
//! before the deletion. An element is then in the queue only while it, or a smaller one, was certainly in, because only
//! smaller elements that were certainly in delay its deletion. During that time, no greater element is deleted and the
//! queue is not found empty. At one instant, deletions take effect from the smallest element on, then the queue is
//! found empty, then the remaining elements are inserted. With `delete-max` alone, the argument is the mirror image.
//!
//! *Deletions of unknown outcome* may not have happened. If they did, they removed elements without a known deletion.
//! So if the history is not linearizable even without these elements, it is a violation in any case. The search decides
//! the rest.
//!
//! *Source:* this project. Emmi & Enea, "Sound, complete, and tractable linearizability monitoring for concurrent
//! collections", 2018, and Lee & Mathur, "Efficient decrease-and-conquer linearizability monitoring", 2025, who remove
//! the greatest element first, have the same cost.
//!
//! *Cost:* O(n log n).

use std::collections::BTreeMap;

use crate::History;
use crate::history::{EventPosition, OperationId, Outcome, Value};

use super::elements::{Element, Elements, Words, collect};
use super::empties::{self, Takers, cover, was_in};
use super::phrases::place;
use super::{Decision, Violation, reduce};

const MIN_FIRST: Words = Words {
    container: "priority queue",
    put: "insert",
    take: "delete-min",
    putting: "inserting",
    taken: "deleted",
    never_put: "never-inserted",
    taken_before_put: "deleted-before-inserted",
};

const GREATEST_FIRST: Words = Words { take: "delete-max", ..MIN_FIRST };

/// Decides a priority queue. Returns `None` if an element may have been put in twice, if both ends are used, or if the
/// result depends on deletions of unknown outcome.
pub(super) fn decide(history: &History, operations: &[OperationId]) -> Option<Decision> {
    let greatest_first = history.id_of(&Value::text(GREATEST_FIRST.take));
    let is_greatest = |id: &OperationId| Some(history.operation(*id).function_id()) == greatest_first;
    let asks = |id: &&OperationId| history.operation(**id).outcome() != Outcome::Fail;
    let words = if operations.iter().filter(asks).any(is_greatest) { &GREATEST_FIRST } else { &MIN_FIRST };
    let mut elements = match collect(history, operations, words)? {
        Ok(elements) => elements,
        Err(violation) => return Some(reduce(violation, &[], |fewer| certain_violation(history, fewer, words))),
    };
    let Some(found) = violation(history, &mut elements, words) else { return Some(Decision::Legal) };
    let context = std::mem::take(&mut elements.unknown);
    let found = if context.is_empty() { found } else { certain_violation(history, operations, words)? };
    Some(reduce(found, &context, |fewer| certain_violation(history, fewer, words)))
}

/// Returns a violation that does not depend on the deletions of unknown outcome.
fn certain_violation(history: &History, operations: &[OperationId], words: &Words) -> Option<Violation> {
    let mut elements = match collect(history, operations, words)? {
        Ok(elements) => elements,
        Err(violation) => return Some(violation),
    };
    if !elements.unknown.is_empty() {
        elements.elements.retain(|element| !element.stays());
    }
    violation(history, &mut elements, words)
}

/// Returns a violation that exists if no deletion of unknown outcome happened. Sorts the elements.
fn violation(history: &History, elements: &mut Elements, words: &Words) -> Option<Violation> {
    elements.elements.sort_unstable_by_key(|element| {
        let priority = match history.value(element.value) {
            Value::Int(priority) => *priority,
            _ => 0,
        };
        // Reverses the order, so that the greatest number comes first.
        if words.take == MIN_FIRST.take { priority } else { !priority }
    });
    let mut smaller = Covered::default();
    for (at, element) in elements.elements.iter().enumerate() {
        let from = element.take_invoked.max(element.put_invoked);
        if !element.stays() && smaller.first_free(from) >= element.take_completed {
            return Some(out_of_order(history, &elements.elements[..at], element, words));
        }
        if let Some(span) = element.certainly_in() {
            smaller.cover(span.start, span.end);
        }
    }
    let takers = Takers::none();
    let empty = empties::false_empty(history, elements, &takers)?;
    Some(empties::violation(history, elements, &takers, empty, words))
}

/// Disjoint ranges of events that do not touch: the end of each, exclusive, by its start.
#[derive(Default)]
struct Covered(BTreeMap<EventPosition, EventPosition>);

impl Covered {
    /// Returns the first event from `from` on that no range covers.
    fn first_free(&self, from: EventPosition) -> EventPosition {
        self.0.range(..=from).next_back().map_or(from, |(_, &to)| to.max(from))
    }

    /// Covers `from..to`. Each range is merged once: O(log n), amortized.
    fn cover(&mut self, mut from: EventPosition, mut to: EventPosition) {
        while let Some((&start, &end)) = self.0.range(..=to).next_back().filter(|(_, end)| **end >= from) {
            self.0.remove(&start);
            (from, to) = (from.min(start), to.max(end));
        }
        self.0.insert(from, to);
    }
}

/// Describes a deletion together with the elements that should have been deleted before.
fn out_of_order(history: &History, smaller: &[Element], element: &Element, words: &Words) -> Violation {
    let from = element.take_invoked.max(element.put_invoked);
    let blockers = cover(smaller.iter(), from, element.take_completed).unwrap_or_default();

    let take = history.operation(element.take.unwrap_or(element.put));
    let put = history.operation(element.put);
    let since = if from == element.take_invoked {
        format!("since that {} began", words.take)
    } else {
        format!("since client {} began {} it {}", put.client(), words.putting, put.began())
    };
    let reasons: Vec<String> = blockers.iter().take(3).map(|element| was_in(history, element, words)).collect();
    let more = if blockers.len() > 3 { format!("; and {} more", blockers.len() - 3) } else { String::new() };
    let sentence = format!(
        "client {} {} {} from {} {}, although it always contained a {} element {since}: {}{more}",
        take.client(),
        words.taken,
        history.value(element.value),
        place(words.container, take),
        take.ended(),
        if words.take == MIN_FIRST.take { "smaller" } else { "greater" },
        reasons.join("; ")
    );

    let units = std::iter::once(element).chain(blockers).map(Element::operations).collect();
    Violation { units, name: "priority-violation", sentence }
}

#[cfg(test)]
mod tests {
    use super::Covered;

    #[test]
    fn touching_ranges_are_merged() {
        let mut covered = Covered::default();
        for (from, to) in [(5, 8), (1, 3), (10, 12), (3, 5), (7, 9)] {
            covered.cover(from, to);
        }
        assert_eq!(covered.0.into_iter().collect::<Vec<_>>(), [(1, 9), (10, 12)]);
        let mut covered = Covered::default();
        covered.cover(2, 4);
        assert_eq!([1, 2, 3, 4, 9].map(|from| covered.first_free(from)), [1, 4, 4, 4, 9]);
    }
}
