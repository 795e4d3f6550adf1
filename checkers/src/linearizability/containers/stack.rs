//! **Stacks** in which no element is put in twice. The upper elements are popped before the lower ones.
//!
//! ```text
//!   p0  ──[ push 4 ]──────────────────────────────────────
//!   p1  ─────────────[ push 5 ]───────────────────────────      not linearizable: 5 was on top of 4
//!   p2  ────────────────────────[ pop → 4 ]───────────────
//!   p3  ────────────────────────────────────[ pop → 5 ]───
//! ```
//!
//! *Method:* decrease and conquer. An element was *certainly in* after its push completed and before its pop began.
//! Elements that never certainly were in can be pushed and popped at one instant, and are removed.
//! 1. At an instant at which no element was certainly in, the stack can be empty: the history splits into the part
//!    before and the part after (`empties.rs` says why). The results are *components*, in each of which some element
//!    certainly was in all the time.
//! 2. In a component, some element was at the bottom from its beginning to its end. This can be any element whose push
//!    began before any operation of the component completed, and whose pop completed after every operation of it had
//!    begun: if another element was at the bottom, this one can be put below it. If there is no such element, no order
//!    is legal. Otherwise it is removed, and the rest splits further.
//!
//! Each step looks for a bottom in a range of the elements, sorted by the time from which they certainly were in. The
//! later a component begins, the more pushes began before it. So each element becomes *ready* once, by its push, and
//! the ready element with the latest pop decides.
//!
//! A `pop` of unknown outcome may have taken any element. If the history has an order without these pops or with a
//! guess for them (`stack_takers.rs`), or has none even if each could take every element, that is the result.
//! Otherwise the method does not apply.
//!
//! *Source:* Lee & Mathur, "Efficient decrease-and-conquer linearizability monitoring", 2025; Abdulla, Grahn, Jonsson,
//! Krishna & Trinh, "Efficient linearizability monitoring", 2025 (bottoms are their extreme values). Both cover
//! complete histories only.
//!
//! *Cost:* O(n log n).

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId};

use super::elements::{Element, Elements, STACK, collect};
use super::empties::{self, Takers, cover};
use super::extremes::Extremes;
use super::phrases::{list, place};
use super::range_tree::RangeTree;
use super::stack_takers::has_order_with_takers;
use super::{Decision, Violation, reduce};

/// Decides a stack. Returns `None` if an element may have been put in twice, or if the result depends on pops of
/// unknown outcome.
pub(super) fn decide(history: &History, operations: &[OperationId]) -> Option<Decision> {
    let mut elements = match collect(history, operations, &STACK)? {
        Ok(elements) => elements,
        Err(violation) => return Some(reduce(violation, &[], |_| None)),
    };
    let Some(strict) = violation(history, &elements) else { return Some(Decision::Legal) };
    if !elements.unknown.is_empty() && has_order_with_takers(history, &elements, |guess| violation(history, guess)) {
        return Some(Decision::Legal);
    }

    let mut context = std::mem::take(&mut elements.unknown);
    let Some(&earliest) = context.first() else {
        return Some(reduce(strict, &[], |fewer| find(history, fewer, false)));
    };
    if !elements.elements.iter().any(Element::stays) {
        // These pops found the stack empty, or did not happen.
        context.clear();
        return Some(reduce(strict, &context, |fewer| find(history, fewer, false)));
    }
    elements.unknown = vec![earliest];
    let lenient_violation = lenient_violation(history, &mut elements)?;
    Some(reduce(lenient_violation, &[earliest], |fewer| find(history, fewer, true)))
}

/// Returns a violation by these operations alone.
fn find(history: &History, operations: &[OperationId], is_lenient: bool) -> Option<Violation> {
    let mut elements = match collect(history, operations, &STACK)? {
        Ok(elements) => elements,
        Err(violation) => return Some(violation),
    };
    if is_lenient { lenient_violation(history, &mut elements) } else { violation(history, &elements) }
}

/// Returns a violation that does not depend on the pops of unknown outcome. For this, every element without a known pop
/// counts as popped by the earliest of them.
fn lenient_violation(history: &History, elements: &mut Elements) -> Option<Violation> {
    if let Some(&pop) = elements.unknown.first() {
        let invoked = history.operation(pop).invoked();
        for element in elements.elements.iter_mut().filter(|element| element.stays()) {
            element.take_invoked = invoked;
        }
    }
    violation(history, elements)
}

/// Returns a violation that exists if no pop of unknown outcome happened.
fn violation(history: &History, elements: &Elements) -> Option<Violation> {
    let takers = Takers::none();
    if let Some(empty) = empties::false_empty(history, elements, &takers) {
        return Some(empties::violation(history, elements, &takers, empty, &STACK));
    }
    component_without_bottom(&elements.elements).map(|component| lifo_violation(history, &component))
}

