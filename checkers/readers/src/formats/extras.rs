//! Remembers the fields that events have left unused, such as trace ids and host names.
//!
//! The meaning of a name depends on the function and the type of its event. The full parser decides it once for each
//! of these in a batch. In later events, both parsers pass the contents straight to the survey.

use shakedown_history::EventType;

use super::detail::is_empty_or_false;
use super::names::Name;
use crate::survey::Slot;
use crate::words::is_same;

/// The number of names to remember.
const MOST_EXTRAS: usize = Positions::BITS as usize;

/// A set of names, with one bit for the position of each.
pub type Positions = u16;

#[derive(Default)]
pub struct Extras {
    names: Vec<Box<str>>,
    /// By function and type.
    slots: Vec<[Slots; 4]>,
}

/// The unused fields of one function and type, by the position of their names.
#[derive(Default)]
pub struct Slots {
    slots: [Slot; MOST_EXTRAS],
    known: Positions,
    details: Positions,
}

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
        Some(&self.slots.get(function.0 as usize)?[event_type as usize])
    }

    pub fn learn(&mut self, function: Name, event_type: EventType, name: &str, extra: Extra) {
        if self.position(name).is_none() && self.names.len() < MOST_EXTRAS {
            self.names.push(name.into());
        }
        let Some(position) = self.position(name) else { return };

        let function = function.0 as usize;
        self.slots.resize_with(self.slots.len().max(function + 1), Default::default);
        let slots = &mut self.slots[function][event_type as usize];
        slots.slots[position] = extra.slot;
        slots.known |= 1 << position;
        slots.details |= Positions::from(extra.is_detail) << position;
    }
}

impl Slots {
    /// Returns `None` if the full parser must decide about this content.
    pub fn get(&self, position: usize, content: &str) -> Option<Slot> {
        let is_known = self.known & 1 << position != 0;
        let may_be_dropped = self.details & 1 << position != 0 && is_empty_or_false(content);
        (is_known && !may_be_dropped).then(|| self.at(position))
    }

    /// True if these fields are unused, whatever their contents.
    pub fn always_have(&self, positions: Positions) -> bool {
        positions & self.known & !self.details == positions
    }

    /// The slot of a field that is known to be unused.
    pub fn at(&self, position: usize) -> Slot {
        self.slots[position]
    }
}
