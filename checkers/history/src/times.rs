//! The timestamps of a history: their unit, their origin, and the notation in which messages show them.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use super::{History, NO_TIME};

/// The smallest timestamp treated as a calendar date: September 2001, in nanoseconds since 1970.
pub const CALENDAR: u64 = 1_000_000_000_000_000_000;

/// The way in which a source writes its times. Readers implement it, so that this crate needs no calendar.
pub trait TimeNotation: Debug + Send + Sync + RefUnwindSafe {
    /// Writes a time in nanoseconds. A number is followed by its unit.
    fn write(&self, time: u64) -> String;
}

impl History {
    /// A timestamp as the source writes it, if the notation is known.
    pub(super) fn written_time(&self, time: u64) -> Option<String> {
        Some(self.notation.as_ref()?.write(time.saturating_add(self.beginning)))
    }
}

#[doc(hidden)]
impl History {
    /// The first timestamp of a client event.
    pub fn beginning(&self) -> Option<u64> {
        let times = self.invoked_at.iter().chain(&self.completed_at).copied();
        times.min().filter(|&first| first != NO_TIME)
    }

    /// Converts timestamps in units of this many nanoseconds.
    pub fn in_units_of(mut self, unit: u64) -> History {
        if unit != 1 {
            let times = self.invoked_at.iter_mut().chain(&mut self.completed_at).filter(|time| **time != NO_TIME);
            times.for_each(|time| *time = time.saturating_mul(unit).min(NO_TIME - 1));
            self.nemesis.iter_mut().for_each(|event| event.time = event.time.map(|time| time.saturating_mul(unit)));
        }
        self
    }

    /// Makes calendar timestamps relative to the first event, because seconds since 1970 are unreadable in reports.
    pub fn since(mut self, beginning: Option<u64>) -> History {
        if let Some(first) = beginning.filter(|first| *first >= CALENDAR) {
            self.beginning = first;
            let times = self.invoked_at.iter_mut().chain(&mut self.completed_at).filter(|time| **time != NO_TIME);
            times.for_each(|time| *time = time.saturating_sub(first));
            self.nemesis.iter_mut().for_each(|event| event.time = event.time.map(|time| time.saturating_sub(first)));
        }
        self
    }

    /// Keeps the first notation that `recognise` returns for one of the first times, given as in the source.
    pub fn with_notation(mut self, recognise: &dyn Fn(u64) -> Option<Arc<dyn TimeNotation>>) -> History {
        /// The reader's sample is one of the first times, but the operations may be in another order.
        const SEARCHED: usize = 200;
        let times = self.invoked_at.iter().take(SEARCHED).chain(self.completed_at.iter().take(SEARCHED));
        let mut times = times.filter(|time| **time != NO_TIME);
        self.notation = times.find_map(|time| recognise(time.saturating_add(self.beginning)));
        self
    }

    /// True if times are displayed as the source writes them.
    pub fn has_own_times(&self) -> bool {
        self.notation.is_some() && !self.has_ticks()
    }
}