/// Finds a component in which no element can have been at the bottom. Returns the fewest of its elements that prove
/// this.
fn component_without_bottom(elements: &[Element]) -> Option<Vec<&Element>> {
    let mut inside: Vec<&Element> = elements.iter().filter(|element| element.certainly_in().is_some()).collect();
    inside.sort_unstable_by_key(|element| element.put_completed);
    let mut ends: Vec<EventPosition> =
        inside.iter().flat_map(|element| [element.put_completed, element.take_invoked]).collect();
    ends.sort_unstable();
    ends.dedup();
    let place_of = |event: EventPosition| ends.partition_point(|end| *end < event);
    let spans: Vec<(usize, usize)> =
        inside.iter().map(|element| (place_of(element.put_completed), place_of(element.take_invoked))).collect();

    let mut depths = RangeTree::new(&depths(&spans, ends.len() + 1));
    // `waiting` holds the invocations of the pushes of elements that are not ready yet, inverted so that the greatest
    // is the earliest. `ready` holds the completions of the pops of the others.
    let mut waiting = Extremes::new(inside.iter().map(|element| !element.put_invoked).collect());
    let mut ready = Extremes::new(vec![0; inside.len()]);

    let mut components = vec![(0, ends.len())];
    while let Some((mut from, to)) = components.pop() {
        // The range may have gaps in which no element certainly was in: each one ends a component.
        while let Some(gap) = depths.first_at_most(0, from, to) {
            if gap > from {
                break;
            }
            from += 1;
        }
        let end = depths.first_at_most(0, from, to).unwrap_or(to);
        if from >= end {
            continue;
        }
        if end < to {
            components.push((end, to));
        }
        let (begins, ends_at) = (ends[from], ends[end.min(ends.len() - 1)]);
        let first = inside.partition_point(|element| element.put_completed < begins);
        let last = inside.partition_point(|element| element.put_completed < ends_at);
        while let Some((at, invoked)) = waiting.greatest(first, last) {
            if !invoked >= begins {
                break;
            }
            waiting.set(at, 0);
            ready.set(at, inside[at].take_completed);
        }
        match ready.greatest(first, last) {
            Some((at, completed)) if completed >= ends_at => {
                ready.set(at, 0);
                depths.add(spans[at].0, spans[at].1, -1);
                components.push((from, end));
            }
            _ => {
                let left = (first..last).filter(|&at| waiting.get(at) > 0 || ready.get(at) > 0).map(|at| inside[at]);
                return cover(left, begins, ends_at);
            }
        }
    }
    None
}

/// Returns the number of spans that contain each place.
fn depths(spans: &[(usize, usize)], places: usize) -> Vec<i32> {
    let mut depths = vec![0_i32; places];
    for (from, to) in spans {
        depths[*from] += 1;
        depths[*to] -= 1;
    }
    let mut depth = 0;
    for change in &mut depths {
        depth += *change;
        *change = depth;
    }
    depths
}

/// Describes a component without a bottom: the stack always contained one of its elements, but none of them can have
/// been below the others.
fn lifo_violation(history: &History, component: &[&Element]) -> Violation {
    let units = component.iter().map(|element| element.operations()).collect();
    let name = if component.last().is_some_and(|element| element.stays() && element.take_invoked == NEVER) {
        "lost-element"
    } else {
        "lifo-violation"
    };
    let sentence = match component {
        [below, above] => {
            let (push, pushed_above) = (history.operation(below.put), history.operation(above.put));
            let pop = history.operation(below.take.unwrap_or(below.put));
            let until = match above.take.map(|take| history.operation(take)) {
                Some(take) => format!(
                    "nobody began to pop {} before client {} did so {}",
                    above_name(history, above),
                    take.client(),
                    take.began()
                ),
                None => format!("nobody was known to have popped {}", above_name(history, above)),
            };
            format!(
                "client {} popped {} from {} {}, although {} was on top of it: client {} had completed pushing {} {}, before client {} \
                 began pushing {} {}, and {until}",
                pop.client(),
                push.argument(),
                place("stack", pop),
                pop.ended(),
                pushed_above.argument(),
                push.client(),
                push.argument(),
                push.ended(),
                pushed_above.client(),
                pushed_above.argument(),
                pushed_above.began(),
            )
        }
        _ => {
            let names: Vec<String> = component.iter().map(|element| history.value(element.value).to_string()).collect();
            let (first, last) = (component.first(), component.last().and_then(|element| element.take));
            let from = first.map(|element| history.operation(element.put).end()).unwrap_or_default();
            let to = last.map(|take| history.operation(take).beginning()).unwrap_or_else(|| "the end".to_owned());
            let place = first.map(|element| place("stack", history.operation(element.put))).unwrap_or_default();
            format!(
                "from just after {from} to {to}, {place} always contained one of {}, but none of these can have \
                 been below the others all that time: each was pushed too late, or popped too early",
                list(&names)
            )
        }
    };
    Violation { units, name, sentence }
}

fn above_name(history: &History, element: &Element) -> String {
    history.value(element.value).to_string()
}
