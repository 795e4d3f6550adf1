//! The events of one object and the calls that are open at each. It is the same for all orders that the search tries,
//! so it is computed once.

use crate::history::{EventPosition, NEVER};

use super::automaton::{Automaton, Call, Class, Effect, Growth, State};
use super::slots::Slots;

/// A call and its slot.
pub(super) struct Member {
    pub class: Class,
    pub slot: u32,
    pub closed: EventPosition,
    pub must: bool,
    /// True if the call never changes a state.
    pub observes: bool,
    pub effect: Option<Effect>,
    pub growth: Option<Growth>,
}

impl Member {
    /// True if the call is legal in every state, and the state after it does not depend on the state before it.
    pub(crate) fn is_write(&self) -> bool {
        matches!(self.effect, Some(Effect::Write(_)))
    }

    /// True if no later operation can observe the state before this call.
    pub(crate) fn overwrites(&self) -> bool {
        self.is_write() || self.growth == Some(Growth::Overwrites)
    }

    /// True if the call can be linearized just before an overwriting operation, where nothing observes it. Optional
    /// calls that change a string are excluded: they need not take effect at all.
    fn is_absorbable(&self) -> bool {
        self.is_write() || (self.growth.is_some() && self.must)
    }
}

/// A call opens or closes.
#[derive(Clone, Copy)]
pub(super) struct TimelineEvent {
    pub position: EventPosition,
    pub member: u32,
    pub opens: bool,
}

/// The operations that need a value of a register, and those that can write it.
#[derive(Clone, Copy, Default)]
struct Demand {
    /// Invocation and completion of the last operation that must observe the value.
    needed: EventPosition,
    needed_by: EventPosition,
    /// Invocation of the last operation that could observe the value.
    used: EventPosition,
    /// Number of operations that could write the value. The initial value counts as one.
    writers: u32,
    /// Completion of the last writer.
    written: EventPosition,
}

pub(super) struct Timeline {
    pub events: Vec<TimelineEvent>,
    pub members: Vec<Member>,
    /// The largest number of calls that are open at once.
    pub slots: usize,
    /// Number of classes.
    pub classes: usize,
    /// For registers: by value.
    demand: Vec<Demand>,
}

impl Timeline {
    /// Builds the timeline of `calls` for a search from any of the states `from`.
    pub(crate) fn new<A: Automaton + ?Sized>(calls: &[Call], from: &[State], automaton: &A) -> Timeline {
        assert!(calls.is_sorted_by_key(|call| call.invoked), "the calls are sorted by invocation");

        let mut closings: Vec<(EventPosition, u32)> = calls
            .iter()
            .enumerate()
            .filter(|(_, call)| call.closed != NEVER)
            .map(|(at, call)| (call.closed, at as u32))
            .collect();
        closings.sort();

        let mut timeline = Timeline {
            events: Vec::with_capacity(calls.len() + closings.len()),
            members: Vec::with_capacity(calls.len()),
            slots: 0,
            classes: calls.iter().map(|call| call.class as usize + 1).max().unwrap_or(0),
            demand: Vec::new(),
        };
        for &state in from {
            timeline.demand_of(state).writers += 1;
        }

        // Openings and closings are merged by position. A call takes the slot of one that has closed, if there is any.
        let mut closings = closings.into_iter().peekable();
        let mut free_slots: Vec<u32> = Vec::new();
        for (at, call) in calls.iter().enumerate() {
            while let Some((position, member)) = closings.next_if(|&(position, _)| position < call.invoked) {
                free_slots.push(timeline.members[member as usize].slot);
                timeline.events.push(TimelineEvent { position, member, opens: false });
            }

            let slot = free_slots.pop().unwrap_or_else(|| {
                timeline.slots += 1;
                timeline.slots as u32 - 1
            });
            let effect = automaton.effect(call.class);
            timeline.add_demand(call, effect);
            timeline.members.push(Member {
                class: call.class,
                slot,
                closed: call.closed,
                must: call.must,
                observes: automaton.observes(call.class),
                effect,
                growth: automaton.growth(call.class),
            });
            timeline.events.push(TimelineEvent { position: call.invoked, member: at as u32, opens: true });
        }

        let closing = |(position, member)| TimelineEvent { position, member, opens: false };
        timeline.events.extend(closings.map(closing));
        timeline
    }

