//! Finds wrong *empty takes*: operations that found a container empty although it cannot have been empty.
//!
//! ```text
//!   4 certainly in      ├────────────┤
//!   5 certainly in                 ├───────────┤
//!   take → empty            [               ]        false: at every instant one of them was in
//! ```
//!
//! *Method:* let t be an instant at which no element was certainly in (`elements.rs`). Then every element can be
//! completely before t, or completely after it, and those before do not interact with those after. Suppose that the
//! elements by themselves have a legal order that stays legal if some elements are removed. Then an empty take can be
//! placed at t, and each empty take is checked by itself (the violation VWit of Henzinger, Sezgin & Vafeiadis 2013).
//!
//! An element without a known take may have been taken by a take of unknown outcome. Each of these removes one element,
//! after its own invocation. So if k elements that had been put in are gone at t, k such takes must have begun by then.
//! In a queue, some elements must also be gone by a deadline, because a later one was taken. There are enough takes if,
//! at every instant, at least as many takes have begun as elements must be gone by then (Hall's theorem). A range tree
//! stores this difference for every instant. Each element reduces it in a range, and it must never be negative.
//!
//! *Cost:* O(n log n).

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId};
use crate::words::counted;

use super::Violation;
use super::elements::{Element, Elements, Words};
use super::phrases::{list, place};
use super::range_tree::RangeTree;

/// Elements without a known take, and the takes of unknown outcome that may have taken them.
pub(super) struct Takers {
    /// Invocations of the takes, ascending.
    invoked: Vec<EventPosition>,
    /// For each element without a known take: the completion of its put, and the event before which it must be gone.
    /// Sorted.
    stays: Vec<(EventPosition, EventPosition)>,
    /// Events at which the balance changes, beginning with 0.
    steps: Vec<EventPosition>,
    /// For each step: the number of takes that have begun, minus the number of elements that must be gone by then.
    balance: Vec<i32>,
    /// True if the takes may remove the elements without a known take. If false, such an element is never removed.
    counts: bool,
}

impl Takers {
    /// `deadline` returns the event before which an element without a known take must be gone, or [`NEVER`].
    pub(crate) fn new(history: &History, elements: &Elements, deadline: impl Fn(usize) -> EventPosition) -> Takers {
        let invoked: Vec<EventPosition> = elements.unknown.iter().map(|&id| history.operation(id).invoked()).collect();
        assert!(invoked.is_sorted(), "the takes are in the order of their invocations");

        let mut stays: Vec<(EventPosition, EventPosition)> = elements
            .elements
            .iter()
            .enumerate()
            .filter(|(_, element)| element.stays())
            .map(|(at, element)| (element.put_completed, deadline(at)))
            .collect();
        stays.sort_unstable();

        let mut deadlines: Vec<EventPosition> = stays.iter().map(|(_, by)| *by).filter(|by| *by != NEVER).collect();
        deadlines.sort_unstable();
        let mut steps: Vec<EventPosition> = invoked.iter().map(|invoked| invoked + 1).collect();
        steps.extend(&deadlines);
        steps.push(0);
        steps.sort_unstable();
        steps.dedup();

        let balance_at = |step: &EventPosition| {
            let begun = invoked.partition_point(|invoked| invoked < step);
            begun as i32 - deadlines.partition_point(|by| by <= step) as i32
        };
        let balance = steps.iter().map(balance_at).collect();
        Takers { invoked, stays, steps, balance, counts: true }
    }

    /// Ignores takes of unknown outcome: an element without a known take is never removed.
    pub(crate) fn none() -> Takers {
        Takers { invoked: Vec::new(), stays: Vec::new(), steps: vec![0], balance: vec![0], counts: false }
    }

    /// Returns the first event by which more elements must be gone than takes had begun.
    pub(crate) fn too_few(&self) -> Option<EventPosition> {
        self.balance.iter().position(|balance| *balance < 0).map(|at| self.steps[at])
    }

    /// Returns the number of takes that have begun before an event.
    pub(crate) fn begun_before(&self, event: EventPosition) -> usize {
        self.invoked.partition_point(|invoked| *invoked < event)
    }

    /// Finds the periods in which some element without a known take must be in the container, because too few takes can
    /// have removed them. Returns `1` for the event at which a period begins, `-1` for the one at which it ends.
    fn blocks(&self) -> Vec<(EventPosition, i32)> {
        let Some(&(first, _)) = self.stays.first() else { return Vec::new() };
        // Without takes of unknown outcome, the first such element stays forever.
        if self.invoked.is_empty() {
            return vec![(first, 1)];
        }

        // The answer can change only where a put completes or the balance changes.
        let mut events: Vec<EventPosition> = self.stays.iter().map(|(put, _)| *put).collect();
        events.extend(self.steps.iter().skip(1).map(|step| step - 1));
        events.sort_unstable();
        events.dedup();

        let mut tree = RangeTree::new(&self.balance);
        let mut puts = self.stays.iter().peekable();
        let mut blocks = Vec::new();
        let mut was_blocked = false;
        for event in events {
            // For an empty container, each element that is in by now must be gone before its deadline too.
            while let Some((_, deadline)) = puts.next_if(|(put, _)| *put <= event) {
                let until = self.steps.partition_point(|step| step < deadline);
                tree.add(0, until, -1);
            }

            let from = self.steps.partition_point(|step| *step <= event + 1) - 1;
            let is_blocked = tree.first_at_most(-1, from, self.steps.len()).is_some();
            if is_blocked != was_blocked {
                blocks.push((event, if is_blocked { 1 } else { -1 }));
                was_blocked = is_blocked;
            }
        }
        blocks
    }
}

