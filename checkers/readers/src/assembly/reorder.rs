//! Orders events by their `index` if that differs from the order of the lines, for example after merging the files of
//! several clients.
//!
//! ```text
//!   line 1   index 2   p1 invokes read            line 3   index 0   p0 invokes write
//!   line 2   index 3   p1 read 1                  line 4   index 1   p0 has written 1
//!   line 3   index 0   p0 invokes write     ──►   line 1   index 2   p1 invokes read
//!   line 4   index 1   p0 has written 1           line 2   index 3   p1 read 1
//! ```
//!
//! The index determines the order only if every event has one. It is ignored if it numbers operations, so that each
//! completion repeats the index of its invocation. Any other repeated index is an error, because the text combines
//! several histories.
//!
//! While the index increases, events are added to the history immediately. If it decreases, or if an event violates a
//! rule that an event with a lower index may resolve, all events are collected and sorted by index at the end.
//!
//! *Cost:* none if the index equals the line number; 8 bytes per event if it increases otherwise; a sort if it
//! decreases.

use super::collected::CollectedEvents;
use super::joined::Joined;

/// The current knowledge about the order of events.
pub(crate) enum Order {
    /// The order of the lines.
    Lines,
    /// Every event has an index equal to its position.
    Positions,
    /// Every event has an index greater than the previous one.
    Increasing(Vec<u64>),
    /// The index decreased, so events are collected.
    Collected(CollectedEvents),
    /// Events of several files are collected.
    Joined(Joined),
}

/// The decision on an event.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Placement {
    /// Add it to the history.
    Next,
    /// Hold it back.
    Deferred,
    /// Another event has the same index.
    Duplicate,
}

impl Order {
    /// True if the event can be added without recording its index: the index equals the position, or indices are
    /// ignored.
    pub(crate) fn is_in_place(&self, place: u32, index: Option<u64>) -> bool {
        match self {
            Order::Lines => true,
            Order::Positions => index == Some(u64::from(place)),
            Order::Increasing(_) | Order::Collected(_) | Order::Joined(_) => false,
        }
    }

    /// Decides on an event, and records its index if the event can be added now.
    pub(crate) fn place_event(
        &mut self,
        place: u32,
        index: Option<u64>,
        may_be_deferred: impl Fn() -> bool,
    ) -> Placement {
        match (&mut *self, index) {
            (Order::Lines, _) => {}
            (Order::Collected(_) | Order::Joined(_), _) => return Placement::Deferred,
            (_, None) => *self = Order::Lines,
            (Order::Positions, Some(index)) if index == u64::from(place) => {}
            (Order::Positions, Some(index)) => {
                if index < u64::from(place) {
                    return Placement::Duplicate;
                }
                let mut indices: Vec<u64> = (0..u64::from(place)).collect();
                if may_be_deferred() {
                    *self = Order::Increasing(indices);
                    return Placement::Deferred;
                }
                indices.push(index);
                *self = Order::Increasing(indices);
            }
            (Order::Increasing(indices), Some(index)) => match indices.last().copied() {
                Some(last) if index == last => return Placement::Duplicate,
                Some(last) if index < last || may_be_deferred() => return Placement::Deferred,
                _ => indices.push(index),
            },
        }
        Placement::Next
    }

    /// The memory used, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Order::Lines | Order::Positions => 0,
            Order::Increasing(indices) => indices.capacity() * size_of::<u64>(),
            Order::Joined(joined) => joined.bytes(),
            Order::Collected(collected) => collected.bytes(),
        }
    }
}
