//! The effects of a step, and the defects that can be planted.

use serde::{Deserialize, Serialize};

use crate::runtime::process::NodeId;

use super::message::{Certificate, Digest, Message, NewView, Proposal, Sequence, Stable, View};

/// An action for the driver. All records must be durable before any message is sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Output<R> {
    /// Append a record.
    Write(Record<R>),
    /// Replace all records by [`Replica::records`](super::Replica::records).
    Compact,
    /// Send a message to a node.
    Send(NodeId, Message<R>),
    /// Send a message to all other nodes.
    Broadcast(Message<R>),
    /// Report an event.
    Tell(PbftEvent),
}

/// A fact that a replica must not forget. Without it, a restarted replica could contradict its earlier messages and
/// would count as faulty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Record<R> {
    /// The state at the last stable checkpoint.
    Stable(Stable, Vec<u8>),
    /// The replica has left all views before this one, which has not begun.
    Leaves(View),
    /// The replica has entered a view.
    Enters(NewView<R>),
    /// The replica has accepted a proposal.
    Accepted(Proposal<R>),
    /// A proposal is prepared.
    Prepared(Certificate<R>),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum PbftEvent {
    /// The replica suspects the primary and asks for this view.
    Leaves(View),
    /// The replica entered a view, which repeats the proposals up to this sequence number.
    Enters(View, Sequence),
    /// The primary made two proposals for one sequence number.
    Equivocation(Sequence),
    /// The replica refused a request that no client has signed.
    Forgery,
    /// A proposal is prepared.
    Prepared(Sequence),
    /// The replica executed a batch: its sequence number, the view in which it was committed, and its digest.
    Executed(Sequence, View, Digest),
    /// A checkpoint became stable, and the log before it was removed.
    Stable(Sequence),
    /// The replica replaced its state by the one at this stable checkpoint.
    Restored(Sequence),
    /// A planted defect changed the behaviour.
    DefectTriggered,
}

/// A planted defect of the protocol. Each is checked in a single place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Bug {
    /// A quorum has f + 1 nodes.
    SmallQuorum,
    /// View changes carry no prepared proposals.
    PreparedNotCarried,
    /// Votes count even if they are for another batch with the same number.
    DigestIgnored,
    /// Proposals are accepted below the checkpoint with which the view began.
    ProposalsBelowBase,
}
