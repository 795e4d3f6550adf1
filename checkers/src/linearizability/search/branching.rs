//! The choices at a completion: which open operations may take effect before it, and in which order they are tried.

use super::super::automaton::{Automaton, Effect, Growth, State};
use super::super::slots::Slots;
use super::super::timeline::Member;
use super::{Choice, EXPIRES, Frame, Search};
use crate::history::{EventPosition, NEVER};

/// Number of events that are read ahead.
pub(super) const AHEAD: usize = 64;

impl<S: Slots, A: Automaton + ?Sized> Search<'_, S, A> {
    /// Pushes the calls that could take effect now, the most promising last.
    pub(super) fn branch(&mut self, taken: S, absorbed: S, state: State) {
        self.branching += 1;
        let event = self.timeline.events[self.cursor.event];
        let demanded = &self.timeline.members[event.member as usize];
        let choices = self.choices.len();
        let stays = self.timeline.must_stay(state, event.position);
        let mut blamed = self.blamed.max(stays.unwrap_or(0));

        let seeks_enablers = if self.automaton.prefers_batches() {
            self.prepare_branch(&taken, state, event.member)
        } else {
            !demanded.is_write()
        };

        self.note_wanted(&taken);
        self.note_first_of_lanes(&taken, &absorbed);
        let nothing_to_absorb = self.cursor.writes.without(&absorbed).all(|slot| taken.has(slot));
        let before_unknown = self.state_before_unknown(&taken);
        let mut enablers = std::mem::take(&mut self.enablers);
        for slot in self.cursor.movers.without(&taken) {
            let (at, member) = self.cursor.member(slot);
            if at == event.member || self.first_of_lane[lane(member, &absorbed)] != (self.branching, at) {
                continue;
            }
            if let Some(Effect::Write(value)) = member.effect
                && (!self.is_wanted(value) || (value == state && nothing_to_absorb))
            {
                continue;
            }
            let Some(next) = self.automaton.step(state, member.class) else { continue };
            if stays.is_some() && next != state || leads_to(self.automaton, before_unknown, member, next) {
                continue;
            }
            if member.growth.is_some() {
                let too_late = self.no_way_back(&taken, at, next);
                blamed = blamed.max(too_late.unwrap_or(0));
                if too_late.is_some() || self.automaton.is_unseen(next) {
                    continue;
                }
            }
            let choice = Choice { member: at, next };
            if seeks_enablers && self.automaton.step(next, demanded.class).is_some() {
                enablers.push(choice);
            } else {
                self.choices.push(choice);
            }
        }
        self.push_enablers(enablers);
        let next = self.automaton.step(state, demanded.class).filter(|&next| next == state || stays.is_none());
        let next = next.filter(|&next| !leads_to(self.automaton, before_unknown, demanded, next));
        let may_expire = !demanded.must || absorbed.has(demanded.slot);
        let next = next.filter(|&next| match demanded.growth {
            None => true,
            Some(_) if may_expire && self.automaton.is_unseen(next) => false,
            Some(_) => {
                let too_late = self.no_way_back(&taken, event.member, next);
                blamed = blamed.max(too_late.unwrap_or(0));
                too_late.is_none()
            }
        });
        self.blamed = blamed;
        let takes_effect = next.map(|next| Choice { member: event.member, next });
        let expires = may_expire.then_some(Choice { member: EXPIRES, next: state });
        self.push_closing(takes_effect, expires, &taken);
        self.frames.push(Frame { event: self.cursor.event as u32, taken, absorbed, state, choices, chosen: EXPIRES });
    }

    /// The state before the last choice, if that was an operation of unknown outcome which nothing has observed since.
    /// Registers and strings have stronger rules.
    fn state_before_unknown(&self, taken: &S) -> Option<State> {
        let frame = self.frames.last().filter(|frame| frame.event as usize == self.cursor.event)?;
        let last = self.timeline.members.get(frame.chosen as usize)?;
        if last.must || last.closed != NEVER || last.effect.is_some() || last.growth.is_some() {
            return None;
        }
        taken.without(&frame.taken).eq([last.slot]).then_some(frame.state)
    }

    /// Pushes the calls after which the closing one can take effect. Those that must take effect and close soonest come
    /// last, so that they are tried before those that later operations may still need.
    fn push_enablers(&mut self, mut enablers: Vec<Choice>) {
        enablers.sort_by_key(|choice| {
            let member = &self.timeline.members[choice.member as usize];
            (!member.must || member.is_write(), member.closed)
        });
        enablers.reverse();
        self.choices.append(&mut enablers);
        // The empty list keeps its memory for the next time.
        self.enablers = enablers;
    }

    /// Pushes the two choices for the closing call, the more promising one last.
    fn push_closing(&mut self, takes_effect: Option<Choice>, expires: Option<Choice>, taken: &S) {
        if takes_effect.is_some_and(|choice| self.is_next_need(taken, choice.next)) {
            self.choices.extend(expires.into_iter().chain(takes_effect));
        } else {
            self.choices.extend(takes_effect.into_iter().chain(expires));
        }
    }

    /// Records the values that open operations need before they can take effect.
    fn note_wanted(&mut self, taken: &S) {
        for slot in self.cursor.observers.without(taken).chain(self.cursor.movers.without(taken)) {
            let member = self.cursor.member(slot).1;
            if let Some(value) = member.effect.and_then(Effect::needs)
                && (member.must || !member.observes)
            {
                let value = value as usize;
                if self.wanted.len() <= value {
                    self.wanted.resize(value + 1, 0);
                }
                self.wanted[value] = self.branching;
            }
        }
    }

    fn is_wanted(&self, value: State) -> bool {
        self.wanted.get(value as usize) == Some(&self.branching)
    }

    /// Returns the completion of a get that could never be legal after the call `by` changes the string to `string`:
    /// appends cannot lead to its result, and no put is left that could come before it.
    fn no_way_back(&self, taken: &S, by: u32, string: State) -> Option<EventPosition> {
        let overwrites = |slot| {
            let (at, member) = self.cursor.member(slot);
            at != by && member.growth == Some(Growth::Overwrites)
        };
        if self.cursor.movers.without(taken).any(overwrites) {
            return None;
        }
        for event in self.timeline.events[self.cursor.event..].iter().take(AHEAD) {
            let member = &self.timeline.members[event.member as usize];
            if event.opens && member.growth == Some(Growth::Overwrites) {
                return None;
            }
            if event.opens || !member.observes || !member.must {
                continue;
            }
            let has_taken_effect = self.cursor.member(member.slot).0 == event.member && taken.has(member.slot);
            if !has_taken_effect && !self.automaton.may_grow_to(string, member.class) {
                return Some(event.position);
            }
        }
        None
    }

    /// Records which of several equal open operations goes first: the one that closes first, then the one that was
    /// invoked first.
    fn note_first_of_lanes(&mut self, taken: &S, absorbed: &S) {
        for slot in self.cursor.movers.without(taken) {
            let (at, member) = self.cursor.member(slot);
            let first = &mut self.first_of_lane[lane(member, absorbed)];
            let closed = |at: u32| (self.timeline.members[at as usize].closed, at);
            if first.0 != self.branching || closed(at) < closed(first.1) {
                *first = (self.branching, at);
            }
        }
    }

    /// True if `value` is the value that the next closing operation with an unmet need requires.
    fn is_next_need(&self, taken: &S, value: State) -> bool {
        let now = self.timeline.events[self.cursor.event].position;
        for event in self.timeline.events[self.cursor.event + 1..].iter().take(AHEAD).filter(|event| !event.opens) {
            let member = &self.timeline.members[event.member as usize];
            let Some(need) = member.effect.and_then(Effect::needs).filter(|_| member.must) else { continue };
            let is_open = self.cursor.member(member.slot).0 == event.member && event.position > now;
            if !(is_open && taken.has(member.slot)) {
                return need == value;
            }
        }
        false
    }
}

fn leads_to<A: Automaton + ?Sized>(automaton: &mut A, from: Option<State>, member: &Member, next: State) -> bool {
    from.is_some_and(|state| automaton.step(state, member.class) == Some(next))
}

/// Returns the lane of an operation. Equal operations share a lane, but those that may expire without effect have
/// separate ones. A change of a string may expire once it is absorbed.
fn lane<S: Slots>(member: &Member, absorbed: &S) -> usize {
    let is_absorbed = member.growth.is_some() && absorbed.has(member.slot);
    let may_expire = (!member.must && member.closed != NEVER) || is_absorbed;
    member.class as usize * 2 + usize::from(may_expire)
}
