//! Decides whether the calls of one object have a legal order, by a depth-first search. **Start at
//! [`Search::search_from`]**, the main loop.
//!
//! The loop is that of Wing & Gong (1993): let an operation take effect, continue from there, and backtrack if nothing
//! is legal. Lowe (2017) added two ideas: linearize just in time, and never visit a configuration twice.
//!
//! | step of the loop | file |
//! | --- | --- |
//! | 1. pass the events that need no decision | `search/walk.rs` |
//! | 2. skip a configuration that was visited before | `visited.rs` |
//! | 3. list the operations that may take effect next | `search/branching.rs` |
//! | 4. take the best choice that is left, here or at an earlier completion | this file |
//!
//! # Just in time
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
//! # Pruning
//!
//! These rules prune the tree without losing an order. Comments in the code cite them by name.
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
//! A long search also counts whether enough writes exist for any order, and later, at some configurations, for an order
//! that continues from there (`search/counting.rs`, `entries.rs`).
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
mod configuration;
mod counting;
mod spending;
mod walk;

use crate::history::EventPosition;
use crate::verdict::Budget;

use super::automaton::{Automaton, Call, Effect, State};
use super::slots::Slots;
use super::timeline::{Cursor, Member, Timeline};
use super::visited::Visited;
pub(super) use configuration::Configuration;
use counting::CountSchedule;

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
    let timeline = Timeline::new(calls, from, automaton);

    // A set of open calls has one bit for each slot. The narrowest type that fits is the fastest.
    match timeline.slots {
        0..=64 => Search::<u64, A>::new(&timeline, from, automaton, budget).run(),
        65..=256 => Search::<[u64; 4], A>::new(&timeline, from, automaton, budget).run(),
        _ => Search::<Box<[u64]>, A>::new(&timeline, from, automaton, budget).run(),
    }
}

struct Search<'a, S, A: ?Sized> {
    timeline: &'a Timeline,
    initial_states: &'a [State],
    automaton: &'a mut A,
    budget: &'a Budget,

    /// The event of the current configuration, and the calls that are open there.
    cursor: Cursor<'a, S>,
    visited: Visited<S>,
    /// The path from the root of the search tree to the current configuration.
    frames: Vec<Frame<S>>,
    /// The untried choices of all frames. Those of the last frame are on top, the most promising one last.
    choices: Vec<Choice>,

    /// The latest completion that the search has reached.
    deepest: EventPosition,
    /// The latest completion for whose sake a choice or a configuration was pruned. The search may never reach this
    /// completion, but a proof that no order exists must include it.
    blamed: EventPosition,
    counts: CountSchedule,

    /// The number of the current branching. The two tables below store this number in their entries. Entries with an
    /// older number are void, so the tables are never cleared.
    branching: u32,
    /// For each lane of equal operations: the number of a branching, and the open call that must come first in it.
    first_of_lane: Vec<(u32, u32)>,
    /// For each state: the number of the last branching in which an operation needed the state.
    needed_in: Vec<u32>,
    /// A reused buffer for the choices after which the closing call is legal. It is empty between branchings.
    enablers: Vec<Choice>,
}

/// A configuration at which the search has branched, because an operation closes.
struct Frame<S> {
    /// The index of the completion among the events.
    event: u32,
    configuration: Configuration<S>,
    /// The start of the frame's choices in the stack of choices.
    first_choice: usize,
    /// The `member` of the choice that was taken last.
    chosen: u32,
}

/// A call that takes effect, and the state after it.
#[derive(Clone, Copy)]
struct Choice {
    /// The index of the call, or [`EXPIRES`].
    member: u32,
    next: State,
}

/// The choice by which the closing operation expires without effect.
const EXPIRES: u32 = u32::MAX;

impl<'a, S: Slots, A: Automaton + ?Sized> Search<'a, S, A> {
    /// The main loop: searches for an order that begins in this state. Returns `None` if there is none.
    fn search_from(&mut self, state: State) -> Option<Found> {
        self.cursor.back_to(0);
        let mut current = Configuration::initial(state, self.timeline.slots);

        loop {
            // 1. Decide nothing until a call closes that has not taken effect. If none does, the order is complete.
            self.walk(&mut current);
            let Some(completion) = self.timeline.events.get(self.cursor.event) else {
                return Some(Found::Order);
            };
            self.deepest = self.deepest.max(completion.position);

            // 2. Many orders lead to the same configuration. Only the first visit explores what follows it.
            let is_new = self.visited.insert(&current, &self.cursor);
            if is_new {
                if let Some(found) = self.reason_to_stop() {
                    return Some(found);
                }

                // 3. List the choices: the closing call takes effect, another open call does so first, or the closing
                // call expires.
                if !self.is_ruled_out_by_counting(&current) {
                    self.branch(current);
                }
            }

            // 4. Take the most promising choice. If this configuration has none, backtrack to the last one that has.
            let choice = self.next_choice()?;
            current = self.backtrack_for(choice);
            if choice.member == EXPIRES {
                self.expire_closing_call(&mut current);
            } else {
                self.linearize(choice, &mut current);
            }
        }
    }

