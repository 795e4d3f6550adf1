//! Holds back events that may be out of order, until their indices can be sorted.

use shakedown_history::internal::ClientEvent;
use shakedown_history::{EventType, HistoryBuilder, Operation, Place};

use super::clock::Clock;
use super::collected::{CollectedEvent, CollectedEvents, DuplicateIndex, ParsedEvent};
use super::independent::IndependentKeys;
use super::reorder::{Order, Placement};
use super::{Assembly, EventError};

impl Assembly {
    /// Adds an event, or holds it back until those with a lower index have arrived.
    pub(super) fn take(
        &mut self,
        index: Option<u64>,
        event: ParsedEvent,
        place: impl Fn() -> Place,
    ) -> Result<(), EventError> {
        if let Order::Joined(joined) = &mut self.order {
            joined.add(index, event, place());
            return Ok(());
        }
        if index.is_none() && matches!(event, ParsedEvent::Client(..)) {
            self.has_indices = Some(false);
        }

        let position = self.history.next_position();
        let placement = self.order.place_event(position, index, || {
            let ParsedEvent::Client(event, _) = &event else { return false };
            breaks_order(&self.history, event, self.invoked, self.completed_alone.is_some())
        });
        match placement {
            Placement::Next => self.admit(event, place),
            Placement::Deferred => self.hold_back(index, event, place),
            Placement::Duplicate => {
                if !self.repeats_index_of_invocation(&event, index) {
                    self.duplicate = Some((position, place(), index.unwrap_or_default()));
                }
                self.admit_in_order_of_lines(event, place)
            }
        }
    }

    /// True for a completion with the index of its invocation. Such indices number operations, not events.
    fn repeats_index_of_invocation(&self, event: &ParsedEvent, index: Option<u64>) -> bool {
        let ParsedEvent::Client(event, _) = event else { return false };
        event.event_type != EventType::Invoke
            && self.history.open_operation(event.process).map(Operation::index) == index
    }

    fn hold_back(
        &mut self,
        index: Option<u64>,
        event: ParsedEvent,
        place: impl Fn() -> Place,
    ) -> Result<(), EventError> {
        // Later events may belong before those that were already added, so these are held back too.
        if let Order::Increasing(indices) = &self.order {
            let names_process = self.events_name_process.unwrap_or(true);
            let collected = CollectedEvents::new(self.history.so_far(), indices, names_process, place());
            self.order = Order::Collected(collected);
            self.history = std::mem::take(&mut self.history).without_events();
        }
        let Order::Collected(collected) = &mut self.order else { return self.admit(event, place) };

        // Indices give no order if one is missing or repeated.
        let Some(index) = index else { return self.admit_in_order_of_lines(event, place) };
        let Err(DuplicateIndex { event, numbers_operations }) = collected.add(index, event, place()) else {
            return Ok(());
        };
        let position = collected.events.len() as u32;
        self.duplicate = (!numbers_operations).then(|| (position, place(), index));
        self.admit_in_order_of_lines(event, place)
    }

    /// Ignores indices from now on, and adds this event after any that were held back.
    fn admit_in_order_of_lines(&mut self, event: ParsedEvent, place: impl Fn() -> Place) -> Result<(), EventError> {
        self.has_indices = Some(false);
        self.begin_again()?;
        self.admit(event, place)
    }

    /// Rebuilds the history from the events that were held back.
    pub(super) fn begin_again(&mut self) -> Result<(), EventError> {
        let Order::Collected(collected) = std::mem::replace(&mut self.order, Order::Lines) else { return Ok(()) };
        self.keys = self.keys.take().map(|_| IndependentKeys::default());
        (self.invoked, self.completed_alone, self.clock) = (false, None, Clock::default());
        for CollectedEvent { place, event, .. } in collected.events {
            self.admit(event, || place)?;
        }
        Ok(())
    }
}

/// True if this event is invalid at its current position, so it may have to wait for events with a lower index.
fn breaks_order(history: &HistoryBuilder, event: &ClientEvent, invoked: bool, alone: bool) -> bool {
    match (event.event_type, history.open_operation(event.process)) {
        (EventType::Invoke, open) => open.is_some() || alone,
        (_, None) => invoked || history.name_of(event.function) != "txn",
        (_, Some(open)) => {
            open.function_id() != event.function || event.key.is_some_and(|key| open.key_id() != Some(key))
        }
    }
}
