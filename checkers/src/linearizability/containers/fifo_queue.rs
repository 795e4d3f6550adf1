//! **FIFO queues** in which no element is put in twice. An element that was put in earlier is taken earlier.
//!
//! ```text
//!   p0  ──[ enqueue 4 ]─────────────────────────────────────────────
//!   p1  ────────────────[ enqueue 5 ]───────────────────────────────      not linearizable: 4 was ahead of 5
//!   p2  ─────────────────────────────[ dequeue → 5 ]────────────────
//!   p3  ─────────────────────────────────────────────[ dequeue → 4 ]
//! ```
//!
//! *Method:* besides the violations of `elements.rs` and `empties.rs`, the queue has a legal order exactly when no
//! element b overtook an element a. It did if a's put completed before b's put began, and b's take completed before a's
//! take began, or a was never taken. For each a, the method looks up the b that was taken first among those that were
//! put in later.
//!
//! If no take of a is known, a `dequeue` of unknown outcome that began before b was taken may have taken it. Which one
//! did so does not matter, because these operations never complete. Only their number matters (`empties.rs`). The
//! method is sound and complete.
//!
//! *Source:* Henzinger, Sezgin & Vafeiadis, "Aspect-oriented linearizability proofs", CONCUR 2013 (VOrd); Bouajjani,
//! Emmi, Enea & Hamza, "On reducing linearizability to state reachability", ICALP 2015. The treatment of unknown
//! outcomes is this project's, compared with a brute-force definition by tests.
//!
//! *Cost:* O(n log n).

use crate::History;
use crate::history::{NEVER, OperationId};

use super::elements::{Element, Elements, QUEUE, collect};
use super::empties::{self, Takers};
use super::phrases::{list, place};
use super::{Decision, Violation, reduce};

/// Decides a queue. Returns `None` if an element may have been put in twice.
pub(super) fn decide(history: &History, operations: &[OperationId]) -> Option<Decision> {
    let (context, violation) = find(history, operations)?;
    Some(match violation {
        None => Decision::Legal,
        Some(violation) => reduce(violation, &context, |fewer| find(history, fewer)?.1),
    })
}

/// Returns the takes of unknown outcome, and a violation if there is one.
fn find(history: &History, operations: &[OperationId]) -> Option<(Vec<OperationId>, Option<Violation>)> {
    let elements = match collect(history, operations, &QUEUE)? {
        Ok(elements) => elements,
        Err(violation) => return Some((Vec::new(), Some(violation))),
    };
    let violation = violation(history, &elements);
    Some((elements.unknown, violation))
}

fn violation(history: &History, elements: &Elements) -> Option<Violation> {
    let overtaker = overtakers(&elements.elements);
    // An element without a known take must be gone before its overtaker is. Only such elements need a deadline.
    let mut deadlines = vec![NEVER; if elements.elements.iter().any(Element::stays) { overtaker.len() } else { 0 }];
    for (at, element) in elements.elements.iter().enumerate() {
        let Some(other) = overtaker[at] else { continue };
        let other = &elements.elements[other as usize];
        if element.stays() {
            deadlines[at] = other.take_completed;
        } else if other.take_completed < element.take_invoked {
            return Some(overtaken(history, element, other));
        }
    }

    let takers = Takers::new(history, elements, |at| deadlines[at]);
    if let Some(event) = takers.too_few() {
        let gone = (0..deadlines.len()).filter(|&at| elements.elements[at].stays() && deadlines[at] <= event);
        let pairs = gone.filter_map(|at| Some((&elements.elements[at], &elements.elements[overtaker[at]? as usize])));
        return Some(lost(history, &pairs.collect::<Vec<_>>(), takers.begun_before(event)));
    }

    let empty = empties::false_empty(history, elements, &takers)?;
    Some(empties::violation(history, elements, &takers, empty, &QUEUE))
}

/// Returns for each element A the one that was taken first among the elements that were put in later than A.
fn overtakers(elements: &[Element]) -> Vec<Option<u32>> {
    // Entry n is the element that was taken first among the n-th and all later ones.
    let mut first_taken: Vec<Option<u32>> = vec![None; elements.len() + 1];
    for (at, element) in elements.iter().enumerate().rev() {
        let known = first_taken[at + 1];
        let sooner = known.is_none_or(|known| element.take_completed < elements[known as usize].take_completed);
        first_taken[at] = if sooner && !element.stays() { Some(at as u32) } else { known };
    }
    let later = |at: usize, element: &Element| {
        at + elements[at..].partition_point(|other| other.put_invoked <= element.put_completed)
    };
    elements.iter().enumerate().map(|(at, element)| first_taken[later(at, element)]).collect()
}

fn overtaken(history: &History, element: &Element, other: &Element) -> Violation {
    let operation = |id: Option<OperationId>| history.operation(id.unwrap_or(element.put));
    let (put, later) = (history.operation(element.put), history.operation(other.put));
    let (taken, overtaking) = (operation(element.take), operation(other.take));
    let sentence = format!(
        "client {} dequeued {} from {} {}, although {} was ahead of it: client {} had completed enqueueing {} {}, before client {} \
         began enqueueing {} {}, and nobody began to dequeue {} before client {} did so {}",
        overtaking.client(),
        overtaking.result(),
        place("queue", overtaking),
        overtaking.ended(),
        put.argument(),
        put.client(),
        put.argument(),
        put.ended(),
        later.client(),
        later.argument(),
        later.began(),
        put.argument(),
        taken.client(),
        taken.began(),
    );
    Violation { units: vec![element.operations(), other.operations()], name: "fifo-violation", sentence }
}

/// Describes elements that must be gone because a later one was taken, although at most `takes` takes could have
/// removed them.
fn lost(history: &History, pairs: &[(&Element, &Element)], takes: usize) -> Violation {
    let mut units: Vec<Vec<OperationId>> = Vec::new();
    for (element, other) in pairs {
        units.extend([element.operations(), other.operations()]);
    }
    units.sort_unstable();
    units.dedup();
    let sentence = match pairs {
        [(element, other), ..] => {
            let (put, later) = (history.operation(element.put), history.operation(other.put));
            let overtaking = history.operation(other.take.unwrap_or(other.put));
            let names: Vec<String> =
                pairs.iter().map(|(element, _)| history.value(element.value).to_string()).collect();
            let rest = match takes {
                0 => String::new(),
                _ => format!(
                    "; nobody was known to have dequeued {}, and only {takes} dequeue operations of unknown outcome had begun",
                    list(&names)
                ),
            };
            format!(
                "client {} dequeued {} from {} {}, although {} was ahead of it and had not been dequeued: client {} had completed \
                 enqueueing {} {}, before client {} began enqueueing {} {}{rest}",
                overtaking.client(),
                overtaking.result(),
                place("queue", overtaking),
                overtaking.ended(),
                put.argument(),
                put.client(),
                put.argument(),
                put.ended(),
                later.client(),
                later.argument(),
                later.began(),
            )
        }
        [] => String::new(),
    };
    Violation { units, name: "lost-element", sentence }
}
