//! The settings in which the modes differ: how many copies a write needs, and which nodes answer reads.

use crate::consensus::raft::{Index, NodeId};

/// The number of nodes that must have a write on disk before it is acknowledged, including the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Copies {
    /// Only the primary.
    One,
    /// The primary and one replica.
    Two,
    /// A majority of the nodes.
    Majority,
    /// All nodes.
    All,
}

impl Copies {
    /// The number of copies among `nodes` nodes.
    pub fn among(self, nodes: NodeId) -> usize {
        let nodes = usize::from(nodes);
        match self {
            Copies::One => 1,
            Copies::Two => nodes.min(2),
            Copies::Majority => nodes / 2 + 1,
            Copies::All => nodes,
        }
    }
}

/// The way reads are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reads {
    /// By the primary at once, while it has a lease. Without one, it does not acknowledge writes either.
    Lease,
    /// Through the log, like writes. This needs no clocks: an older primary cannot get enough copies, because nodes
    /// that have joined a newer epoch reject its entries.
    Log,
    /// By any node from its own state.
    Replicas,
    /// The same, once the node has applied everything that the client has seen.
    ReplicasWithToken,
}

/// The settings of a mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Policy {
    /// The copies that an acknowledged write has.
    pub copies: Copies,
    /// The way reads are answered.
    pub reads: Reads,
    /// True if reads can return a write before it has its copies.
    pub shows_early: bool,
    /// True if the primary stops waiting for copies when they take too long.
    pub falls_back: bool,
    /// The largest number of entries that a new primary may lack of those known to the witness. `None` if it must have
    /// every write with enough copies.
    pub lag_limit: Option<Index>,
}

/// The largest number of entries that a new primary may lack with asynchronous replication.
pub(crate) const LAG_LIMIT: Index = 20;

impl Policy {
    /// Acknowledges a write once a majority has it.
    pub(crate) const QUORUM: Policy =
        Policy { copies: Copies::Majority, reads: Reads::Log, shows_early: false, falls_back: false, lag_limit: None };
    /// Acknowledges a write once the primary has it.
    pub(crate) const ASYNC: Policy =
        Policy { copies: Copies::One, reads: Reads::Lease, lag_limit: Some(LAG_LIMIT), ..Policy::QUORUM };
    /// Waits for one replica, but not for long.
    pub(crate) const SEMI_SYNC: Policy =
        Policy { copies: Copies::Two, reads: Reads::Lease, falls_back: true, ..Policy::QUORUM };
    /// The same, but reads can return a write before a replica has it.
    pub(crate) const SEMI_SYNC_EARLY: Policy = Policy { shows_early: true, ..Policy::SEMI_SYNC };
    /// Acknowledges a write once all nodes have it.
    pub(crate) const SYNC: Policy = Policy { copies: Copies::All, reads: Reads::Lease, ..Policy::QUORUM };
    /// Lets any node answer reads.
    pub(crate) const REPLICA_READS: Policy = Policy { reads: Reads::Replicas, ..Policy::QUORUM };
    /// The same with position tokens.
    pub(crate) const POSITION_TOKEN: Policy = Policy { reads: Reads::ReplicasWithToken, ..Policy::QUORUM };

    /// True if only the holder of a lease may answer.
    pub(crate) fn has_lease(self) -> bool {
        self.reads == Reads::Lease
    }

    /// True if no failover loses an acknowledged write.
    pub(crate) fn keeps_writes(self) -> bool {
        self.lag_limit.is_none() && !self.falls_back
    }

    /// The number of nodes that must have joined an epoch before its primary is chosen. One of them has each write with
    /// enough copies.
    pub fn joined(self, nodes: NodeId) -> usize {
        match self.lag_limit {
            Some(_) => 1,
            None => usize::from(nodes) - self.copies.among(nodes) + 1,
        }
    }
}
