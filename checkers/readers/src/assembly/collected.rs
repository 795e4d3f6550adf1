//! Events held back until their order is known.

use rustc_hash::FxHashSet;
use shakedown_history::internal::ClientEvent;
use shakedown_history::{EventType, History, NEVER, NemesisEvent, Outcome, Place};

/// Events collected for sorting.
#[derive(Clone)]
pub(crate) struct CollectedEvents {
    pub events: Vec<CollectedEvent>,
    known: FxHashSet<u64>,
}

#[derive(Clone)]
pub(crate) struct CollectedEvent {
    pub index: u64,
    /// The place of the event. Events before the first collected one share its place.
    pub place: Place,
    pub event: ParsedEvent,
}

/// An event as parsed.
#[derive(Clone)]
pub(crate) enum ParsedEvent {
    /// A client event, and true if it names its process.
    Client(ClientEvent, bool),
    Nemesis(NemesisEvent),
}

impl CollectedEvents {
    /// Collects the events of an existing history with these indices.
    pub(crate) fn new(history: &History, indices: &[u64], names_process: bool, place: Place) -> CollectedEvents {
        let mut events: Vec<CollectedEvent> = Vec::with_capacity(indices.len());
        let index = |position: u32| indices[position as usize];
        let mut errors = history.errors().to_vec();
        errors.sort_unstable_by_key(|(id, _)| *id);
        for operation in history.operations() {
            let event = |position: u32, event_type, value| ClientEvent {
                index: Some(index(position)),
                time: None,
                process: operation.process(),
                event_type,
                function: operation.function_id(),
                key: operation.key_id(),
                value,
                error: None,
                is_final: operation.is_final(),
                node: operation.node_number(),
            };
            let (invoked, completed) = (operation.invoked(), operation.completed());
            let mut wait = |position, event| {
                events.push(CollectedEvent {
                    index: index(position),
                    place,
                    event: ParsedEvent::Client(event, names_process),
                });
            };
            if history.has_real_time() {
                let invocation = event(invoked, EventType::Invoke, operation.argument_id());
                wait(invoked, ClientEvent { time: operation.invoked_at(), ..invocation });
            }
            if completed != NEVER {
                let event_type = match operation.outcome() {
                    Outcome::Ok => EventType::Ok,
                    Outcome::Fail => EventType::Fail,
                    Outcome::Info => EventType::Info,
                };
                let error = errors.binary_search_by_key(&operation.id(), |(id, _)| *id).ok();
                let error = error.map(|at| history.value(errors[at].1).clone());
                let completion = event(completed, event_type, operation.result_id());
                wait(
                    completed,
                    ClientEvent { time: operation.completed_at(), error: error.map(Box::new), ..completion },
                );
            }
        }
        let nemesis = history.nemesis().iter().cloned();
        events.extend(nemesis.map(|event| CollectedEvent {
            index: index(event.position),
            place,
            event: ParsedEvent::Nemesis(event),
        }));
        // Restores the order of the lines, in which the index increased.
        events.sort_unstable_by_key(|collected| collected.index);
        CollectedEvents { events, known: indices.iter().copied().collect() }
    }

    /// The memory used, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        // Includes half an operation for each event, which the final history needs.
        let event = size_of::<CollectedEvent>() + 32;
        self.events.capacity() * event + self.known.capacity() * (size_of::<u64>() + 1)
    }

    /// Sorts the events by index.
    pub(crate) fn sort(&mut self) {
        self.events.sort_unstable_by_key(|collected| collected.index);
    }

    /// Adds another event.
    pub(crate) fn add(&mut self, index: u64, event: ParsedEvent, place: Place) -> Result<(), DuplicateIndex> {
        if self.known.insert(index) {
            self.events.push(CollectedEvent { index, place, event });
            return Ok(());
        }
        let numbers_operations = match (&event, self.events.iter().rev().find(|known| known.index == index)) {
            (ParsedEvent::Client(event, _), Some(CollectedEvent { event: ParsedEvent::Client(known, _), .. })) => {
                known.event_type == EventType::Invoke
                    && event.event_type != EventType::Invoke
                    && known.process == event.process
            }
            _ => false,
        };
        Err(DuplicateIndex { event, numbers_operations })
    }

    /// Replaces the timestamps of all collected events.
    pub(crate) fn change_times(&mut self, change: impl Fn(u64) -> u64) {
        for collected in &mut self.events {
            let (ParsedEvent::Client(ClientEvent { time, .. }, _) | ParsedEvent::Nemesis(NemesisEvent { time, .. })) =
                &mut collected.event;
            *time = time.map(&change);
        }
    }
}

/// An event that repeats the index of another.
pub(crate) struct DuplicateIndex {
    pub event: ParsedEvent,
    /// True if the other event is the invocation that this one completes.
    pub numbers_operations: bool,
}
