//! The effects of a step: actions for the driver and events for observers.

use super::{Ballot, Message, NodeId, Record, Slot};

/// An action for the driver. Actions must be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Output<C> {
    /// Write a record.
    Write(Record<C>),
    /// Send a message once all earlier records are durable. [`Message::Accept`] need not wait.
    Send(NodeId, Message<C>),
    /// Report an event.
    Tell(PaxosEvent),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum PaxosEvent {
    /// The node takes part in a ballot of another node.
    Follows(Ballot),
    /// The node started phase 1.
    Stands(Ballot),
    /// The node completed phase 1, and knows of no vote after this slot.
    Leads(Ballot, Slot),
    /// A leader learned of a higher ballot, or lost contact.
    StepsDown,
    /// A candidate or leader reaches no majority any more.
    LosesMajority,
    /// A new leader found a value that an earlier one had proposed, and proposes it again.
    Adopts(Slot),
    /// A new leader found no value for a slot before others, and proposes a no-op.
    FillsGap(Slot),
    /// The members changed.
    ChangesMembers,
    /// The state of another node replaced all values up to this slot.
    Installs(Slot),
    /// A planted defect changed the behaviour.
    DefectTriggered,
}
