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
        let (history, invoked, alone) = (&self.history, self.invoked, self.completed_alone.is_some());
        let may_be_deferred =
            || matches!(&event, ParsedEvent::Client(event, _) if breaks_order(history, event, invoked, alone));
        match self.order.place_event(history.next_position(), index, may_be_deferred) {
            Placement::Next => return self.admit(event, place),
            Placement::Deferred => {}
            Placement::Duplicate => {
                let completed = |event: &ClientEvent| history.open_operation(event.process).map(Operation::index);
                let numbers_operations = matches!(&event, ParsedEvent::Client(event, _)
                    if event.event_type != EventType::Invoke && completed(event) == index);
                if !numbers_operations {
                    self.duplicate = Some((history.next_position(), place(), index.unwrap_or_default()));
                }
                (self.order, self.has_indices) = (Order::Lines, Some(false));
                return self.admit(event, place);
            }
        }
        if let Order::Increasing(indices) = &self.order {
            let names_process = self.events_name_process.unwrap_or(true);
            self.order = Order::Collected(CollectedEvents::new(history.so_far(), indices, names_process, place()));
            self.history = std::mem::take(&mut self.history).without_events();
        }
        let Order::Collected(collected) = &mut self.order else { return self.admit(event, place) };
        let event = match index {
            None => event,
            Some(number) => match collected.add(number, event, place()) {
                Ok(()) => return Ok(()),
                Err(DuplicateIndex { event, numbers_operations }) => {
                    let position = collected.events.len() as u32;
                    self.duplicate = (!numbers_operations).then(|| (position, place(), number));
                    event
                }
            },
        };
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
