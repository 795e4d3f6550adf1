//! A node of the search tree: what has taken effect so far, and the state that results.

use super::super::automaton::State;
use super::super::slots::Slots;
use super::super::timeline::{Cursor, Member};

/// A configuration without its event. The search keeps the event in its [`Cursor`], which also knows the open calls.
#[derive(Clone)]
pub(crate) struct Configuration<S> {
    /// The open calls that have taken effect.
    pub taken: S,
    /// The open calls that are absorbed: they may still take effect, but need not.
    pub absorbed: S,
    pub state: State,
}

impl<S: Slots> Configuration<S> {
    /// The configuration before the first event, with room for `slots` open calls.
    pub(super) fn initial(state: State, slots: usize) -> Self {
        Configuration { taken: S::empty(slots), absorbed: S::empty(slots), state }
    }

    /// The slots of the open calls that have not taken effect, observers first.
    #[inline]
    pub(super) fn pending_slots<'s>(&'s self, cursor: &'s Cursor<'_, S>) -> impl Iterator<Item = u32> + 's {
        cursor.observers.without(&self.taken).chain(cursor.movers.without(&self.taken))
    }

    /// True if `member`, the call with this index, is open and has taken effect.
    #[inline]
    pub(super) fn has_taken(&self, index: u32, member: &Member, cursor: &Cursor<'_, S>) -> bool {
        // Slots are reused. If the call is not invoked yet, its slot may still belong to an earlier call.
        let (owner, _) = cursor.member(member.slot);
        owner == index && self.taken.has(member.slot)
    }

    /// True if no open write still has to take effect: each has done so, or is absorbed, which makes it optional.
    #[inline]
    pub(super) fn has_nothing_to_absorb(&self, cursor: &Cursor<'_, S>) -> bool {
        cursor.writes.without(&self.absorbed).all(|slot| self.taken.has(slot))
    }
}
