//! Guesses which pops of unknown outcome took the elements that nobody saw again. A guess under which the stack has a
//! legal order proves it linearizable; any other proves nothing.
//!
//! ```text
//!   push 4    push 5    pop → ?    pop → 4          5 must be gone before the last pop completes: its deadline
//! ```
//!
//! Such a pop may take effect at any time after its invocation, so an earlier one is always as good as a later one. The
//! element with the earliest deadline therefore gets the earliest pop. Where operations overlap, the true deadline may be
//! earlier than the certain one. So an element that spoils a guess gets an earlier deadline in the next one.
//!
//! *Cost:* O(n log n) for each guess.

use crate::History;
use crate::history::{EventPosition, NEVER};

use super::Violation;
use super::elements::{Element, Elements};
use super::extremes::Extremes;

/// All guesses together look at no more than about this many elements.
const MAX_WORK: usize = 1 << 21;
const MIN_GUESSES: usize = 4;

/// An operation that needs the elements to be gone which were pushed between two events.
struct Demand {
    since: EventPosition,
    until: EventPosition,
    deadline: EventPosition,
}

/// True if some guess has no violation.
pub(super) fn has_order_with_takers(
    history: &History,
    elements: &Elements,
    violation_of: impl Fn(&Elements) -> Option<Violation>,
) -> bool {
    let mut staying = deadlines(history, elements);

    for _ in 0..(MAX_WORK / elements.elements.len().max(1)).max(MIN_GUESSES) {
        staying.sort_unstable();
        let guess = with_takers(history, elements, &staying);
        let Some(violation) = violation_of(&guess) else { return true };

        // Of the elements in the violation, the one with the latest deadline has got the latest pop.
        let is_involved = |at: usize| violation.units.iter().any(|unit| unit.contains(&guess.elements[at].put));
        let Some((deadline, at)) = staying.iter_mut().rfind(|(_, at)| is_involved(*at)) else { return false };
        let too_late = guess.elements[*at].take_invoked;
        if too_late > *deadline {
            return false;
        }
        *deadline = too_late.min(last_completion(history, &violation)).saturating_sub(1);
    }
    false
}

fn last_completion(history: &History, violation: &Violation) -> EventPosition {
    let completions = violation.units.iter().flatten().map(|id| history.operation(*id).completed());
    completions.filter(|completed| *completed != NEVER).max().unwrap_or(NEVER)
}

/// The same elements, with a pop for as many as possible of those that stay. These are sorted by their deadlines.
fn with_takers(history: &History, elements: &Elements, staying: &[(EventPosition, usize)]) -> Elements {
    let mut guessed = elements.elements.clone();
    for ((_, at), pop) in staying.iter().zip(&elements.unknown) {
        guessed[*at].take_invoked = history.operation(*pop).invoked();
    }
    Elements { elements: guessed, empties: elements.empties.clone(), unknown: Vec::new() }
}

/// For each element without a known pop: the event by which it must be gone, and its position.
fn deadlines(history: &History, elements: &Elements) -> Vec<(EventPosition, usize)> {
    let mut demands = demands(history, elements);
    demands.sort_unstable_by_key(|demand| demand.until);
    let mut by_beginning = Vec::from_iter(0..demands.len());
    by_beginning.sort_unstable_by_key(|at| demands[*at].since);

    let staying = elements.elements.iter().enumerate().filter(|(_, element)| element.stays());
    let mut pushes = Vec::from_iter(staying.map(|(at, element)| (element.put_invoked, element.put_completed, at)));
    pushes.sort_unstable();

    // The deadlines are inverted, so that the greatest number is the earliest.
    let mut begun = Extremes::new(vec![0; demands.len()]);
    let mut waiting = by_beginning.into_iter().peekable();
    let mut deadlines = Vec::with_capacity(pushes.len());
    for (after, before, element) in pushes {
        while let Some(at) = waiting.next_if(|at| demands[*at].since <= after) {
            begun.set(at, !demands[at].deadline);
        }
        let first_open = demands.partition_point(|demand| demand.until < before);
        let earliest = begun.greatest(first_open, demands.len());
        deadlines.push((earliest.map_or(NEVER, |(_, inverted)| !inverted), element));
    }
    deadlines
}

/// A pop needs all that was pushed on top of its element to be gone. One that found nothing needs all to be gone.
fn demands(history: &History, elements: &Elements) -> Vec<Demand> {
    let popped = elements.elements.iter().filter(|element| !element.stays());
    let of_elements = popped.map(|&Element { put_completed, take_invoked, take_completed, .. }| Demand {
        since: put_completed,
        until: take_invoked,
        deadline: take_completed,
    });

    let of_empties = elements.empties.iter().map(|id| history.operation(*id));
    of_elements
        .chain(of_empties.map(|pop| Demand { since: 0, until: pop.invoked(), deadline: pop.completed() }))
        .collect()
}
