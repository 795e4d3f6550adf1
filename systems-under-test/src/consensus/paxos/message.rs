//! Ballots, votes and the messages between nodes.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use super::NodeId;

/// The number of a ballot. 0 is before the first one. Of `n` nodes, node `i` owns the ballots with the remainder `i`, so
/// that no two nodes use the same one (PML §4.1).
pub(crate) type Ballot = u64;

/// A position in the log, from 1. Each is an instance of the consensus algorithm (PMS §3).
pub(crate) type Slot = u64;

/// The value of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Value<C> {
    /// A no-op.
    Nothing,
    /// A command to the replicated state machine.
    Command(C),
    /// The nodes whose votes count for all later slots.
    Members(Members),
}

/// The nodes that decide about a part of the log. All others only learn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Members {
    /// The nodes.
    pub nodes: BTreeSet<NodeId>,
    /// The number of the operator's request for them. Later requests have greater numbers.
    pub request: u64,
}

/// A value that a node has accepted for a slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Vote<C> {
    /// The ballot in which it was proposed.
    pub ballot: Ballot,
    /// The value.
    pub value: Value<C>,
}

/// The state after all slots up to one, which replaces their values (PML §5.5).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// The last slot.
    pub slot: Slot,
    /// The ballot that the node had joined. The included values may have been chosen in it.
    pub ballot: Ballot,
    /// The members after the last slot.
    pub members: Members,
    /// The serialized state.
    pub state: Vec<u8>,
}

/// A message between nodes. The phases are those of PMS §2.2.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Message<C> {
    /// Phase 1a: asks for a promise, for all slots at once.
    Prepare {
        /// The candidate's ballot.
        ballot: Ballot,
        /// The slot up to which the candidate knows all values.
        after: Slot,
    },
    /// Phase 1b: promises to take part in no lower ballot.
    Promise {
        /// The candidate's ballot.
        ballot: Ballot,
        /// The slot up to which the sender knows all values.
        learned: Slot,
        /// The sender's votes for later slots.
        votes: Vec<(Slot, Vote<C>)>,
    },
    /// Phase 2a: proposes values. Without any, a heartbeat.
    Accept {
        /// The leader's ballot.
        ballot: Ballot,
        /// The values by slot.
        proposals: Vec<(Slot, Value<C>)>,
        /// The slot up to which the leader knows all values.
        learned: Slot,
    },
    /// Phase 2b: the sender has accepted the values for these slots.
    Accepted {
        /// The leader's ballot.
        ballot: Ballot,
        /// The slots.
        slots: Vec<Slot>,
    },
    /// The sender has promised not to take part in the receiver's ballot.
    Refusal {
        /// The sender's ballot.
        promised: Ballot,
    },
    /// Asks for the chosen values after a slot (PML §4.2).
    Fetch {
        /// The slot.
        after: Slot,
    },
    /// Chosen values.
    Chosen {
        /// The slot before the first one.
        after: Slot,
        /// The last slot.
        upto: Slot,
        /// The values of all slots between them.
        votes: Vec<(Slot, Vote<C>)>,
    },
    /// Replaces chosen values that the sender no longer has.
    State(Snapshot),
    /// Asks whether the receiver can be reached.
    Ping,
    /// The answer to a ping.
    Pong {
        /// True if the sender leads, or has heard of a leader or candidate recently.
        hears_leader: bool,
    },
}
