//! Counts writes and the operations that need them, to prove that no order can begin at a configuration.

use super::super::automaton::Automaton;
use super::super::entries::{self, Pending};
use super::super::slots::Slots;
use super::super::timeline::Member;
use super::{Configuration, Search};
use crate::history::EventPosition;

/// Counting starts after this number of configurations, or after as many as there are events if that is more. Most
/// searches that succeed have ended by then. Tests count at once, over a few operations.
const FIRST_COUNT: usize = if cfg!(test) { 1 } else { 500 };

/// Number of following events that are counted at a configuration.
const COUNTED_EVENTS: usize = if cfg!(test) { 5 } else { 64 };

/// The approximate number of operations that the count at one configuration reads.
const WORK_PER_COUNT: usize = 1 << 15;

/// The most configurations between two counts.
const LONGEST_PAUSE: usize = if cfg!(test) { 1 } else { 1023 };

/// When the search counts. All fields are numbers of visited configurations.
pub(super) struct CountSchedule {
    /// The whole history is counted once, at this number.
    pub whole_history_at: usize,
    /// The next count of the events ahead of a configuration is due at this number.
    next_at: usize,
    /// The length of the last pause between two counts.
    pause: usize,
}

impl CountSchedule {
    /// The schedule for a history with this number of events. The count of the whole history comes before all others.
    pub(crate) fn new(events: usize) -> CountSchedule {
        let whole_history_at = if cfg!(test) { FIRST_COUNT } else { events.max(FIRST_COUNT) };
        CountSchedule { whole_history_at, next_at: whole_history_at + 1, pause: 0 }
    }

    /// Schedules the next count. Each count that proves nothing doubles the pause, so that useless counts cost little.
    fn reschedule(&mut self, visited: usize, has_pruned: bool) {
        self.pause = if has_pruned { 0 } else { (2 * self.pause + 1).min(LONGEST_PAUSE) };
        self.next_at = visited + self.pause;
    }
}

impl<S: Slots, A: Automaton + ?Sized> Search<'_, S, A> {
    /// Checks whether the whole history has enough writes for the values that it shows. If not, returns the completion
    /// at which that is proved. Returns `None` without such a proof, or if the object is not a register.
    pub(super) fn count_whole_history(&self) -> Option<EventPosition> {
        let mut operations = Vec::new();
        for event in &self.timeline.events {
            if event.opens {
                operations.push(as_pending(self.member(event.member), event.position)?);
            }
        }

        entries::impossible_by(operations, self.initial_states, entries::WORK)
    }

    /// True if the next events have too few writes for any order to continue from this configuration. The count is
    /// costly, so it runs only when the schedule says so; otherwise the result is false.
    pub(super) fn is_ruled_out_by_counting(&mut self, current: &Configuration<S>) -> bool {
        if self.visited.len() < self.counts.next_at {
            return false;
        }
        let Some(operations) = self.operations_ahead(current) else { return false };

        let impossible_by = entries::impossible_by(operations, &[current.state], WORK_PER_COUNT);
        if let Some(completion) = impossible_by {
            // If the whole search fails, its proof must include the events that ruled this configuration out.
            self.blamed = self.blamed.max(completion);
        }

        let is_ruled_out = impossible_by.is_some();
        self.counts.reschedule(self.visited.len(), is_ruled_out);
        is_ruled_out
    }

    /// The open calls that have not taken effect, and the calls that open within the counted events. Returns `None` if
    /// the object is not a register.
    fn operations_ahead(&self, current: &Configuration<S>) -> Option<Vec<Pending>> {
        let events = &self.timeline.events[self.cursor.event..];
        // A call that closes after the counted events may observe operations that are not counted. So it is optional
        // here.
        let first_uncounted = events.get(COUNTED_EVENTS).map_or(EventPosition::MAX, |event| event.position);

        let mut operations = Vec::new();
        for slot in current.pending_slots(&self.cursor) {
            // An open call counts as invoked before all events.
            let open = as_pending(self.open_member(slot), 0)?;
            let must = open.must && open.closed < first_uncounted && !current.absorbed.has(slot);
            operations.push(Pending { must, ..open });
        }

        for event in events.iter().take(COUNTED_EVENTS) {
            if event.opens {
                let coming = as_pending(self.member(event.member), event.position)?;
                let must = coming.must && coming.closed < first_uncounted;
                operations.push(Pending { must, ..coming });
            }
        }
        Some(operations)
    }
}

/// A call as the count sees it. Returns `None` if the call is not an operation on a register.
#[inline]
fn as_pending(member: &Member, invoked: EventPosition) -> Option<Pending> {
    Some(Pending { effect: member.effect?, invoked, closed: member.closed, must: member.must })
}
