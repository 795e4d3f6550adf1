//! The state of one object during the search, and the rules that spare it choices.

use std::collections::BTreeSet;

use crate::history::{EventPosition, NEVER, OperationId};
use crate::linearizability::automaton::{Automaton, Call, Effect, State};

pub(super) struct Machine<'a> {
    pub automaton: Box<dyn Automaton + 'a>,
    pub state: State,
    /// For registers: the calls that are left and write a value, by invocation.
    writers: EventsByValue,
    /// Those that need a value, by completion.
    readers: EventsByValue,
}

#[derive(Default)]
struct EventsByValue(BTreeSet<(State, EventPosition, OperationId)>);

impl EventsByValue {
    fn set(&mut self, entry: (State, EventPosition, OperationId), is_member: bool) {
        if is_member {
            self.0.insert(entry);
        } else {
            self.0.remove(&entry);
        }
    }

    /// The first event of any call but this one.
    fn first(&self, value: State, except: Call) -> Option<EventPosition> {
        let mut entries = self.0.range((value, 0, OperationId(0))..);
        let &(found, event, _) = entries.find(|(.., id)| *id != except.operation)?;
        (found == value).then_some(event)
    }
}

impl<'a> Machine<'a> {
    pub(crate) fn new(automaton: Box<dyn Automaton + 'a>, calls: &[Call]) -> Machine<'a> {
        let mut machine = Machine {
            state: automaton.initial(),
            automaton,
            writers: EventsByValue::default(),
            readers: EventsByValue::default(),
        };
        calls.iter().for_each(|call| machine.set_taken(*call, false));
        machine
    }

    pub(crate) fn set_taken(&mut self, call: Call, is_taken: bool) {
        let Some(effect) = self.automaton.effect(call.class) else { return };
        if let Some(value) = effect.writes() {
            self.writers.set((value, call.invoked, call.operation), !is_taken);
        }
        if let Some(value) = effect.needs() {
            self.readers.set((value, call.closed, call.operation), !is_taken);
        }
    }

    /// The state after a call. `None` if it is illegal, or overwrites a value that nothing can restore in time.
    pub(crate) fn after(&mut self, call: Call) -> Option<State> {
        let next = self.automaton.step(self.state, call.class)?;
        if next != self.state
            && let Some(needed) = self.readers.first(self.state, call)
            && needed < self.writers.first(self.state, call).unwrap_or(NEVER)
        {
            return None;
        }
        Some(next)
    }

    /// True if no other call can notice this one, so that taking it at once loses no order.
    pub(crate) fn is_invisible(&self, call: Call) -> bool {
        match self.automaton.effect(call.class) {
            Some(Effect::Write(value)) => {
                [value, self.state].iter().all(|value| self.readers.first(*value, call).is_none())
            }
            _ => self.automaton.observes(call.class),
        }
    }

    /// True if a call is legal in another state, and has another effect there than in the present one.
    pub(crate) fn profits_from(&mut self, other: State, call: Call) -> bool {
        let next = self.automaton.step(other, call.class);
        next.is_some() && next != self.automaton.step(self.state, call.class)
    }
}
