//! Proves quickly that a register has no legal order: if its value entered a set of values more often than operations
//! could have caused, the search can stop.
//!
//! ```text
//!   [cas 3→1 ?          [cas 2→1 ?                         the value became 1 three times, but only two operations
//!      [→1]  [→5]  [→1]  [→6]  [→1]                        may have written 1: not linearizable
//! ```
//!
//! Let S be a set of values. If the register certainly held a value outside of S, and later one in S, some operation
//! took it into S in between: a write of a value in S, or a `cas` from outside of S. Each operation does so at most
//! once. So each entry into S needs an operation of its own that was open at that moment; if there is no such
//! assignment, no order is legal. If there are few values, all sets are tried; otherwise single values and their
//! complements (how often the register changed to another value).
//!
//! *Correctness:* real time orders the observations, so the register enters S at least as often as counted here.
//! Assigning operations to entries is a matching between intervals that are sorted alike; giving each entry the open
//! operation that closes first finds it (Glover 1967). The condition is necessary, not sufficient: there can be enough
//! operations although no sequence of them is legal.
//!
//! *Cost:* O(n log n) for each set. A limit on the operations that are read bounds the number of sets.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::iter::Peekable;

use crate::history::EventPosition;

use super::automaton::{Effect, State};

/// An operation that has not taken effect yet.
#[derive(Clone, Copy)]
pub(super) struct Pending {
    pub effect: Effect,
    pub invoked: EventPosition,
    pub closed: EventPosition,
    pub must: bool,
}

/// Up to this number of values, all sets of them are tried, if that reads no more than [`WORK`] operations.
const FEW_VALUES: usize = 12;

/// The approximate number of operations that are read for all sets together.
pub(super) const WORK: usize = 1 << 22;

/// Tries to prove that these operations on a register have no legal order from any of the states `from`. Returns the
/// completion at which the proof ends. `None` means that no proof was found, not that an order exists. `work`
/// limits the number of operations that are read.
pub(super) fn impossible_by(mut pending: Vec<Pending>, from: &[State], work: usize) -> Option<EventPosition> {
    assert!(pending.is_sorted_by_key(|operation| operation.invoked), "the operations are sorted by invocation");

    let has_cas = pending.iter().any(|operation| matches!(operation.effect, Effect::Cas(..)));
    if !has_cas {
        return None;
    }

    // Values are replaced by their ranks, so that the bits of a number can stand for a set of them.
    let values = distinct_values(&pending, from);
    for operation in &mut pending {
        operation.effect = with_ranks(operation.effect, &values);
    }
    let initial_states = from.iter().map(|&state| rank(state, &values)).collect();

    let mut register = Register::new(pending, initial_states);
    register.check_sets(values.len(), work);
    register.impossible_by
}

/// All values that the register holds at first, or that an operation needs or writes, in ascending order.
fn distinct_values(pending: &[Pending], from: &[State]) -> Vec<State> {
    let mut values = from.to_vec();
    for operation in pending {
        values.extend(operation.effect.needs());
        values.extend(operation.effect.writes());
    }

    values.sort_unstable();
    values.dedup();
    values
}

#[inline]
fn with_ranks(effect: Effect, values: &[State]) -> Effect {
    match effect {
        Effect::Read(value) => Effect::Read(rank(value, values)),
        Effect::Write(value) => Effect::Write(rank(value, values)),
        Effect::Cas(expected, new) => Effect::Cas(rank(expected, values), rank(new, values)),
    }
}

/// The index of a value among the sorted values.
#[inline]
fn rank(value: State, values: &[State]) -> State {
    values.partition_point(|&other| other < value) as State
}

/// The operations on one register, with values numbered from 0 without gaps.
struct Register {
    /// Sorted by invocation.
    pending: Vec<Pending>,
    /// The indices of the operations that must take effect, sorted by completion.
    by_closing: Vec<u32>,
    initial_states: Vec<State>,
    /// The earliest completion by which some set was entered too often.
    impossible_by: Option<EventPosition>,
}

impl Register {
    fn new(pending: Vec<Pending>, initial_states: Vec<State>) -> Register {
        let mut by_closing: Vec<u32> = (0..pending.len() as u32).filter(|&at| pending[at as usize].must).collect();
        by_closing.sort_unstable_by_key(|&at| pending[at as usize].closed);
        Register { pending, by_closing, initial_states, impossible_by: None }
    }

    /// Applies [`Register::check_entries`] to as many sets of values as it can by reading `work` operations. The
    /// register has `values` different values.
    fn check_sets(&mut self, values: usize, work: usize) {
        let work_per_set = self.pending.len();
        let can_try_all_sets = values <= FEW_VALUES && (work_per_set << values) <= work;

        if can_try_all_sets {
            // Bit `v` of `set` says whether the value `v` is in the set.
            for set in 1..(1u32 << values) {
                self.check_entries(|value| (set >> value) & 1 == 1);
            }
        } else {
            // Each value costs two sets: the value alone, and all other values.
            let affordable = work / work_per_set / 2;
            for single in 0..values.min(affordable) as State {
                self.check_entries(|value| value == single);
                self.check_entries(|value| value != single);
            }
        }
    }

