//! The settings in which the modes differ: the voters, and the protection against former holders.

use std::time::Duration;

use super::message::NodeId;

/// The nodes that grant the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Voters {
    /// The lock server alone.
    Server,
    /// A majority of all nodes. Each keeps the greatest token on its disk.
    Majority,
    /// A majority of all nodes. The last one stores tokens, but receives claims only if the others have not agreed.
    WithWitness,
    /// A majority of all nodes. The last one, an arbiter, stores no tokens.
    WithArbiter,
    /// A majority of all nodes. They store no tokens, and measure the lease by their wall clocks.
    Independent,
}

/// The policies of a mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Policy {
    /// The nodes that grant the lock.
    pub voters: Voters,
    /// The resource refuses tokens below the greatest that it has seen.
    pub checks_tokens: bool,
    /// The lock has no time limit. A silent holder is cut off from the resource before another node gets the lock.
    pub fences: bool,
}

impl Policy {
    /// A lock server. The resource accepts every token.
    pub(crate) const LEASE: Policy = Policy { voters: Voters::Server, checks_tokens: false, fences: false };
    /// The same, but the resource refuses old tokens.
    pub(crate) const LEASE_FENCED: Policy = Policy { checks_tokens: true, ..Policy::LEASE };
    /// A majority grants the lock, so no single voter is needed.
    pub(crate) const QUORUM_LOCK: Policy = Policy { voters: Voters::Majority, ..Policy::LEASE_FENCED };
    /// The last node votes only if the others have not agreed, and stores tokens.
    pub(crate) const WITNESS: Policy = Policy { voters: Voters::WithWitness, ..Policy::LEASE_FENCED };
    /// The last node votes without storing tokens, so a later holder can get a token that was already given.
    pub(crate) const ARBITER: Policy = Policy { voters: Voters::WithArbiter, ..Policy::LEASE_FENCED };
    /// Redlock (redis.io, Distributed Locks with Redis).
    pub(crate) const REDLOCK: Policy = Policy { voters: Voters::Independent, ..Policy::LEASE };
    /// Fencing by a device ("shoot the other node in the head").
    pub(crate) const STONITH: Policy = Policy { fences: true, ..Policy::LEASE };

    /// The nodes that grant the lock, if `last` is the last node.
    pub(crate) fn voters(self, last: NodeId) -> Vec<NodeId> {
        if self.voters == Voters::Server { vec![last] } else { (0..=last).collect() }
    }

    /// The node that is asked only if the others do not agree.
    pub fn spare(self, last: NodeId) -> Option<NodeId> {
        (self.voters == Voters::WithWitness).then_some(last)
    }

    /// True if a voter keeps the greatest token.
    pub(crate) fn keeps_tokens(self, is_last: bool) -> bool {
        match self.voters {
            Voters::Independent => false,
            Voters::WithArbiter => !is_last,
            Voters::Server | Voters::Majority | Voters::WithWitness => true,
        }
    }

    /// The time for which a voter grants the lock.
    pub fn lease(self) -> Duration {
        if self.fences { Duration::MAX } else { super::LEASE }
    }

    /// The time for which a holder uses the lock.
    pub fn hold(self) -> Duration {
        if self.fences { Duration::MAX } else { super::HOLD }
    }

    /// True if a claim of the mode depends on the end of leases.
    pub(crate) fn relies_on_clocks(self) -> bool {
        !self.fences && (!self.checks_tokens || self.voters == Voters::WithArbiter)
    }
}
