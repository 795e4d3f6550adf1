//! The modes of the store, with the guarantees that each claims.

use shakedown_checkers::{Claim, Level, Rule};
use shakedown_workloads::transactional::KEYS_COMMITTED;

use crate::system::Mode;

use super::presumption::Presumption;

/// The commitment protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Protocol {
    /// Two-phase commit: the coordinator decides alone.
    TwoPhase(Presumption),
    /// Three-phase commit: the coordinator decides once all participants know that all voted yes, and the participants
    /// decide if it is dead (Skeen 1981).
    ThreePhase,
    /// The first decision in a replicated log wins (Ongaro & Ousterhout 2014).
    ReplicatedLog,
    /// Paxos Commit: a majority of acceptors agrees on each vote (Gray & Lamport 2006).
    PaxosCommit,
}

impl Protocol {
    /// Returns true if participants force a record of this outcome and acknowledge it.
    pub(crate) fn acknowledges(self, commit: bool) -> bool {
        match self {
            Protocol::TwoPhase(presumption) => presumption.acknowledges(commit),
            Protocol::ThreePhase | Protocol::ReplicatedLog | Protocol::PaxosCommit => true,
        }
    }

    /// Returns true if the coordinator writes a record of this outcome: a commit if `commit` is set, else an abort.
    pub(crate) fn is_logged(self, commit: bool) -> bool {
        match self {
            Protocol::TwoPhase(presumption) => commit || presumption != Presumption::Abort,
            Protocol::ThreePhase | Protocol::ReplicatedLog | Protocol::PaxosCommit => false,
        }
    }

    /// Returns true if the coordinator makes its record of this outcome durable before it sends the outcome.
    pub(crate) fn forces(self, commit: bool) -> bool {
        matches!(self, Protocol::TwoPhase(presumption) if presumption.forces(commit))
    }

    /// Returns true if the coordinator records the participants before it asks for votes.
    pub(crate) fn collects(self) -> bool {
        matches!(self, Protocol::TwoPhase(presumption) if presumption.collects())
    }
}

/// The concurrency control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Isolation {
    /// Strict two-phase locking.
    Locks,
    /// Only writers lock. Readers see the latest committed value of each shard.
    UnlockedReads,
    /// Readers see a snapshot. Of two concurrent writers of a key, the first to commit wins.
    Snapshots,
}

/// The settings of a mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// The commitment protocol.
    pub protocol: Protocol,
    /// The concurrency control.
    pub isolation: Isolation,
    /// Participants in doubt also ask each other for the decision.
    pub is_cooperative: bool,
    /// Participants abort on their own after waiting too long for a decision.
    pub is_heuristic: bool,
    /// Participants that have only read release their locks when they vote, and don't need the decision.
    pub read_only_votes: bool,
    /// Writes are sent, and their locks taken, only with the request to vote.
    pub has_late_locks: bool,
}

impl Settings {
    const fn new(protocol: Protocol) -> Settings {
        Settings {
            protocol,
            isolation: Isolation::Locks,
            is_cooperative: false,
            is_heuristic: false,
            read_only_votes: false,
            has_late_locks: false,
        }
    }

    const fn cooperative(self) -> Settings {
        Settings { is_cooperative: true, ..self }
    }

    /// Returns true if old versions are kept for snapshot reads.
    pub(crate) fn keeps_versions(self) -> bool {
        self.isolation == Isolation::Snapshots
    }
}

/// The guarantee of every mode in which participants never decide on their own.
pub const ATOMIC_COMMITMENT: Rule = Rule {
    name: "atomic-commitment",
    summary: "all participants of a transaction reach the same outcome, and commit only if all voted yes (AC1 to AC5)",
};

const ATOMIC: Claim = Claim::Rule(ATOMIC_COMMITMENT);
const STRICT: &[Claim] = &[Claim::Level(Level::StrictSerializable), ATOMIC];
const SNAPSHOT: &[Claim] = &[Claim::Level(Level::SnapshotIsolation), ATOMIC];
const ONE_MOMENT: &[Claim] = &[Claim::Level(Level::Prefix), Claim::Level(Level::CursorStability), ATOMIC];
const COMMITTED: &[Claim] = &[Claim::Level(Level::ReadCommitted), ATOMIC];
const ON_EACH_KEY: &[Claim] = &[Claim::Rule(KEYS_COMMITTED)];

const ABORT: Settings = Settings::new(Protocol::TwoPhase(Presumption::Abort));
const COMMIT: Settings = Settings::new(Protocol::TwoPhase(Presumption::Commit));
const NOTHING: Settings = Settings::new(Protocol::TwoPhase(Presumption::Nothing));

const fn mode(name: &'static str, summary: &'static str, claims: &'static [Claim], value: Settings) -> Mode<Settings> {
    Mode { name, summary, claims, value }
}

/// All modes; the first is the default.
pub const MODES: &[Mode<Settings>] = &[
    mode("presumed-abort", "no record means aborted; participants block while the coordinator is down", STRICT, ABORT),
    mode("presumed-nothing", "every outcome is recorded; participants acknowledge it", STRICT, NOTHING),
    mode("presumed-commit", "no record means committed; commits need no acknowledgements", STRICT, COMMIT),
    mode(
        "presumed-abort-cooperative",
        "participants in doubt ask each other; otherwise as presumed-abort, which blocks more",
        STRICT,
        ABORT.cooperative(),
    ),
    mode(
        "presumed-nothing-cooperative",
        "participants in doubt ask each other; otherwise as presumed-nothing",
        STRICT,
        NOTHING.cooperative(),
    ),
    mode(
        "presumed-commit-cooperative",
        "participants in doubt ask each other; otherwise as presumed-commit",
        STRICT,
        COMMIT.cooperative(),
    ),
    mode(
        "heuristic",
        "participants in doubt abort after a while; others may have committed, so only single keys are consistent",
        ON_EACH_KEY,
        Settings { is_heuristic: true, ..ABORT },
    ),
    mode(
        "three-phase",
        "participants can decide on their own; they continue without a dead coordinator, which is wrong if it only seems dead",
        STRICT,
        Settings::new(Protocol::ThreePhase),
    ),
    mode(
        "raft-coordinator",
        "decisions go into a replicated log; the first one wins, so a majority of nodes is enough to decide",
        STRICT,
        Settings::new(Protocol::ReplicatedLog),
    ),
    mode(
        "paxos-commit",
        "a majority agrees on each vote; its acceptors need no log",
        STRICT,
        Settings::new(Protocol::PaxosCommit),
    ),
    mode(
        "read-only-vote",
        "readers unlock at their vote; all locks are taken before the first vote",
        STRICT,
        Settings { read_only_votes: true, ..ABORT },
    ),
    mode(
        "late-locks",
        "write locks are taken with the vote; others may have released theirs by then, as in read-only-vote",
        ONE_MOMENT,
        Settings { read_only_votes: true, has_late_locks: true, ..ABORT },
    ),
    mode(
        "unlocked-reads",
        "reads take no locks; they may see half of a transaction",
        COMMITTED,
        Settings { isolation: Isolation::UnlockedReads, ..ABORT },
    ),
    mode(
        "mvcc-snapshot",
        "reads see a snapshot of all shards; concurrent transactions may each change what the other has read",
        SNAPSHOT,
        Settings { isolation: Isolation::Snapshots, ..ABORT },
    ),
];