    /// Checks that there are enough operations for the register's *entries* into a set: the changes from a value
    /// outside of the set to one for which `is_in` holds. Each entry needs an operation of its own. If none is left,
    /// records the completion that proves the entry in `impossible_by`.
    fn check_entries(&mut self, is_in: impl Fn(State) -> bool + Copy) {
        let entering =
            self.pending.iter().filter(|operation| Relation::new(operation.effect, is_in) == Relation::Enters);
        let mut unassigned = EnteringOperations { coming: entering.peekable(), open: BinaryHeap::new() };

        let mut side = self.initial_side(is_in);
        // The completion of the operation that proved the last change of `side`.
        let mut changed_at = BEFORE_ALL_EVENTS;
        // The operations that have shown the register outside of the set since that change.
        let mut outside: Vec<Span> = Vec::new();

        for &at in &self.by_closing {
            let operation = &self.pending[at as usize];
            // Only the earliest proof is kept, and another set has already given one that is at least as early.
            if self.impossible_by.is_some_and(|known| operation.closed >= known) {
                return;
            }

            // An operation that overlaps the last change may have taken effect before it, so it proves nothing. One
            // that enters the set is left for `unassigned`.
            let span = Span::new(operation);
            let relation = Relation::new(operation.effect, is_in);
            if span.invoked <= changed_at || relation == Relation::Enters {
                continue;
            }

            // The register was outside of the set, and this operation needs a value inside.
            let proves_entry = side == Side::Outside && relation != Relation::Outside;
            if proves_entry {
                let earliest = earliest_entry(&outside, span);
                outside.clear();
                if !unassigned.assign(earliest, span.completed) {
                    self.impossible_by = Some(operation.closed);
                    return;
                }
            }

            let side_after = if relation == Relation::Inside { Side::Inside } else { Side::Outside };
            if side_after == Side::Outside {
                outside.push(span);
            }
            // An operation that leaves the set is a change even if the register was last seen outside.
            let has_changed_side = side_after != side || relation == Relation::Leaves;
            if has_changed_side {
                side = side_after;
                changed_at = span.completed;
            }
        }
    }

    /// The side of a set on which the register starts.
    #[inline]
    fn initial_side(&self, is_in: impl Fn(State) -> bool) -> Side {
        let starts_inside = is_in(self.initial_states[0]);
        if self.initial_states.iter().any(|&state| is_in(state) != starts_inside) {
            return Side::Unknown;
        }
        if starts_inside { Side::Inside } else { Side::Outside }
    }
}

/// The earliest time at which the register can have entered the set, given that the operation `inside` saw it there.
/// The entry follows every operation in `outside` that completed before `inside` was invoked, and so their invocations.
#[inline]
fn earliest_entry(outside: &[Span], inside: Span) -> Time {
    let earlier = outside.iter().filter(|span| span.completed < inside.invoked);
    earlier.map(|span| span.invoked).max().unwrap_or(BEFORE_ALL_EVENTS)
}

/// Whether the register's value is in a set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Inside,
    Outside,
    /// The initial states lie on both sides.
    Unknown,
}

/// What an operation says about the register's value and a set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    /// The operation can take the value into the set.
    Enters,
    /// The value is in the set before and after the operation.
    Inside,
    /// The value is in the set before the operation, and outside of it afterwards.
    Leaves,
    /// The value is outside of the set after the operation, and is not known to be in it before.
    Outside,
}

impl Relation {
    #[inline]
    fn new(effect: Effect, is_in: impl Fn(State) -> bool) -> Relation {
        match effect {
            Effect::Read(value) if is_in(value) => Relation::Inside,
            Effect::Cas(expected, new) if is_in(expected) => {
                if is_in(new) {
                    Relation::Inside
                } else {
                    Relation::Leaves
                }
            }
            Effect::Write(new) | Effect::Cas(_, new) if is_in(new) => Relation::Enters,
            Effect::Read(_) | Effect::Write(_) | Effect::Cas(..) => Relation::Outside,
        }
    }
}

/// The position of an event plus one, which leaves room for [`BEFORE_ALL_EVENTS`].
type Time = u64;

const BEFORE_ALL_EVENTS: Time = 0;

/// The time in which an operation is open.
#[derive(Clone, Copy)]
struct Span {
    invoked: Time,
    completed: Time,
}

impl Span {
    #[inline]
    fn new(operation: &Pending) -> Span {
        Span { invoked: Time::from(operation.invoked) + 1, completed: Time::from(operation.closed) + 1 }
    }
}

/// The operations that can take the register into a set, and are not yet assigned to an entry.
struct EnteringOperations<I: Iterator> {
    /// Those that no entry has considered yet, sorted by invocation.
    coming: Peekable<I>,
    /// The completions of the others, the earliest on top.
    open: BinaryHeap<Reverse<Time>>,
}

impl<'a, I: Iterator<Item = &'a Pending>> EnteringOperations<I> {
    /// Uses up an operation for an entry between `earliest` and `latest`. Returns false if none was open in that time.
    #[inline]
    fn assign(&mut self, earliest: Time, latest: Time) -> bool {
        while let Some(operation) = self.coming.next_if(|operation| Span::new(operation).invoked < latest) {
            self.open.push(Reverse(Span::new(operation).completed));
        }

        // The operation that closes first is the least useful for later entries. Those that closed too early for this
        // entry are dropped.
        while let Some(Reverse(completed)) = self.open.pop() {
            if completed >= earliest {
                return true;
            }
        }
        false
    }
}
