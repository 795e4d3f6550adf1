//! Remembers the fields that events have left unused, such as trace ids and host names.
//!
//! The meaning of a name depends on the function and the type of its event. The decoder sees it once for each of
//! these in a batch. In later events, the fast parser only counts it.

use shakedown_history::EventType;

use super::names::Name;
use crate::proposal::Counter;
use crate::words::is_same;

/// The number of names to remember.
const MOST_EXTRAS: usize = Positions::BITS as usize;

/// A set of names, with one bit for the position of each.
pub(crate) type Positions = u16;

#[derive(Default)]
pub(crate) struct Extras {
    names: Vec<Box<str>>,
    /// By function and type.
    counters: Vec<[Counters; 4]>,
}

/// The unused fields of one function and type, by the position of their names.
#[derive(Default)]
pub(crate) struct Counters {
    pub at: [Counter; MOST_EXTRAS],
    pub known: Positions,
}

impl Extras {
    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.names.len()
    }

    pub(crate) fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| is_same(known, name))
    }

    #[inline]
    pub(crate) fn counters(&self, function: Name, event_type: EventType) -> Option<&Counters> {
        Some(&self.counters.get(function.0 as usize)?[event_type as usize])
    }

    pub(crate) fn learn(&mut self, function: Name, event_type: EventType, name: &str, counter: Counter) {
        if self.position(name).is_none() && self.names.len() < MOST_EXTRAS {
            self.names.push(name.into());
        }
        let Some(position) = self.position(name) else { return };

        let function = function.0 as usize;
        self.counters.resize_with(self.counters.len().max(function + 1), Default::default);
        let counters = &mut self.counters[function][event_type as usize];
        counters.at[position] = counter;
        counters.known |= 1 << position;
    }
}
