//! Translates the history of a container to one of its elements, if no element is put in twice.
//!
//! ```text
//!   put   ──[ put 4 ]─────────────────────────
//!   take  ────────────────────[ take → 4 ]────
//!                    ╰───────╯                     4 was certainly in
//! ```
//!
//! An element is *certainly in* the container from the completion of its put to the invocation of its take: at any
//! other time, it may be absent.
//!
//! Three violations do not depend on the kind of container: an element that was taken but never put in, one that was
//! taken before its put began, and one that was taken twice (Henzinger, Sezgin & Vafeiadis, "Aspect-oriented
//! linearizability proofs", 2013: VFresh and VRepet).
//!
//! A put of unknown outcome has happened if its element was taken. The others are ignored: if no order is legal without
//! them, none is legal with them.
//!
//! *Cost:* O(n).

use std::ops::Range;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, OperationId, Outcome, Value, ValueId};

use super::Violation;
use super::phrases::place;

/// The names of a container's operations, for parsing and for messages.
pub(super) struct Words {
    pub container: &'static str,
    pub put: &'static str,
    pub take: &'static str,
    pub putting: &'static str,
    pub taken: &'static str,
    pub never_put: &'static str,
    pub taken_before_put: &'static str,
}

pub(super) const QUEUE: Words = Words {
    container: "queue",
    put: "enqueue",
    take: "dequeue",
    putting: "enqueueing",
    taken: "dequeued",
    never_put: "never-enqueued",
    taken_before_put: "dequeued-before-enqueued",
};

pub(super) const STACK: Words = Words {
    container: "stack",
    put: "push",
    take: "pop",
    putting: "pushing",
    taken: "popped",
    never_put: "never-pushed",
    taken_before_put: "popped-before-pushed",
};

/// An element that was put in once and taken at most once.
#[derive(Clone, Copy, Debug)]
pub(super) struct Element {
    pub value: ValueId,
    pub put: OperationId,
    pub take: Option<OperationId>,
    pub put_invoked: EventPosition,
    /// [`NEVER`] if its outcome is unknown.
    pub put_completed: EventPosition,
    /// [`NEVER`] if no take of it is known.
    pub take_invoked: EventPosition,
    pub take_completed: EventPosition,
}

impl Element {
    fn from_put(put: Operation<'_>) -> Element {
        Element {
            value: put.argument_id(),
            put: put.id(),
            take: None,
            put_invoked: put.invoked(),
            put_completed: if put.outcome() == Outcome::Ok { put.completed() } else { NEVER },
            take_invoked: NEVER,
            take_completed: NEVER,
        }
    }

    /// Returns the first and the last event between which the element was certainly in the container, if it ever was.
    pub(crate) fn certainly_in(&self) -> Option<Range<EventPosition>> {
        (self.put_completed < self.take_invoked).then_some(self.put_completed..self.take_invoked)
    }

    /// True if no take of the element is known.
    pub(crate) fn stays(&self) -> bool {
        self.take.is_none()
    }

    pub(crate) fn operations(&self) -> Vec<OperationId> {
        std::iter::once(self.put).chain(self.take).collect()
    }
}

/// The history of one container.
#[derive(Debug, Default)]
pub(super) struct Elements {
    /// In the order in which their puts were invoked.
    pub elements: Vec<Element>,
    /// Takes that found the container empty.
    pub empties: Vec<OperationId>,
    /// Takes of unknown outcome, in the order of their invocations. Any of them may have taken any element.
    pub unknown: Vec<OperationId>,
}

