//! What `shakedown compare` needs to know about a mode, beyond its [`Properties`](super::Properties).

use std::time::Duration;

use super::paths::Paths;
use super::tuning::Switch;

/// The design of a system in one mode. By default, a comparison measures only what clients see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Design {
    /// The mechanism in which the modes differ.
    pub mechanism: Option<Mechanism>,
    /// Set if all nodes agree on one log.
    pub consensus: Option<Consensus>,
    /// The role that goes to the node whose election timeout ends first, so that a fast clock decides who leads.
    pub elected_role: Option<&'static str>,
    /// True if rollouts are compared in this mode instead of the first one.
    pub suits_rollouts: bool,
    /// The silence after which a node replaces its leader, on its own clock. A comparison sets the rate of the clocks so
    /// that this time is the same for all modes.
    pub detects_after: Option<Duration>,
    /// True if a comparison cannot set the time to detect a failure.
    pub has_fixed_timers: bool,
    /// True if a client never asks another node than its first.
    pub has_fixed_clients: bool,
    /// The choices of the implementation that a comparison cannot make equal, and shows instead.
    pub constants: &'static [Constant],
    /// The switches that the system obeys. The search draws them, together with those that concern all clients.
    pub switches: &'static [Switch],
    /// What reads and writes wait for.
    pub paths: Option<Paths>,
}

/// A choice of an implementation that may change its figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Constant {
    /// The beginning of a clause, and the time on the system's clock that completes it.
    Time(&'static str, Duration),
    /// A name and its number.
    Count(&'static str, u64),
    /// A whole clause.
    Behaviour(&'static str),
}

/// A mechanism that has failures, figures or examples of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mechanism {
    /// Nodes compete for a lock. The server and the resource get a node each, so that either can fail alone.
    Lock {
        /// The name of the node that grants the lock.
        server: &'static str,
        /// The name of the node that the lock protects.
        resource: &'static str,
    },
    /// A replica takes over from a primary. The last node is a witness without data, which chooses it.
    Failover {
        /// The figure that counts lost writes, including those that were overwritten later.
        lost_writes: &'static str,
        /// True if a write waits for a majority of the copies.
        waits_for_majority: bool,
    },
    /// All nodes accept writes, and resolve their conflicts.
    ConflictResolution,
    /// The stamps of clocks order the writes.
    Timestamps,
    /// Reads and writes wait for some of the replicas.
    Quorums {
        /// The number of replicas that store a write before it is acknowledged.
        write: u32,
    },
    /// A coordinator collects votes, and its death may block the participants.
    AtomicCommit {
        /// The event of a coordinator that has all votes, and has not decided yet.
        all_voted: &'static str,
        /// The figure of the longest time for which a participant was blocked, in nanoseconds.
        blocked: &'static str,
    },
    /// Each step commits on its own without locks, and an orchestrator compensates the steps of a failed transaction.
    Compensation,
}

/// The faulty nodes in spite of which the others agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Consensus {
    /// Fewer than half of the nodes may stop.
    CrashTolerant,
    /// Fewer than a third of the nodes may lie.
    Byzantine,
}

impl Design {
    /// A design with this mechanism.
    pub fn new(mechanism: Mechanism) -> Design {
        Design { mechanism: Some(mechanism), ..Design::default() }
    }

    /// Sets [`Design::consensus`].
    #[must_use]
    pub fn with_consensus(self, consensus: Consensus) -> Design {
        Design { consensus: Some(consensus), ..self }
    }

    /// Sets [`Design::elected_role`].
    #[must_use]
    pub fn electing(self, role: &'static str) -> Design {
        Design { elected_role: Some(role), ..self }
    }

    /// Sets [`Design::detects_after`].
    #[must_use]
    pub fn detecting_after(self, time: Duration) -> Design {
        Design { detects_after: Some(time), ..self }
    }

    /// Sets [`Design::constants`].
    #[must_use]
    pub fn with_constants(self, constants: &'static [Constant]) -> Design {
        Design { constants, ..self }
    }

    /// Sets [`Design::switches`].
    #[must_use]
    pub fn with_switches(self, switches: &'static [Switch]) -> Design {
        Design { switches, ..self }
    }

    /// Sets [`Design::paths`].
    #[must_use]
    pub fn with_paths(self, paths: Paths) -> Design {
        Design { paths: Some(paths), ..self }
    }

    /// Sets [`Design::suits_rollouts`].
    #[must_use]
    pub fn for_rollouts(self) -> Design {
        Design { suits_rollouts: true, ..self }
    }

    /// Sets [`Design::has_fixed_clients`].
    #[must_use]
    pub fn with_fixed_clients(self, has_fixed_clients: bool) -> Design {
        Design { has_fixed_clients, ..self }
    }

    /// Sets [`Design::has_fixed_timers`].
    #[must_use]
    pub fn with_fixed_timers(self) -> Design {
        Design { has_fixed_timers: true, ..self }
    }

    /// True if the last node is a witness.
    pub fn has_witness(&self) -> bool {
        matches!(self.mechanism, Some(Mechanism::Failover { .. }))
    }

    /// True if nodes compete for a lock.
    pub fn has_lock(&self) -> bool {
        matches!(self.mechanism, Some(Mechanism::Lock { .. }))
    }
}
