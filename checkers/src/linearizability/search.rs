//! Just-in-time linearization, depth first: decides whether the calls of one object have a legal order.
//!
//! The search walks the events in order. An invoked operation is *open*. Nothing is decided until an operation closes
//! that has not taken effect yet: it must take effect now, possibly after other open operations. An optional operation
//! may also expire without effect.
//!
//! ```text
//!   events    [w1   [r→2   [w2    w2]        r→2]       w1]
//!   effect                                    ▲ w2, r→2   ▲ nothing: w1 counts as written just before w2
//! ```
//!
//! A configuration consists of an event, the open operations that have taken effect, those that need not any more, and
//! the state: a few machine words. Each is visited once, and none after one that was at least as *free* (`visited.rs`).
//!
//! These rules prune the tree without losing an order:
//! * **Observers first.** An operation that only observes takes effect as soon as it is legal. If an order places it
//!   later, it can be moved forward to this point, because it changes nothing.
//! * **Absorbed writes.** When a write takes effect, every other open write could be placed just before it, where no
//!   operation observes it. These writes are *absorbed*: they may still take effect until they close, but need not.
//! * **No idle writes.** A write takes effect only when it must, or when an open operation needs its value. If an order
//!   places it earlier, no operation observes its value in the meantime, so it can be moved back until one does, until
//!   it closes or until it is absorbed. If the register already holds its value, it takes effect only if it absorbs a
//!   write, possibly itself.
//! * **Equal operations by deadline.** Of open operations of the same class, the one that closes first goes first. If
//!   an order uses another one, the two can be exchanged, because the other is still open at the later place. (If only
//!   the first to close was absorbed, and so has no later place, the exchange absorbs the other.)
//! * **Values that cannot come back.** A value is not overwritten while an operation that must observe it is still to
//!   be invoked and nothing can write it again: its only source has taken effect, because the register holds the value,
//!   or all its writers have closed.
//!
//! After [`COUNTED`] configurations, the search counts whether any order can exist, and later, at some configurations,
//! whether one can continue from there (`entries.rs`).
//!
//! In strings that grow, a put overwrites the string and absorbs open operations as a write does. All states that are a
//! prefix of no string that a get returned are merged into one, *unseen*:
//! * **Nothing unseen in advance.** An operation that leads to the unseen state takes effect only when it must, and not
//!   if it is absorbed. If an order places it earlier, or needlessly, no get observes anything until the next put. So
//!   the operation can be moved back until it closes, or to just before that put, and the state without it allows
//!   everything that the unseen state allows.
//! * **No way back.** A string is not changed to one that cannot grow to the result of a pending get, if no put is left
//!   that could come before that get.
//!
//! Of other objects, only the transitions are known: for these, the rules about observers and about equal operations
//! apply, and one more:
//! * **No idle unknowns.** An operation of unknown outcome is not directly followed by one that leads to the same state
//!   without it. Such an order stays legal if the first one never takes effect.

mod batches;
mod branching;
mod counting;

use std::time::Instant;

use crate::history::EventPosition;
use crate::verdict::Budget;

use super::automaton::{Automaton, Call, Effect, State};
use super::slots::Slots;
use super::timeline::{Cursor, Member, Timeline};
use super::visited::Visited;
use counting::COUNTED;

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// A legal order exists.
    Order,
    /// No legal order exists, not even for the events up to and including this completion.
    NoOrder { deepest: EventPosition },
    /// The budget ran out. The events before `deepest` have a legal order.
    GaveUp { deepest: EventPosition, spent: Spent },
}

/// The part of the budget that ran out, and its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spent {
    Configurations(u64),
    Bytes(u64),
    Time,
}

pub(super) struct Searched {
    pub found: Found,
    /// Number of visited configurations.
    pub visited: u64,
    /// If an order was found: the positions of the calls that took effect by a decision, in order. Observers that took
    /// effect because they were legal are missing.
    pub decided: Vec<u32>,
    /// For each of those, the completion just before which it took effect.
    pub instants: Vec<EventPosition>,
}

/// Looks for a legal order of the calls of one object, which are sorted by invocation, from any of the states `from`.
pub(super) fn search<A: Automaton + ?Sized>(
    calls: &[Call],
    from: &[State],
    automaton: &mut A,
    budget: &Budget,
) -> Searched {
    let timeline = Timeline::of(calls, from, automaton);
    match timeline.slots {
        0..=64 => Search::<u64, A>::new(&timeline, automaton, budget).run(from),
        65..=256 => Search::<[u64; 4], A>::new(&timeline, automaton, budget).run(from),
        _ => Search::<Box<[u64]>, A>::new(&timeline, automaton, budget).run(from),
    }
}

