//! The effects of a step: actions for the driver and events for observers.

use super::{Entry, HardState, Index, Message, NodeId, Snapshot, Term};

/// An action for the driver. Actions must be carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output<C> {
    /// Write the term, vote and incarnation.
    WriteState(HardState),
    /// Truncate the log from this index on.
    WriteTruncation(Index),
    /// Append an entry at this index. The number is the digest of the log up to it, for observers.
    WriteEntry(Index, u32, Entry<C>),
    /// Write a snapshot. The retained log starts after this index; with `None`, the whole previous log is discarded.
    WriteSnapshot(Box<Snapshot>, Option<Index>),
    /// Send a message once all earlier writes are durable. A message [from a leader](super::Body::is_from_leader) need
    /// not wait for entries.
    Send(NodeId, Message<C>),
    /// Report an event and the term in which it occurred.
    Tell(Term, RaftEvent),
}

/// An event for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RaftEvent {
    /// The node became a follower.
    Follows,
    /// The node started an election.
    Stands,
    /// The node started another election, since the last one had no winner.
    StandsAgain,
    /// The node refused its vote because the candidate's log is behind its own. Each log is given by the term and index
    /// of its last entry.
    FindsLogBehind {
        /// The end of the candidate's log.
        candidate: (Term, Index),
        /// The end of the node's log.
        mine: (Term, Index),
    },
    /// The node voted for another. The pair is the term and index of the voter's last entry, which must not be newer
    /// than the candidate's.
    VotesFor(NodeId, (Term, Index)),
    /// The node became leader. The index is the end of its log, which must contain all committed entries.
    Leads(Index),
    /// The node gave up leadership.
    StepsDown,
    /// A leader received a message from another leader of the same term.
    TwoLeaders(NodeId),
    /// Entries were truncated: the first index, their number, and the commit index.
    Truncates(Index, usize, Index),
    /// The truncated entries included a configuration, which is no longer in force.
    ConfigurationTruncated {
        /// The first truncated index.
        from: Index,
        /// The index of the configuration that is in force now.
        in_force: Index,
    },
    /// A snapshot replaced the log up to an entry.
    SnapshotInstalled {
        /// The index of the entry.
        index: Index,
        /// The digest of the snapshot's log up to the entry.
        chain: u32,
        /// The digest of the node's own log up to the entry, if it kept later entries.
        follows: Option<u32>,
        /// The previous commit index.
        commit: Index,
    },
    /// A snapshot arrived that is older than the commit index.
    SnapshotStale,
    /// A snapshot was sent to a follower that needs compacted entries.
    SnapshotSent(NodeId),
    /// A configuration was appended at this index.
    Configuration(Index),
    /// A joint configuration, which requires two majorities, was appended at this index.
    JointConfiguration(Index),
    /// A learner has caught up and becomes a voter.
    LearnerPromoted(NodeId),
    /// A leader steps down because it was removed from the cluster.
    LeaderRemoved,
    /// A removed node that does not know of its removal tried to start an election.
    RemovedNodeCampaigns(NodeId),
    /// A node with an empty disk was admitted.
    Joined,
    /// A leader told another node to take over.
    HandsOver(NodeId),
    /// The target of a leadership transfer did not take over in time.
    TransferFailed,
    /// A leader was deposed while its lease was valid.
    DeposedInsideLease,
    /// An entry of an older term is on a majority of disks but not committed by that.
    OlderTermOnMajority,
    /// A leader lost its leadership with an uncommitted membership change.
    ChangeLeftOpen,
    /// A planted defect changed the behaviour.
    DefectTriggered,
}