/// Returns the first empty take for which there is no instant at which the container could have been empty.
pub(super) fn false_empty(history: &History, elements: &Elements, takers: &Takers) -> Option<OperationId> {
    if elements.empties.is_empty() {
        return None;
    }

    let mut changes = takers.blocks();
    for element in elements.elements.iter().filter(|element| !(takers.counts && element.stays())) {
        if let Some(span) = element.certainly_in() {
            changes.extend([(span.start, 1), (span.end, -1)]);
        }
    }
    // At the same event, begins come before ends, because no instant lies between them.
    changes.sort_unstable_by_key(|(event, change)| (*event, -change));

    // The periods in which the container was never empty, sorted.
    let mut stretches: Vec<(EventPosition, EventPosition)> = Vec::new();
    let mut depth = 0;
    for (event, change) in changes {
        if depth == 0 {
            stretches.push((event, NEVER));
        }
        depth += change;
        if depth == 0
            && let Some(last) = stretches.last_mut()
        {
            last.1 = event;
        }
    }

    elements.empties.iter().copied().find(|&id| {
        let empty = history.operation(id);
        let after = stretches.partition_point(|(from, _)| *from <= empty.invoked());
        after > 0 && stretches[after - 1].1 >= empty.completed()
    })
}

/// Returns the fewest elements that cover every instant from `from` to `to`, each while it was certainly in. Greedy
/// from the left: it takes the element that reaches farthest. `None` if there is a gap.
pub(super) fn cover<'a>(
    elements: impl Iterator<Item = &'a Element>,
    from: EventPosition,
    to: EventPosition,
) -> Option<Vec<&'a Element>> {
    let mut spans: Vec<(EventPosition, EventPosition, &Element)> = elements
        .filter_map(|element| element.certainly_in().map(|span| (span.start, span.end, element)))
        .filter(|(start, end, _)| *start < to && *end > from)
        .collect();
    spans.sort_unstable_by_key(|(start, ..)| *start);

    let mut chain = Vec::new();
    let mut reached = from;
    let mut rest = spans.into_iter().peekable();
    while reached < to {
        let mut farthest: Option<(EventPosition, &Element)> = None;
        while let Some((_, end, element)) = rest.next_if(|(start, ..)| *start <= reached) {
            if farthest.is_none_or(|(known_end, _)| end > known_end) {
                farthest = Some((end, element));
            }
        }
        let (end, element) = farthest.filter(|(end, _)| *end > reached)?;
        chain.push(element);
        reached = end;
    }
    Some(chain)
}

/// Says why an element was certainly in the container.
pub(super) fn was_in(history: &History, element: &Element, words: &Words) -> String {
    let put = history.operation(element.put);
    let until = match element.take.map(|take| history.operation(take)) {
        Some(until) => {
            format!("and nobody began to {} it before client {} did {}", words.take, until.client(), until.began())
        }
        None => format!("and nobody was known to have {} it", words.taken),
    };
    format!("{}: client {} had completed {} it {}, {until}", put.argument(), put.client(), words.putting, put.ended())
}

/// Describes an empty take together with the elements that contradict it.
pub(super) fn violation(
    history: &History,
    elements: &Elements,
    takers: &Takers,
    empty: OperationId,
    words: &Words,
) -> Violation {
    let take = history.operation(empty);
    let found = format!("client {} found {} empty {}", take.client(), place(words.container, take), take.ended());
    let from = take.invoked();
    let to = take.completed();

    // Once a take of unknown outcome has begun, an element without a known take is not certainly in.
    let begun = takers.begun_before(to);
    let chain = cover(elements.elements.iter().filter(|element| begun == 0 || !element.stays()), from, to);
    let (inside, sentence) = match &chain {
        Some(chain) => {
            let elements: Vec<String> = chain.iter().take(3).map(|element| was_in(history, element, words)).collect();
            let more = if chain.len() > 3 { format!("; and {} more", chain.len() - 3) } else { String::new() };
            let sentence = format!(
                "{found}, although it had not been empty since that {} began: {}{more}",
                words.take,
                elements.join("; ")
            );
            (chain.clone(), sentence)
        }
        None => {
            let untaken: Vec<String> = elements
                .elements
                .iter()
                .filter(|element| element.stays())
                .map(|element| history.value(element.value).to_string())
                .collect();
            let sentence = format!(
                "{found}, although it cannot have been empty: nobody was known to have {} {}, and only {} \
                 of unknown outcome had begun by then",
                words.taken,
                list(&untaken),
                counted(begun, &format!("{} operation", words.take)),
            );
            (elements.elements.iter().collect(), sentence)
        }
    };

    let units = std::iter::once(vec![empty]).chain(inside.into_iter().map(Element::operations)).collect();
    Violation { units, name: "false-empty", sentence }
}