/// A configuration at which an operation closes. Its remaining choices are on the stack of choices.
struct Frame<S> {
    event: u32,
    taken: S,
    absorbed: S,
    state: State,
    /// Start of its choices in the stack of choices.
    choices: usize,
    /// The choice that was taken last.
    chosen: u32,
}

/// A call that takes effect, and the state after it.
#[derive(Clone, Copy)]
struct Choice {
    member: u32,
    next: State,
}

/// The choice by which the closing operation expires without effect.
const EXPIRES: u32 = u32::MAX;

struct Search<'a, S, A: ?Sized> {
    timeline: &'a Timeline,
    automaton: &'a mut A,
    budget: &'a Budget,
    cursor: Cursor<'a, S>,
    visited: Visited<S>,
    frames: Vec<Frame<S>>,
    /// The choices of all frames. Those of the last frame are on top, the most promising one last.
    choices: Vec<Choice>,
    enablers: Vec<Choice>,
    /// The last completion that prevented a value from being overwritten, or a string from being changed.
    blamed: EventPosition,
    /// For each lane of equal operations: the number of the branching, and the open call that must come first.
    first_of_lane: Vec<(u32, u32)>,
    /// For each state: the number of the last branching in which an operation needed it.
    wanted: Vec<u32>,
    branching: u32,
    /// Number of configurations at which counting starts. Most searches that succeed have ended by then.
    counts_from: usize,
    /// Number of configurations at which the next count is due, and the length of the last pause.
    counts_next: usize,
    count_pause: usize,
}

impl<'a, S: Slots, A: Automaton + ?Sized> Search<'a, S, A> {
    fn new(timeline: &'a Timeline, automaton: &'a mut A, budget: &'a Budget) -> Self {
        let counts_from = if cfg!(test) { COUNTED } else { timeline.events.len().max(COUNTED) };
        Search {
            timeline,
            automaton,
            budget,
            cursor: Cursor::new(timeline),
            visited: Visited::default(),
            frames: Vec::new(),
            choices: Vec::new(),
            enablers: Vec::new(),
            blamed: 0,
            first_of_lane: vec![(0, 0); timeline.classes * 2],
            wanted: Vec::new(),
            branching: 0,
            counts_from,
            counts_next: counts_from + 1,
            count_pause: 0,
        }
    }

    fn run(mut self, from: &[State]) -> Searched {
        let mut deepest = 0;
        let mut found = None;
        for &state in from {
            self.cursor.back_to(0);
            found = self.descend(state, &mut deepest, from);
            if found.is_some() {
                break;
            }
        }
        let decisions = self.frames.iter().filter(|frame| frame.chosen != EXPIRES);
        Searched {
            found: found.unwrap_or(Found::NoOrder { deepest: deepest.max(self.blamed) }),
            visited: self.visited.len() as u64,
            decided: decisions.clone().map(|frame| frame.chosen).collect(),
            instants: decisions.map(|frame| self.timeline.events[frame.event as usize].position).collect(),
        }
    }

    /// Searches from one state. Returns `None` if no order begins there.
    fn descend(&mut self, mut state: State, deepest: &mut EventPosition, from: &[State]) -> Option<Found> {
        let mut taken = S::empty(self.timeline.slots);
        let mut absorbed = S::empty(self.timeline.slots);
        loop {
            self.walk(&mut taken, &mut absorbed, state);
            let Some(&event) = self.timeline.events.get(self.cursor.event) else {
                return Some(Found::Order);
            };
            *deepest = event.position.max(*deepest);
            let here = self.cursor.event as u32;
            if self.visited.insert(here, state, &taken, &absorbed, &self.cursor) {
                if let Some(spent) = self.spent() {
                    return Some(Found::GaveUp { deepest: *deepest, spent });
                }
                if self.visited.len() == self.counts_from
                    && let Some(deepest) = self.ruled_out_by_counting(from)
                {
                    return Some(Found::NoOrder { deepest });
                }
                if !self.is_ruled_out_by_counting(&taken, &absorbed, state) {
                    self.branch(taken, absorbed, state);
                }
            }
            let choice = self.next_choice()?;
            let frame = self.frames.last_mut().expect("a choice has its frame");
            frame.chosen = choice.member;
            (taken, absorbed) = (frame.taken.clone(), frame.absorbed.clone());
            self.cursor.back_to(frame.event as usize);
            let changed = choice.next != frame.state;
            state = choice.next;
            if choice.member == EXPIRES {
                let slot = self.timeline.members[self.timeline.events[self.cursor.event].member as usize].slot;
                absorbed.remove(slot);
                self.cursor.forward();
                continue;
            }
            let member = &self.timeline.members[choice.member as usize];
            taken.insert(member.slot);
            if member.overwrites() {
                absorbed.insert_all(&self.cursor.writes);
            }
            if self.automaton.prefers_batches() {
                self.prepare_walk(&taken, state);
            }
            if changed {
                self.observe(&mut taken, state);
            }
        }
    }