    /// Returns the result if the search ends early: its budget has run out, or counting proves that no order exists.
    #[inline]
    fn reason_to_stop(&self) -> Option<Found> {
        if let Some(spent) = self.spent() {
            return Some(Found::GaveUp { deepest: self.deepest, spent });
        }

        // Once in a long search, check whether the history has enough writes for any order at all.
        if self.visited.len() == self.counts.whole_history_at
            && let Some(deepest) = self.count_whole_history()
        {
            return Some(Found::NoOrder { deepest });
        }
        None
    }

    /// Drops the frames whose choices have all been tried, and takes the best choice of the last frame that remains.
    fn next_choice(&mut self) -> Option<Choice> {
        while let Some(frame) = self.frames.last() {
            if self.choices.len() > frame.first_choice {
                return self.choices.pop();
            }
            self.frames.pop();
        }
        None
    }

    /// Records a choice in the last frame, moves the cursor back to that frame, and returns the frame's configuration.
    #[inline]
    fn backtrack_for(&mut self, choice: Choice) -> Configuration<S> {
        let frame = self.frames.last_mut().expect("a choice has its frame");
        frame.chosen = choice.member;
        self.cursor.back_to(frame.event as usize);
        frame.configuration.clone()
    }

    /// Lets the call that closes at the cursor end without effect, and moves past its completion. Its slot is cleared
    /// for the next call that uses it.
    #[inline]
    fn expire_closing_call(&mut self, current: &mut Configuration<S>) {
        let completion = self.timeline.events[self.cursor.event];
        current.absorbed.remove(self.member(completion.member).slot);
        self.cursor.forward();
    }

    /// Lets the chosen call take effect in `current`, and with it every open read or other observer that becomes legal.
    #[inline]
    fn linearize(&mut self, choice: Choice, current: &mut Configuration<S>) {
        let member = self.member(choice.member);
        let changes_state = choice.next != current.state;
        current.state = choice.next;
        current.taken.insert(member.slot);

        // Absorbed writes: every open write could be placed just before this call, where nothing observes it. So none
        // of them needs to take effect any more.
        if member.overwrites() {
            current.absorbed.insert_all(&self.cursor.writes);
        }

        if self.automaton.prefers_batches() {
            self.prepare_walk(current);
        }

        // Observers first: only a new state can make more of them legal.
        if changes_state {
            self.take_legal_observers(current);
        }
    }

    /// The call with this index.
    #[inline]
    fn member(&self, index: u32) -> &'a Member {
        &self.timeline.members[index as usize]
    }

    /// The open call in this slot.
    #[inline]
    fn open_member(&self, slot: u32) -> &'a Member {
        let (_, member) = self.cursor.member(slot);
        member
    }
}

// Before and after the main loop.
impl<'a, S: Slots, A: Automaton + ?Sized> Search<'a, S, A> {
    fn new(timeline: &'a Timeline, initial_states: &'a [State], automaton: &'a mut A, budget: &'a Budget) -> Self {
        Search {
            timeline,
            initial_states,
            automaton,
            budget,
            cursor: Cursor::new(timeline),
            visited: Visited::default(),
            frames: Vec::new(),
            choices: Vec::new(),
            deepest: 0,
            blamed: 0,
            counts: CountSchedule::new(timeline.events.len()),
            branching: 0,
            first_of_lane: vec![(0, 0); timeline.classes * branching::LANES_PER_CLASS],
            needed_in: Vec::new(),
            enablers: Vec::new(),
        }
    }

    /// Searches from each initial state in turn. The searches share the visited configurations.
    fn run(mut self) -> Searched {
        for &state in self.initial_states {
            if let Some(found) = self.search_from(state) {
                return self.finish(found);
            }
        }

        // The proof must also cover the later completions that justified a pruning.
        let deepest = self.deepest.max(self.blamed);
        self.finish(Found::NoOrder { deepest })
    }

    /// Adds the decisions on the current path to the result.
    fn finish(&self, found: Found) -> Searched {
        let mut decided = Vec::new();
        let mut instants = Vec::new();
        for frame in &self.frames {
            if frame.chosen != EXPIRES {
                decided.push(frame.chosen);
                instants.push(self.timeline.events[frame.event as usize].position);
            }
        }

        Searched { found, visited: self.visited.len() as u64, decided, instants }
    }
}

/// The value that a register must hold for this call to be legal, if there is one.
#[inline]
fn value_needed_by(member: &Member) -> Option<State> {
    member.effect.and_then(Effect::needs)
}

#[cfg(test)]
mod tests {
    use super::super::definition::{Shape, generate, history, is_linearizable};
    use crate::{Budget, ModelName, linearizability};

    #[test]
    fn counting_at_every_configuration_agrees_with_the_definition() {
        let histories = crate::effort::histories(20_000);
        for unknown in [0, 2, 6] {
            let shape = Shape { unknown, operations: 10, processes: 4, ..Shape::new(ModelName::CasRegister) };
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
