//! Log entries, snapshots and the messages between nodes.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};

pub(crate) use crate::runtime::process::NodeId;

use super::Configuration;

/// A term, in which there is at most one leader. 0 is before the first election.
pub(crate) type Term = u64;

/// The index of a log entry, from 1. 0 is before the first entry.
pub(crate) type Index = u64;

/// The incarnation of a machine, which distinguishes it from earlier machines of the same name. The first has 0, and
/// each later one a greater number.
pub(crate) type Life = u64;

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The term of the leader that created it.
    pub term: Term,
    /// The content.
    pub payload: Payload<C>,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Payload<C> {
    /// A no-op. A leader starts its term with one, so that it can commit earlier entries (thesis §6.4).
    Nothing,
    /// A command to the replicated state machine.
    Command(C),
    /// A new cluster configuration, in force as soon as it is in a log (thesis §4.1).
    Configuration(Box<Configuration>),
}

/// A snapshot of the state machine, which replaces the log up to an entry (thesis §5.1).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// The index of the last included entry.
    pub index: Index,
    /// The term of the last included entry.
    pub term: Term,
    /// The digest of the log up to that entry.
    pub chain: u32,
    /// The configuration in force at that entry.
    pub configuration: Configuration,
    /// The serialized state.
    pub state: Vec<u8>,
}

/// A message between nodes (figure 2 of the paper).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message<C> {
    /// The sender's term.
    pub term: Term,
    /// The content.
    pub body: Body<C>,
}

/// The content of a [`Message`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Body<C> {
    /// A pre-vote request: a node asks whether it would win before it starts an election (thesis §9.6).
    AskPreVote {
        /// The term of the planned election.
        proposed: Term,
        /// The index of the sender's last entry.
        last_index: Index,
        /// The term of the sender's last entry.
        last_term: Term,
    },
    /// The response to [`Body::AskPreVote`].
    PreVote {
        /// The proposed term.
        proposed: Term,
        /// True if the sender would vote for the node.
        granted: bool,
    },
    /// A vote request from a candidate.
    RequestVote {
        /// The index of the candidate's last entry.
        last_index: Index,
        /// The term of the candidate's last entry.
        last_term: Term,
        /// True if the leader itself requested this election (thesis §4.2.3).
        transfer: bool,
    },
    /// The response to [`Body::RequestVote`].
    Vote {
        /// True if the vote is granted.
        granted: bool,
        /// The voter's incarnation.
        life: Life,
    },
    /// Log entries from a leader, or a heartbeat without entries.
    Append {
        /// The index before the first entry.
        previous_index: Index,
        /// The term of the entry at that index.
        previous_term: Term,
        /// The entries.
        entries: Vec<Entry<C>>,
        /// The leader's commit index.
        commit: Index,
        /// The heartbeat round.
        round: u64,
        /// The intended incarnation of the recipient.
        life: Life,
    },
    /// A successful response to [`Body::Append`] or [`Body::InstallSnapshot`]: the logs match up to an index.
    Matched {
        /// The last index at which the logs are known to match.
        index: Index,
        /// The round of the message that is answered.
        round: u64,
        /// The sender's incarnation.
        life: Life,
    },
    /// The response to an append whose previous entry does not match. It lets the leader skip a whole term (§5.3).
    Conflict {
        /// The term of the follower's entry at that index, if it has one.
        term: Option<Term>,
        /// The follower's first index of that term, or the index after its last entry.
        first: Index,
        /// The round of the message that is answered.
        round: u64,
        /// The sender's incarnation.
        life: Life,
    },
    /// A piece of a snapshot, for a follower that needs compacted entries (thesis §5.1).
    InstallSnapshot {
        /// The snapshot's metadata, which identifies it.
        head: Box<SnapshotHead>,
        /// The position of this piece in the state, in bytes.
        offset: u64,
        /// The bytes of this piece.
        piece: Vec<u8>,
        /// True for the last piece.
        last: bool,
        /// The heartbeat round.
        round: u64,
        /// The intended incarnation of the recipient.
        life: Life,
    },
    /// The response to a piece of a snapshot: a request for the next one.
    SnapshotWants {
        /// The index of the snapshot.
        index: Index,
        /// The position of the next piece, in bytes.
        offset: u64,
        /// The round of the message that is answered.
        round: u64,
        /// The sender's incarnation.
        life: Life,
    },
    /// A leadership transfer: the recipient must start an election at once (thesis §3.10).
    TimeoutNow,
    /// A machine with an empty disk asks to replace the one that had its name before.
    Join {
        /// The new machine's incarnation.
        life: Life,
    },
    /// A follower asks for the commit index, for a read of its own (thesis §6.4).
    AskReadIndex {
        /// The follower's id of the read.
        id: u64,
    },
    /// The response to [`Body::AskReadIndex`].
    ReadIndex {
        /// The follower's id of the read.
        id: u64,
        /// The commit index for the read.
        index: Index,
    },
}

impl<C> Body<C> {
    /// Returns true for messages that replicate a leader's log. They can be sent before the leader's own disk is
    /// synced.
    pub(crate) fn is_from_leader(&self) -> bool {
        matches!(self, Body::Append { .. } | Body::InstallSnapshot { .. })
    }
}

/// The metadata of a [`Snapshot`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SnapshotHead {
    /// The index of the last included entry.
    pub index: Index,
    /// The term of the last included entry.
    pub term: Term,
    /// The digest of the log up to that entry.
    pub chain: u32,
    /// The configuration in force at that entry.
    pub configuration: Configuration,
}

impl Snapshot {
    /// The metadata of the snapshot.
    pub(crate) fn head(&self) -> SnapshotHead {
        let Snapshot { index, term, chain, configuration, .. } = self;
        SnapshotHead { index: *index, term: *term, chain: *chain, configuration: configuration.clone() }
    }
}

impl SnapshotHead {
    /// Combines the metadata with a state.
    pub fn with(self, state: Vec<u8>) -> Snapshot {
        let SnapshotHead { index, term, chain, configuration } = self;
        Snapshot { index, term, chain, configuration, state }
    }
}