/// Groups operations by element. Returns `None` if an element may have been put in twice, and an error for the three
/// violations above.
pub(super) fn collect(
    history: &History,
    operations: &[OperationId],
    words: &Words,
) -> Option<Result<Elements, Violation>> {
    assert!(operations.is_sorted(), "the operations are in the order of their invocations");

    let Unmatched { mut found, index_by_value, takes } = Unmatched::new(history, operations, words)?;

    for id in takes {
        let take = history.operation(id);
        let Some(&at) = index_by_value.get(&take.result_id()) else {
            return Some(Err(never_put(history, operations, id, words)));
        };
        let element = &mut found.elements[at as usize];
        if element.put_invoked > take.completed() {
            return Some(Err(taken_before_put(history, element, id, words)));
        }
        if let Some(first) = element.take {
            return Some(Err(taken_twice(history, element, first, id, words)));
        }

        element.take = Some(id);
        element.take_invoked = take.invoked();
        element.take_completed = take.completed();
    }

    // A put of unknown outcome counts only if its element was taken.
    found.elements.retain(|element| element.put_completed != NEVER || !element.stays());
    Some(Ok(found))
}

/// The operations of a container, before the takes are matched with their elements.
struct Unmatched {
    found: Elements,
    index_by_value: FxHashMap<ValueId, u32>,
    /// The takes that returned an element.
    takes: Vec<OperationId>,
}

impl Unmatched {
    /// Returns `None` if an element may have been put in twice, or an operation is neither a put nor a take.
    fn new(history: &History, operations: &[OperationId], words: &Words) -> Option<Unmatched> {
        let [put, take, empty] = [words.put, words.take, "empty"].map(|name| history.id_of(&Value::text(name)));
        let mut found = Elements::default();
        let mut index_by_value = FxHashMap::default();
        index_by_value.reserve(operations.len() / 2);
        let mut takes = Vec::with_capacity(operations.len() / 2);

        for &id in operations {
            let operation = history.operation(id);
            let function = Some(operation.function_id());
            match operation.outcome() {
                Outcome::Fail => {}
                _ if function == put => {
                    if index_by_value.insert(operation.argument_id(), found.elements.len() as u32).is_some() {
                        return None;
                    }
                    found.elements.push(Element::from_put(operation));
                }
                _ if function != take => return None,
                Outcome::Info => found.unknown.push(id),
                Outcome::Ok if operation.result_id() == ValueId::NIL || Some(operation.result_id()) == empty => {
                    found.empties.push(id);
                }
                Outcome::Ok => takes.push(id),
            }
        }
        Some(Unmatched { found, index_by_value, takes })
    }
}

/// Describes a take of an element that no put, or only a failed one, supplied.
fn never_put(history: &History, operations: &[OperationId], take: OperationId, words: &Words) -> Violation {
    let take = history.operation(take);
    let value = take.result_id();
    let put = history.id_of(&Value::text(words.put));
    let failed = operations
        .iter()
        .map(|&id| history.operation(id))
        .find(|operation| Some(operation.function_id()) == put && operation.argument_id() == value);
    let why = match failed {
        Some(failed) => format!("the only {} of it, by client {}, failed", words.put, failed.client()),
        None => format!("there had been no {} of it", words.put),
    };

    let sentence = format!(
        "client {} {} {} from {} {}, although {why}",
        take.client(),
        words.taken,
        take.result(),
        place(words.container, take),
        take.ended()
    );
    Violation { units: vec![vec![take.id()]], name: words.never_put, sentence }
}

fn taken_before_put(history: &History, element: &Element, take: OperationId, words: &Words) -> Violation {
    let (put, take) = (history.operation(element.put), history.operation(take));
    let sentence = format!(
        "client {} {} {} from {} {}, although the only {} of it, by client {}, began only {}",
        take.client(),
        words.taken,
        take.result(),
        place(words.container, take),
        take.ended(),
        words.put,
        put.client(),
        put.began()
    );
    Violation { units: vec![vec![put.id(), take.id()]], name: words.taken_before_put, sentence }
}

fn taken_twice(
    history: &History,
    element: &Element,
    first: OperationId,
    second: OperationId,
    words: &Words,
) -> Violation {
    let (first, second) = (history.operation(first), history.operation(second));
    let sentence = format!(
        "client {} {} {} from {} {}, and client {} {} it again {}, although there was only one {} of it",
        first.client(),
        words.taken,
        first.result(),
        place(words.container, first),
        first.ended(),
        second.client(),
        words.taken,
        second.ended(),
        words.put
    );
    Violation { units: vec![vec![element.put, first.id(), second.id()]], name: "duplicated-element", sentence }
}
