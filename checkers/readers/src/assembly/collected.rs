//! Events held back until their order is known.

use rustc_hash::FxHashSet;
use shakedown_history::internal::ClientEvent;
use shakedown_history::{EventType, History, NEVER, NemesisEvent, Operation, OperationId, Outcome, Place, ValueId};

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
        let mut errors = history.errors().to_vec();
        errors.sort_unstable_by_key(|(id, _)| *id);

        let mut events = Vec::with_capacity(indices.len());
        for operation in history.operations() {
            if history.has_real_time() {
                let index = indices[operation.invoked() as usize];
                let event = ParsedEvent::Client(invocation(operation, index), names_process);
                events.push(CollectedEvent { index, place, event });
            }
            if operation.completed() != NEVER {
                let index = indices[operation.completed() as usize];
                let event = ParsedEvent::Client(completion(operation, index, &errors), names_process);
                events.push(CollectedEvent { index, place, event });
            }
        }
        for event in history.nemesis() {
            let index = indices[event.position as usize];
            events.push(CollectedEvent { index, place, event: ParsedEvent::Nemesis(event.clone()) });
        }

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

fn invocation(operation: Operation<'_>, index: u64) -> ClientEvent {
    ClientEvent {
        index: Some(index),
        time: operation.invoked_at(),
        process: operation.process(),
        event_type: EventType::Invoke,
        function: operation.function_id(),
        key: operation.key_id(),
        value: operation.argument_id(),
        error: None,
        is_final: operation.is_final(),
        node: operation.node_number(),
    }
}

fn completion(operation: Operation<'_>, index: u64, sorted_errors: &[(OperationId, ValueId)]) -> ClientEvent {
    let event_type = match operation.outcome() {
        Outcome::Ok => EventType::Ok,
        Outcome::Fail => EventType::Fail,
        Outcome::Info => EventType::Info,
    };
    let error = sorted_errors.binary_search_by_key(&operation.id(), |(id, _)| *id).ok();
    ClientEvent {
        time: operation.completed_at(),
        event_type,
        value: operation.result_id(),
        error: error.map(|at| Box::new(operation.history().value(sorted_errors[at].1).clone())),
        ..invocation(operation, index)
    }
}

/// An event that repeats the index of another.
pub(crate) struct DuplicateIndex {
    pub event: ParsedEvent,
    /// True if the other event is the invocation that this one completes.
    pub numbers_operations: bool,
}
