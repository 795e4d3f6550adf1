//! Announces the steps that the search will need, for an automaton that answers many of them faster than each alone.

use super::super::automaton::{Automaton, Class, State};
use super::super::slots::Slots;
use super::Search;
use super::branching::AHEAD;

impl<S: Slots, A: Automaton + ?Sized> Search<'_, S, A> {
    /// Announces the steps of the operations that are open, or open before the state must change again.
    pub(super) fn prepare_walk(&mut self, taken: &S, state: State) {
        let mut steps = self.open_steps(taken, state);
        for event in self.timeline.events[self.cursor.event..].iter().take(AHEAD) {
            let member = &self.timeline.members[event.member as usize];
            let has_taken_effect = self.cursor.member(member.slot).0 == event.member && taken.has(member.slot);
            if event.opens {
                steps.push((state, member.class));
            } else if !member.observes && !has_taken_effect {
                break;
            }
        }
        self.automaton.prepare(&steps);
    }

    /// Announces the steps of the open operations. If the closing one is not legal yet and several others are, also
    /// announces it after each of those, and returns true.
    pub(super) fn prepare_branch(&mut self, taken: &S, state: State, closing: u32) -> bool {
        self.automaton.prepare(&self.open_steps(taken, state));

        let class = self.timeline.members[closing as usize].class;
        if self.automaton.step(state, class).is_some() {
            return false;
        }

        let others =
            self.cursor.movers.without(taken).map(|slot| self.cursor.member(slot)).filter(|(at, _)| *at != closing);
        let steps: Vec<_> =
            others.filter_map(|(_, other)| Some((self.automaton.step(state, other.class)?, class))).collect();
        if steps.len() < 2 {
            return false;
        }

        self.automaton.prepare(&steps);
        true
    }

    fn open_steps(&self, taken: &S, state: State) -> Vec<(State, Class)> {
        let open = self.cursor.observers.without(taken).chain(self.cursor.movers.without(taken));
        open.map(|slot| (state, self.cursor.member(slot).1.class)).collect()
    }
}
