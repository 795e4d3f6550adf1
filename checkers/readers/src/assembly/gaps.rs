//! Deals with parts of a history that may have been lost: half of an operation, or its key.

use shakedown_history::internal::{ClientEvent, StoreFunction};
use shakedown_history::{EventType, History, HistoryBuilder, Operation, Outcome, ValueId};

/// Adds the events that must have been lost if this one is next. An operation that lost either half has an unknown
/// outcome.
pub(super) fn bridge(history: &mut HistoryBuilder, event: &mut ClientEvent) {
    let made_up = ClientEvent { index: None, error: None, ..event.clone() };
    let is_invocation = event.event_type == EventType::Invoke;
    if let Some(open) = history.open_operation(event.process) {
        let is_other_key = event.key.is_some() && open.key_id().is_some() && open.key_id() != event.key;
        if !is_invocation && open.function_id() == event.function && !is_other_key {
            return;
        }
        let (function, key, value) = (open.function_id(), open.key_id(), open.argument_id());
        _ = history.push_client(ClientEvent { event_type: EventType::Info, function, key, value, ..made_up.clone() });
    }
    if !is_invocation {
        _ = history.push_client(ClientEvent { event_type: EventType::Invoke, ..made_up });
        event.event_type = EventType::Info;
    }
}

/// Describes an operation that lacks its key among registers with keys. It would count for a register of its own.
pub(super) fn without_key(history: &History) -> Option<String> {
    let is_of_register = |one: &Operation<'_>| match StoreFunction::named(one.function()) {
        Some(StoreFunction::Get) => one.outcome() == Outcome::Ok && one.result_id() == ValueId::NIL,
        function => function.is_some_and(StoreFunction::has_one_key),
    };
    history.operations().find_map(Operation::key_id)?;
    let found = history.operations().filter(|one| one.key_id().is_none()).find(is_of_register)?;
    Some(format!(
        "the {} #{} has no key, although other operations have one: expected a key in each",
        found.function(),
        found.index()
    ))
}
