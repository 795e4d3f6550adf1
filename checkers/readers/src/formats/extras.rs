//! Remembers the fields that events have left unused, such as trace ids and host names.
//!
//! The meaning of a name depends on the function and the type of its event. The full parser decides it once for each
//! of these in a batch. In later events, both parsers pass the contents straight to the survey.

use rustc_hash::FxHashMap;
use shakedown_history::EventType;

use super::detail::is_empty_or_false;
use super::names::Name;
use crate::survey::Slot;
use crate::words::is_same;

/// The number of names to remember.
pub const MOST_EXTRAS: usize = 16;

#[derive(Default)]
pub struct Extras {
    names: Vec<Box<str>>,
    slots: FxHashMap<(Name, EventType), Slots>,
}

/// The unused fields of one function and type, by the position of their names.
#[derive(Default)]
pub struct Slots([Option<Extra>; MOST_EXTRAS]);

#[derive(Clone, Copy)]
pub struct Extra {
    pub slot: Slot,
    /// True if a store has a use for the name. Such a field may be dropped when it is unset.
    pub is_detail: bool,
}

impl Extras {
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| is_same(known, name))
    }

    #[inline]
    pub fn slots(&self, function: Name, event_type: EventType) -> Option<&Slots> {
        self.slots.get(&(function, event_type))
    }

    pub fn learn(&mut self, function: Name, event_type: EventType, name: &str, extra: Extra) {
        if self.position(name).is_none() && self.names.len() < MOST_EXTRAS {
            self.names.push(name.into());
        }
        if let Some(position) = self.position(name) {
            self.slots.entry((function, event_type)).or_default().0[position] = Some(extra);
        }
    }
}

impl Slots {
    /// Returns `None` if the full parser must decide about this content.
    #[inline]
    pub fn get(&self, position: usize, content: &str) -> Option<Slot> {
        let Extra { slot, is_detail } = self.0[position]?;
        if is_detail && is_empty_or_false(content) { None } else { Some(slot) }
    }
}
