//! Places the operations on a key in one legal order, by just-in-time linearization (Lowe 2017): an operation takes effect
//! when it completes, or earlier if another one needs that. An operation that fits nowhere is marked and skipped, so the
//! values after it are known, too.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;

use crate::history::{EventPosition, NEVER};
use crate::sorting::SharedSort;
use crate::{Operation, Outcome};

use super::KeyStep;
use super::machine::{Machine, StateId};

/// The maximum number of partial orders that one completion may need. Beyond it, the remaining values are unknown.
const ORDERS: usize = 4_000;
/// The maximum size of all states of a key, in bytes.
const STATES: usize = 16 << 20;
/// The maximum number of operations of a key in progress at once.
const OPEN: usize = 64;

/// The last operation of a partial order.
struct Link {
    /// The position of the link before it.
    before: Option<usize>,
    operation: usize,
    state: StateId,
    is_legal: bool,
}

/// A partial order: its state, and the open operations that have taken effect.
#[derive(Clone)]
struct Partial {
    state: StateId,
    taken: u64,
    last: Option<usize>,
    /// The number of operations that took effect before another one completed, instead of at their own completion.
    early: u32,
}

/// Returns the operations in a legal order, up to the first one that exceeds a limit.
pub(super) fn legal_order(machine: &mut dyn Machine, operations: &[Operation<'_>]) -> Vec<KeyStep> {
    let state = machine.start(operations.first().and_then(|first| first.key()));
    let mut search = OrderSearch {
        machine,
        operations,
        open: [None; OPEN],
        links: Vec::new(),
        bytes: 0,
        partials: vec![Partial { state, taken: 0, last: None, early: 0 }],
    };

    for (_, completes, nth) in events(operations) {
        let is_within_limits = if completes { search.complete(nth) } else { search.invoke(nth) };
        if !is_within_limits {
            break;
        }
    }
    search.steps()
}

/// Returns the invocations and successful completions in order of time. True for a completion.
fn events(operations: &[Operation<'_>]) -> Vec<(EventPosition, bool, usize)> {
    let mut events = Vec::new();
    for (nth, operation) in operations.iter().enumerate() {
        events.push((operation.invoked(), false, nth));
        if operation.outcome() == Outcome::Ok && operation.completed() != NEVER {
            events.push((operation.completed(), true, nth));
        }
    }
    events.sort_unstable();
    events
}

/// A just-in-time linearization in progress.
struct OrderSearch<'a> {
    machine: &'a mut dyn Machine,
    operations: &'a [Operation<'a>],
    /// The operations that may take effect. Their positions are the bits of [`Partial::taken`].
    open: [Option<usize>; OPEN],
    links: Vec<Link>,
    /// The size of all links.
    bytes: usize,
    /// All legal orders up to now that lead to different states.
    partials: Vec<Partial>,
}

impl OrderSearch<'_> {
    /// Returns false if too many operations are in progress.
    fn invoke(&mut self, nth: usize) -> bool {
        if self.operations[nth].outcome() != Outcome::Ok && !self.machine.is_seen(self.operations[nth]) {
            return true;
        }
        let free = self.open.iter().position(Option::is_none);
        free.map(|slot| self.open[slot] = Some(nth)).is_some()
    }

    /// Lets an operation take effect, unless it already has. Returns false if that exceeds a limit.
    fn complete(&mut self, nth: usize) -> bool {
        let Some(slot) = self.open.iter().position(|other| *other == Some(nth)) else { return true };
        let Some(mut next) = self.orders_with(slot) else { return false };
        self.open[slot] = None;

        if next.is_empty() {
            self.mark_illegal(nth);
        } else {
            // The first order is shown.
            next.shared_sort_by_key(|partial| partial.early);
            self.partials = next;
        }
        true
    }

    /// Extends the orders until each contains the operation at `slot`. Returns `None` if that exceeds a limit.
    fn orders_with(&mut self, slot: usize) -> Option<Vec<Partial>> {
        let done = 1_u64 << slot;
        let mut next: Vec<Partial> = Vec::new();
        let mut seen: FxHashSet<(StateId, u64)> = FxHashSet::default();
        let mut queue: VecDeque<Partial> = self.partials.iter().cloned().collect();

        while let Some(partial) = queue.pop_front() {
            if partial.taken & done != 0 {
                next.push(Partial { taken: partial.taken & !done, ..partial });
                continue;
            }

            // The completed operation is tried first, so that others take effect as late as possible.
            let others = (0..OPEN).filter(|other| *other != slot);
            for at in std::iter::once(slot).chain(others) {
                let taken = partial.taken | 1 << at;
                if taken == partial.taken {
                    continue;
                }
                let Some(nth) = self.open[at] else { continue };
                let Some(state) = self.machine.step(partial.state, self.operations[nth]) else { continue };
                if seen.insert((state, taken)) {
                    let last = Some(self.link(partial.last, nth, state, true));
                    queue.push_back(Partial { state, taken, last, early: partial.early + u32::from(at != slot) });
                }
            }

            if seen.len() > ORDERS || self.bytes > STATES {
                return None;
            }
        }
        Some(next)
    }

    /// Appends an operation to all orders although its result is impossible.
    fn mark_illegal(&mut self, nth: usize) {
        let forced = self.machine.forced(self.operations[nth]);
        for mut partial in std::mem::take(&mut self.partials) {
            partial.state = forced.unwrap_or(partial.state);
            partial.last = Some(self.link(partial.last, nth, partial.state, false));
            self.partials.push(partial);
        }
    }

    /// Returns the position of the new link.
    fn link(&mut self, before: Option<usize>, operation: usize, state: StateId, is_legal: bool) -> usize {
        self.bytes += size_of::<Link>() + self.machine.heap_bytes(state);
        self.links.push(Link { before, operation, state, is_legal });
        self.links.len() - 1
    }

    /// Follows the links of the first order back to its first operation.
    fn steps(&self) -> Vec<KeyStep> {
        let mut steps = Vec::new();
        let mut last = self.partials.first().and_then(|partial| partial.last);
        while let Some(link) = last.map(|last| &self.links[last]) {
            let operation = self.operations[link.operation];
            steps.push(KeyStep {
                operation: operation.id(),
                state: self.machine.describe(link.state, operation.history()),
                is_legal: link.is_legal,
            });
            last = link.before;
        }

        steps.reverse();
        steps
    }
}
