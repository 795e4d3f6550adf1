//! The messages between replicas, and the certificates that they carry.
//!
//! A certificate lists the nodes that signed it. A real system needs unforgeable signatures for that. In the
//! simulation, no node forges certificates, so the names are sufficient.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

use crate::runtime::process::NodeId;

/// The number of a view. Each view has one primary.
pub(crate) type View = u64;
/// The position of a batch in the order of execution, from 1.
pub(crate) type Sequence = u64;
/// Stands for a cryptographic hash: equal digests mean equal content.
pub(crate) type Digest = u32;

/// Returns the digest of a value.
pub(crate) fn digest(value: &impl Serialize) -> Digest {
    crc32fast::hash(&postcard::to_vec(value).expect("every value can be encoded"))
}

/// Requests that are executed together. The default is the null request of the paper, which has no effect.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Batch<R> {
    /// The primary's wall clock in milliseconds, so that all replicas use the same time (§4.6).
    pub at: u64,
    /// The requests, in order.
    pub requests: Vec<R>,
}

impl<R> Default for Batch<R> {
    fn default() -> Batch<R> {
        Batch { at: 0, requests: Vec::new() }
    }
}

/// The primary's assignment of a sequence number to a batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Proposal<R> {
    /// The view in which it was made.
    pub view: View,
    /// The sequence number.
    pub sequence: Sequence,
    /// The batch.
    pub batch: Batch<R>,
}

impl<R: Serialize> Proposal<R> {
    /// The vote for this proposal.
    pub fn vote(&self) -> Vote {
        Vote { view: self.view, sequence: self.sequence, digest: digest(&self.batch) }
    }
}

/// A vote for a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Vote {
    /// The view of the proposal.
    pub view: View,
    /// Its sequence number.
    pub sequence: Sequence,
    /// The digest of its batch.
    pub digest: Digest,
}

/// The proof that a quorum voted for a proposal.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Certificate<R> {
    /// The proposal.
    pub proposal: Proposal<R>,
    /// The nodes that voted for it.
    pub signers: BTreeSet<NodeId>,
}

/// The state after a sequence number, by its digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The last executed sequence number.
    pub sequence: Sequence,
    /// The digest of the state.
    pub digest: Digest,
}

/// The proof that a checkpoint is stable: a quorum has the same state. The default proves the initial state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stable {
    /// The checkpoint.
    pub checkpoint: Checkpoint,
    /// The nodes that have this state.
    pub signers: BTreeSet<NodeId>,
}

/// A request to replace the primary (§4.4).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ViewChange<R> {
    /// The proposed view.
    pub view: View,
    /// The sender's last stable checkpoint.
    pub stable: Stable,
    /// For each later sequence number, the newest proposal that the sender knows to be prepared.
    pub prepared: Vec<Certificate<R>>,
}

/// The beginning of a view. It holds no proposals, because every replica derives the same ones from the view changes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NewView<R> {
    /// The view.
    pub view: View,
    /// The requests of a quorum for this view.
    pub changes: BTreeMap<NodeId, ViewChange<R>>,
}

/// A replica's progress. Others send what it lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Status {
    /// The replica's view.
    pub view: View,
    /// False if the view has not begun for this replica.
    pub is_active: bool,
    /// Its last stable checkpoint.
    pub stable: Sequence,
    /// The last sequence number that it has executed.
    pub executed: Sequence,
}

/// A message between replicas. The network guarantees its sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Message<R> {
    /// The primary proposes a batch.
    PrePrepare(Proposal<R>),
    /// The sender has accepted a proposal.
    Prepare(Vote),
    /// The sender knows that a quorum has accepted a proposal.
    Commit(Vote),
    /// See [`ViewChange`].
    ViewChange(ViewChange<R>),
    /// See [`NewView`].
    NewView(NewView<R>),
    /// The sender has reached a checkpoint.
    Checkpoint(Checkpoint),
    /// A client's request, for the primary.
    Relay(R),
    /// See [`Status`].
    Status(Status),
    /// A committed batch, for a replica that missed it.
    Committed(Certificate<R>),
    /// The state at a stable checkpoint, for a replica that needs batches which are no longer in the log.
    State(Stable, Vec<u8>),
}