    /// Takes the best remaining choice of the latest frame that has one, and drops the frames above it.
    fn next_choice(&mut self) -> Option<Choice> {
        while self.frames.last().is_some_and(|frame| self.choices.len() == frame.choices) {
            self.frames.pop();
        }
        if self.frames.is_empty() { None } else { self.choices.pop() }
    }

    /// Returns the part of the budget that has run out. Reads the clock only at every 16th configuration.
    fn spent(&self) -> Option<Spent> {
        let visited = self.visited.len() as u64;
        if visited > self.budget.configurations {
            return Some(Spent::Configurations(self.budget.configurations));
        }
        if let Some(limit) = self.budget.bytes.filter(|limit| self.bytes() > *limit) {
            return Some(Spent::Bytes(limit));
        }
        let is_late = || self.budget.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        (visited.is_multiple_of(16) && is_late()).then_some(Spent::Time)
    }

    /// Memory in use.
    fn bytes(&self) -> u64 {
        // Each configuration and frame has two sets, which are on the heap if they are wide.
        let outside =
            if size_of::<S>() == size_of::<Box<[u64]>>() { size_of_val(self.cursor.movers.words()) * 2 } else { 0 };
        let visited = self.visited.bytes(outside);
        let frames = self.frames.capacity() * size_of::<Frame<S>>() + self.frames.len() * outside;
        let choices = self.choices.capacity() * size_of::<Choice>();
        (visited + frames + choices) as u64 + self.timeline.bytes() + self.automaton.bytes()
    }

    /// Moves on until an operation closes that requires a decision, or to the end.
    fn walk(&mut self, taken: &mut S, absorbed: &mut S, state: State) {
        while let Some(&event) = self.timeline.events.get(self.cursor.event) {
            let member = &self.timeline.members[event.member as usize];
            if event.opens {
                if member.observes && self.automaton.step(state, member.class).is_some() {
                    taken.insert(member.slot);
                }
                if member.is_write() && !member.must {
                    absorbed.insert(member.slot);
                }
            } else if taken.has(member.slot) {
                taken.remove(member.slot);
                absorbed.remove(member.slot);
            } else if self.expires_unobserved(event.position, member, taken, absorbed, state) {
                absorbed.remove(member.slot);
            } else {
                return;
            }
            self.cursor.forward();
        }
    }

    /// True if the closing call need not take effect, and no other call could use it.
    fn expires_unobserved(&self, now: EventPosition, member: &Member, taken: &S, absorbed: &S, state: State) -> bool {
        match member.effect {
            _ if member.observes => !member.must,
            Some(Effect::Write(value)) if absorbed.has(member.slot) => {
                let need = |slot| self.cursor.member(slot).1.effect.and_then(Effect::needs);
                let mut needs =
                    self.cursor.observers.without(taken).chain(self.cursor.movers.without(taken)).filter_map(need);
                if value == state {
                    // It could still restore the value after another write, or absorb others.
                    needs.next().is_none() && self.cursor.writes.without(absorbed).all(|slot| taken.has(slot))
                } else {
                    !self.timeline.is_used_after(value, now) && !needs.any(|needed| needed == value)
                }
            }
            _ => false,
        }
    }

    /// Lets every open observer that is legal now take effect.
    fn observe(&mut self, taken: &mut S, state: State) {
        let mut legal = S::empty(self.timeline.slots);
        for slot in self.cursor.observers.without(taken) {
            if self.automaton.step(state, self.cursor.member(slot).1.class).is_some() {
                legal.insert(slot);
            }
        }
        taken.insert_all(&legal);
    }
}

#[cfg(test)]
mod tests {
    use super::super::definition::{Shape, generate, history, is_linearizable};
    use crate::{Budget, ModelName, linearizability};

    #[test]
    fn counting_at_every_configuration_agrees_with_the_definition() {
        let histories = crate::effort::histories(20_000);
        for unknown in [0, 2, 6] {
            let shape = Shape { unknown, operations: 10, processes: 4, ..Shape::of(ModelName::CasRegister) };
            let mut counts = [0; 2];
            for seed in 0..histories / 2 {
                let ops = generate(shape, seed);
                let history = history(shape.model, &ops, false);
                let verdict = linearizability::check(&history, shape.model, None, Budget::default()).expect("it fits");
                let is_legal = is_linearizable(shape.model, &ops);
                assert_eq!(
                    verdict.word(),
                    if is_legal { "valid" } else { "invalid" },
                    "seed {seed}: {verdict:?}\n{ops:#?}"
                );
                counts[usize::from(is_legal)] += 1;
            }
            assert!(counts.iter().all(|count| *count > histories / 40), "{counts:?}");
        }
    }
}
