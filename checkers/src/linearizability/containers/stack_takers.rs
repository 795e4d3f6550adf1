//! Guesses which pops of unknown outcome took the elements that nobody saw again. A guess under which the stack has a
//! legal order proves it linearizable; any other proves nothing.
//!
//! ```text
//!   push 4    push 5    pop → ?    pop → 4          5 must be gone before the last pop completes: its deadline
//! ```
//!
//! Such a pop may take effect at any time after its invocation, so an earlier one is always as good as a later one. The
//! element with the earliest deadline therefore gets the earliest pop. *Cost:* O(n log n).

use crate::History;
use crate::history::{EventPosition, NEVER};

use super::elements::{Element, Elements};
use super::extremes::Extremes;

/// Where operations overlap, the elements below another one are not known.
#[derive(Clone, Copy)]
pub(super) enum Below {
    Certainly,
    Possibly,
}

/// An operation that needs the elements to be gone which were pushed between two events.
struct Demand {
    since: EventPosition,
    until: EventPosition,
    deadline: EventPosition,
}

/// The same elements, with a pop for as many as possible of those that stay.
pub(super) fn with_takers(history: &History, elements: &Elements, below: Below) -> Elements {
    let mut staying = deadlines(history, elements, below);
    staying.sort_unstable();

    let mut guessed = elements.elements.clone();
    for ((_, at), pop) in staying.into_iter().zip(&elements.unknown) {
        guessed[at].take_invoked = history.operation(*pop).invoked();
    }
    Elements { elements: guessed, empties: elements.empties.clone(), unknown: Vec::new() }
}

/// For each element without a known pop: the event by which it must be gone, and its position.
fn deadlines(history: &History, elements: &Elements, below: Below) -> Vec<(EventPosition, usize)> {
    let mut demands = demands(history, elements, below);
    demands.sort_unstable_by_key(|demand| demand.until);
    let mut by_beginning = Vec::from_iter(0..demands.len());
    by_beginning.sort_unstable_by_key(|at| demands[*at].since);

    let staying = elements.elements.iter().enumerate().filter(|(_, element)| element.stays());
    let mut pushes = Vec::from_iter(staying.map(|(at, element)| match below {
        Below::Certainly => (element.put_invoked, element.put_completed, at),
        Below::Possibly => (element.put_completed, element.put_invoked, at),
    }));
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
fn demands(history: &History, elements: &Elements, below: Below) -> Vec<Demand> {
    let popped = elements.elements.iter().filter(|element| !element.stays());
    let of_elements =
        popped.map(|&Element { put_invoked, put_completed, take_invoked, take_completed, .. }| match below {
            Below::Certainly => Demand { since: put_completed, until: take_invoked, deadline: take_completed },
            Below::Possibly => Demand { since: put_invoked, until: take_completed, deadline: take_completed },
        });

    let of_empties = elements.empties.iter().map(|id| history.operation(*id));
    of_elements
        .chain(of_empties.map(|pop| Demand { since: 0, until: pop.invoked(), deadline: pop.completed() }))
        .collect()
}
