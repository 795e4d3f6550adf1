//! Reads the events that invariants observe.

use crate::system::Observation;

/// Returns integer fields, if this is the event with that name and it has all of them. Every invariant sees every event,
/// so it pays to compare the name before any field is looked up.
#[inline]
pub(crate) fn numbers_of<const N: usize>(seen: &dyn Observation, event: &str, fields: [&str; N]) -> Option<[u64; N]> {
    if seen.event() != event {
        return None;
    }
    let mut numbers = [0; N];
    for (number, field) in numbers.iter_mut().zip(fields) {
        *number = seen.number(field)?;
    }
    Some(numbers)
}

/// An event for tests of invariants: the node, the name and the integer fields.
#[cfg(test)]
pub(crate) struct TestEvent(pub &'static str, pub &'static str, pub &'static [(&'static str, u64)]);

#[cfg(test)]
impl Observation for TestEvent {
    fn node(&self) -> &str {
        self.0
    }

    fn at(&self) -> u64 {
        0
    }

    fn event(&self) -> &str {
        self.1
    }

    fn number(&self, field: &str) -> Option<u64> {
        self.2.iter().find(|(name, _)| *name == field).map(|(_, value)| *value)
    }

    fn text(&self, _: &str) -> Option<&str> {
        None
    }
}
