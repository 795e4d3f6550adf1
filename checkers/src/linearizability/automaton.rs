//! Models as the search sees them: states and operations are integers.

use crate::history::{EventPosition, OperationId};

pub(super) type State = u32;

/// Identifies the behaviour of an operation: operations of one class do the same.
pub(super) type Class = u32;

/// An operation as the search sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub operation: OperationId,
    pub class: Class,
    pub invoked: EventPosition,
    /// The call can take effect only before this event. [`NEVER`](crate::history::NEVER) leaves it open to the end.
    pub closed: EventPosition,
    /// True if the call must take effect by `closed`; false if it may also have no effect.
    pub must: bool,
}

/// A sequential specification of one object, over integers.
pub(super) trait Automaton {
    /// The state before the first operation.
    fn initial(&self) -> State;

    /// Returns the state after an operation of this class, or `None` if it is not legal.
    fn step(&mut self, state: State, class: Class) -> Option<State>;

    /// True if several steps together cost much less than each alone.
    fn prefers_batches(&self) -> bool {
        false
    }

    /// Announces steps, if the automaton prefers batches.
    fn prepare(&mut self, _steps: &[(State, Class)]) {}

    /// True if operations of this class never change a state in which they are legal.
    fn observes(&self, _class: Class) -> bool {
        false
    }

    /// For registers: the effect of this class.
    fn effect(&self, _class: Class) -> Option<Effect> {
        None
    }

    /// For strings: the effect of this class.
    fn growth(&self, _class: Class) -> Option<Growth> {
        None
    }

    /// For strings: true for the state that represents all strings that are not a prefix of any string that a read
    /// returned. No read is legal in this state, and only an overwriting operation leaves it.
    fn is_unseen(&self, _state: State) -> bool {
        false
    }

    /// For strings: true if appends alone can lead from this state to one in which a read of this class is legal.
    fn may_grow_to(&self, _state: State, _class: Class) -> bool {
        true
    }

    /// Removes the optional calls that no other call could have observed.
    fn without_unobserved(&self, calls: Vec<Call>) -> Vec<Call> {
        calls
    }

    /// Forgets all states but the initial one, if states are interned as they occur.
    fn forget(&mut self) {}

    /// Memory of the remembered states and steps in bytes, including the peak while a table grows.
    fn bytes(&self) -> u64 {
        0
    }

    /// Formats a state for messages.
    fn describe(&self, state: State) -> String;
}

/// The effect of an operation on a register. Values are states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Effect {
    /// The register holds this value.
    Read(State),
    /// The register holds this value from now on, whatever it held before.
    Write(State),
    /// The register held the first value and holds the second, a different one, from now on.
    Cas(State, State),
}

impl Effect {
    /// The value that the operation leaves, if it writes one.
    pub(crate) fn writes(self) -> Option<State> {
        match self {
            Effect::Read(_) => None,
            Effect::Write(value) | Effect::Cas(_, value) => Some(value),
        }
    }

    /// The value that the operation requires, if any.
    pub(crate) fn needs(self) -> Option<State> {
        match self {
            Effect::Write(_) => None,
            Effect::Read(value) | Effect::Cas(value, _) => Some(value),
        }
    }
}

/// The effect of an operation on a string. Both are legal in every state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Growth {
    /// The new string extends the old one.
    Extends,
    /// The new string does not depend on the old one.
    Overwrites,
}

/// Memory of a hash table in bytes, including its peak: while it grows, a table of twice the size exists beside the old
/// one.
pub(super) fn table_bytes(length: usize, capacity: usize, entry: usize) -> u64 {
    // An eighth of the places stays free, and each place has one byte of its hash.
    let places = capacity * 8 / 7;
    let tables = if length + SOON >= capacity { 3 } else { 1 };
    (places * (entry + 1) * tables) as u64
}

/// The maximum number of entries that are added between two checks of the memory limit.
const SOON: usize = 64;
