//! Looks for an order in all partitions at once, and follows several orders in each. The search would wait for the model
//! at each step, and again after each wrong choice. Here, one question holds the next steps of all these orders.
//!
//! ```text
//!   question 1   question 2   question 3
//!       ""  ──┬──► "a" ───────► "ab"       a get has seen "ab"
//!             └──► "b" ───────► "ba"       that get is not legal here
//! ```
//!
//! An order that is found proves its partition legal. The others are left to the search, which finds many of its steps
//! known: those with a violation, with too many possible orders, or in which a call of unknown outcome took effect.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashSet;

use crate::history::{EventPosition, NEVER};
use crate::model::Answers;

use super::super::automaton::{Call, Class, State};

/// The number of orders of one partition in a question. With more, the steps cost more than the waits save.
const AT_ONCE: usize = 4;
/// The number of orders that a scout may try without progress, and the number that each placed call adds to it.
const MAX_CREDIT: usize = 2_048;
const CREDIT_PER_CALL: usize = 32;
/// An order can take a call only within this distance of the first that it lacks.
const WINDOW: usize = u64::BITS as usize;

/// For each list of answered calls: true if they have a legal order.
pub(super) fn have_orders(partitions: &[Vec<Call>], answers: &mut Answers) -> Vec<bool> {
    let mut have_orders = vec![false; partitions.len()];
    let mut scouts = Vec::from_iter(partitions.iter().map(|calls| Scout::new(calls)).enumerate());

    let mut steps = Vec::new();
    while !scouts.is_empty() && answers.may_ask() {
        steps.clear();
        scouts.iter_mut().for_each(|(_, scout)| scout.choose(answers, &mut steps));
        answers.prepare(&steps);

        scouts.retain_mut(|(partition, scout)| {
            have_orders[*partition] = scout.advance(answers);
            !have_orders[*partition] && scout.credit > 0 && !scout.queue.is_empty()
        });
    }
    have_orders
}

/// A best-first search in one partition.
struct Scout<'a> {
    calls: &'a [Call],
    queue: BinaryHeap<Ranked>,
    /// The orders whose steps are in the current question.
    chosen: Vec<Ranked>,
    seen: FxHashSet<Order>,
    longest: usize,
    credit: usize,
}

/// The best order is the longest one, and then the one that is closest to the order of the ends.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Ranked {
    length: usize,
    inversions: Reverse<usize>,
    order: Order,
}

impl Scout<'_> {
    fn new(calls: &[Call]) -> Scout<'_> {
        let queue = BinaryHeap::from([Ranked::default()]);
        Scout { calls, queue, chosen: Vec::new(), seen: FxHashSet::default(), longest: 0, credit: MAX_CREDIT }
    }

    /// Takes the best orders, and adds the steps that they need.
    fn choose(&mut self, answers: &Answers, steps: &mut Vec<(State, Class)>) {
        self.chosen.extend(std::iter::from_fn(|| self.queue.pop()).take(AT_ONCE));
        self.credit = self.credit.saturating_sub(self.chosen.len());
        self.chosen.iter().for_each(|chosen| chosen.order.announce(self.calls, answers, steps));
    }

    /// Extends each chosen order by one change of the state, in every legal way. Returns true if one is complete.
    fn advance(&mut self, answers: &mut Answers) -> bool {
        let calls = self.calls;
        while let Some(Ranked { mut order, inversions: Reverse(inversions), .. }) = self.chosen.pop() {
            // A call that leaves the state as it is rules out few orders, and a read none.
            while let Some(at) = order.candidates(calls).find(|at| order.is_unchanged_by(&calls[*at], answers)) {
                order = order.with(at, order.state);
            }
            if order.first == calls.len() {
                return true;
            }

            for at in order.candidates(calls) {
                let Some(state) = answers.step(order.state, calls[at].class) else { continue };
                let overtaken = order.candidates(calls).filter(|other| calls[*other].closed < calls[at].closed).count();
                self.enqueue(order.with(at, state), inversions + overtaken);
            }
        }
        false
    }

    fn enqueue(&mut self, order: Order, inversions: usize) {
        let length = order.first + order.taken.count_ones() as usize;
        self.credit = MAX_CREDIT.min(self.credit + CREDIT_PER_CALL * length.saturating_sub(self.longest));
        self.longest = self.longest.max(length);

        if self.seen.insert(order) {
            self.queue.push(Ranked { length, inversions: Reverse(inversions), order });
        }
    }
}

/// The calls that have taken effect, and the state after them.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Order {
    /// The position of the first call that it lacks.
    first: usize,
    /// One bit for each call from there on.
    taken: u64,
    state: State,
}

impl Order {
    /// The positions of the calls that it lacks, up to the first that is invoked after the end of a `barrier`.
    fn before(self, calls: &[Call], is_barrier: impl Fn(&Call) -> bool) -> impl Iterator<Item = usize> {
        let window = self.first..calls.len().min(self.first + WINDOW);
        let mut earliest_end: EventPosition = NEVER;

        window.filter(move |at| self.taken >> (at - self.first) & 1 == 0).take_while(move |at| {
            let call = &calls[*at];
            let is_open = call.invoked < earliest_end;
            if is_barrier(call) {
                earliest_end = earliest_end.min(call.closed);
            }
            is_open
        })
    }

    /// The calls that may come next.
    fn candidates(self, calls: &[Call]) -> impl Iterator<Item = usize> {
        self.before(calls, |_| true)
    }

    /// Adds the steps of all calls that may meet this state: it lasts until a call ends that may change it.
    fn announce(self, calls: &[Call], answers: &Answers, steps: &mut Vec<(State, Class)>) {
        let meeting = self.before(calls, |call| !answers.is_read_only(call.class));
        steps.extend(meeting.map(|at| (self.state, calls[at].class)));
    }

    fn is_unchanged_by(self, call: &Call, answers: &mut Answers) -> bool {
        answers.step(self.state, call.class) == Some(self.state)
    }

    fn with(self, at: usize, state: State) -> Order {
        let taken = self.taken | 1 << (at - self.first);
        let complete = taken.trailing_ones();
        Order { first: self.first + complete as usize, taken: taken.unbounded_shr(complete), state }
    }
}