    fn demand_of(&mut self, value: State) -> &mut Demand {
        let at = value as usize;
        if at >= self.demand.len() {
            self.demand.resize(at + 1, Demand::default());
        }
        &mut self.demand[at]
    }

    fn add_demand(&mut self, call: &Call, effect: Option<Effect>) {
        if let Some(value) = effect.and_then(Effect::needs) {
            let demand = self.demand_of(value);
            demand.used = call.invoked;
            if call.must {
                (demand.needed, demand.needed_by) = (demand.needed, demand.needed_by).max((call.invoked, call.closed));
            }
        }
        if let Some(value) = effect.and_then(Effect::writes) {
            let demand = self.demand_of(value);
            demand.writers += 1;
            demand.written = demand.written.max(call.closed);
        }
    }

    /// If no legal order overwrites this value now, returns the completion of the operation that still needs it.
    pub(crate) fn must_stay(&self, value: State, now: EventPosition) -> Option<EventPosition> {
        let demand = self.demand.get(value as usize)?;
        (demand.needed > now && (demand.writers <= 1 || demand.written < now)).then_some(demand.needed_by)
    }

    /// True if an operation that is invoked after `now` could observe this value.
    pub(crate) fn is_used_after(&self, value: State, now: EventPosition) -> bool {
        self.demand.get(value as usize).is_some_and(|demand| demand.used > now)
    }

    /// Memory in use.
    pub(crate) fn bytes(&self) -> u64 {
        let events = self.events.capacity() * size_of::<TimelineEvent>();
        let members = self.members.capacity() * size_of::<Member>();
        (events + members + self.demand.capacity() * size_of::<Demand>()) as u64
    }
}

/// A position among the events that can move in both directions, with the calls that are open there.
pub(super) struct Cursor<'t, S> {
    timeline: &'t Timeline,
    /// Index of the next event.
    pub event: usize,
    /// Open calls that only observe.
    pub observers: S,
    /// Open calls that may change the state.
    pub movers: S,
    /// Those of `movers` that another write can absorb: writes, and changes of a string.
    pub writes: S,
    /// Those of `movers` that must take effect and cannot be absorbed.
    pub bound: S,
    member_at: Vec<u32>,
}

impl<'t, S: Slots> Cursor<'t, S> {
    pub(crate) fn new(timeline: &'t Timeline) -> Cursor<'t, S> {
        let empty = S::empty(timeline.slots);
        Cursor {
            timeline,
            event: 0,
            observers: empty.clone(),
            movers: empty.clone(),
            writes: empty.clone(),
            bound: empty,
            member_at: vec![0; timeline.slots],
        }
    }

    /// Returns the open call in a slot and its index.
    pub(crate) fn member(&self, slot: u32) -> (u32, &'t Member) {
        let at = self.member_at[slot as usize];
        (at, &self.timeline.members[at as usize])
    }

    /// Moves past the next event.
    pub(crate) fn forward(&mut self) {
        let event = self.timeline.events[self.event];
        self.event += 1;
        self.set(event.member, event.opens);
    }

    /// Moves back to an earlier event.
    pub(crate) fn back_to(&mut self, event: usize) {
        while self.event > event {
            self.event -= 1;
            let event = self.timeline.events[self.event];
            self.set(event.member, !event.opens);
        }
    }

    fn set(&mut self, at: u32, open: bool) {
        let member = &self.timeline.members[at as usize];
        let slot = member.slot;
        let kind = if member.observes { &mut self.observers } else { &mut self.movers };
        if open {
            kind.insert(slot);
            self.member_at[slot as usize] = at;
            if member.is_absorbable() {
                self.writes.insert(slot);
            } else if member.must && !member.observes {
                self.bound.insert(slot);
            }
        } else {
            kind.remove(slot);
            self.writes.remove(slot);
            self.bound.remove(slot);
        }
    }
}
