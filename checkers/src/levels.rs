//! The **consistency levels**: the promise of each, the stronger levels that imply it, and the anomalies that rule it
//! out.
//!
//! ```text
//!                        strict-serializable ─────────────────────────────► linearizable
//!             ┌──────────────────┴────────┐                                     │
//!   strong-snapshot-isolation   strong-session-serializable ────────────────► sequential
//!             └─────────┬─────────────────┤                                ┌────┴─────┐
//!     strong-session-snapshot-isolation   │       ┌───── causal-convergence       causal-memory
//!             │         └─────────────────┼───────┤              └────┬───────────┘   │
//!             │                     serializable  │                 causal           pram
//!             │         ┌───────────┬─────┘       │             ┌─────┴────┐  ┌───────┘
//!       snapshot-isolation     update-    repeatable-read       │  the four session
//!      ┌──────────┼──────┐  serializable          │             │      guarantees
//!  parallel-SI  prefix  forward-consistent-view   │             │
//!    │    └───┬───┘              │                │             │
//!    │  causal-cerone     consistent-view         │             │
//!  update-    │             │         └───────────┤             │
//!  atomic     │        monotonic-view       cursor-stability    │
//!    └── read-atomic ─ monotonic-atomic-view ─┘                 │
//!                             └─────── read-committed ──────────┘
//!                                     read-uncommitted
//! ```
//!
//! The diagram shows the main implications; the table below is complete.
//!
//! *Sources:* Adya, "Weak Consistency" (1999), for the levels PL-1 to PL-3 and the anomalies G0 to G2; Cerone, Bernardi
//! & Gotsman (CONCUR 2015) for the axioms of read atomic to serializable; Bailis et al. (VLDB 2014) for read atomic and
//! monotonic atomic view; Daudjee & Salem (VLDB 2006) for strong-session levels; Terry et al. (1994) for the session
//! guarantees; Bouajjani et al. (POPL 2017) for the three causal levels; Herlihy & Wing (1990) for linearizability. The
//! names and the lattice of the transactional levels follow Elle.

/// A promise about the values that clients of a system can observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[allow(missing_docs, reason = "Level::summary says what each is")]
pub enum Level {
    ReadUncommitted,
    ReadCommitted,
    MonotonicView,
    MonotonicSnapshotRead,
    CursorStability,
    ConsistentView,
    ForwardConsistentView,
    MonotonicAtomicView,
    RepeatableRead,
    ReadAtomic,
    UpdateAtomic,
    CausalCerone,
    Prefix,
    ParallelSnapshotIsolation,
    SnapshotIsolation,
    UpdateSerializable,
    Serializable,
    StrongSessionReadUncommitted,
    StrongSessionReadCommitted,
    StrongSessionSnapshotIsolation,
    StrongSessionSerializable,
    StrongReadUncommitted,
    StrongReadCommitted,
    StrongSnapshotIsolation,
    StrictSerializable,
    Eventual,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Pram,
    Causal,
    CausalConvergence,
    CausalMemory,
    Sequential,
    Linearizable,
}

use Level::*;

/// A level, its name, its promise, and the strongest levels that it implies.
type Row = (Level, &'static str, &'static str, &'static [Level]);

#[rustfmt::skip]
const TABLE: [Row; 36] = [
    // Adya's transactional levels, defined by the cycles that they forbid.
    (ReadUncommitted, "read-uncommitted", "Transactions never overwrite each other's writes in a cycle (PL-1).", &[]),
    (ReadCommitted, "read-committed", "No transaction reads aborted or intermediate values, and information never flows in a cycle (PL-2).", &[ReadUncommitted]),
    (MonotonicView, "monotonic-view", "Once a transaction has seen the effects of another, it continues to see them (PL-2L).", &[ReadCommitted]),
    (MonotonicSnapshotRead, "monotonic-snapshot-read", "Each read uses a snapshot, and the snapshots within a transaction never go back in time (PL-MSR).", &[ReadCommitted]),
    (CursorStability, "cursor-stability", "No other transaction writes an item between a transaction's read and its write of it: no lost updates (PL-CS).", &[ReadCommitted]),
    (ConsistentView, "consistent-view", "A transaction sees all or none of the effects of another, and nothing that depends on effects it missed (PL-2+).", &[MonotonicView, CursorStability]),
    (ForwardConsistentView, "forward-consistent-view", "A consistent view that may include transactions committed after this one started (PL-FCV).", &[ConsistentView]),
    (MonotonicAtomicView, "monotonic-atomic-view", "After a transaction has seen one effect of another, it sees all of them.", &[ReadCommitted]),
    (RepeatableRead, "repeatable-read", "Serializable for single items; only reads by predicate may be inconsistent (PL-2.99).", &[CursorStability, MonotonicAtomicView]),
    (ReadAtomic, "read-atomic", "A transaction sees all or none of the writes of another, and its own writes.", &[MonotonicAtomicView]),
    (UpdateAtomic, "update-atomic", "Read atomic without lost updates.", &[ReadAtomic]),
    (CausalCerone, "causal-cerone", "Transactional causal consistency: read atomic, and a transaction also sees what the transactions that it sees have seen.", &[ReadAtomic]),
    (Prefix, "prefix", "Each transaction sees a prefix of a single commit order.", &[CausalCerone]),
    (ParallelSnapshotIsolation, "parallel-snapshot-isolation", "Causal, without lost updates; independent transactions may be seen in different orders (long fork).", &[CausalCerone, UpdateAtomic]),
    (SnapshotIsolation, "snapshot-isolation", "Each transaction reads from a snapshot, and of two concurrent transactions that write the same item, one aborts (PL-SI).", &[ForwardConsistentView, MonotonicSnapshotRead, MonotonicAtomicView, ParallelSnapshotIsolation, Prefix]),
    (UpdateSerializable, "update-serializable", "Transactions that write are serializable, also with any single read-only transaction, but not necessarily with several (PL-3U).", &[ForwardConsistentView]),
    (Serializable, "serializable", "Equivalent to running the transactions one after another (PL-3).", &[RepeatableRead, UpdateSerializable, SnapshotIsolation]),
    // The same levels with session order or real-time order added.
    (StrongSessionReadUncommitted, "strong-session-read-uncommitted", "Read uncommitted, in an order that respects the order of each session.", &[ReadUncommitted]),
    (StrongSessionReadCommitted, "strong-session-read-committed", "Read committed, in an order that respects the order of each session.", &[ReadCommitted, StrongSessionReadUncommitted]),
    (StrongSessionSnapshotIsolation, "strong-session-snapshot-isolation", "Snapshot isolation; each snapshot includes all earlier transactions of its session.", &[SnapshotIsolation, StrongSessionReadCommitted, CausalConvergence]),
    (StrongSessionSerializable, "strong-session-serializable", "Serializable, in an order that respects the order of each session.", &[Serializable, StrongSessionSnapshotIsolation, Sequential]),
    (StrongReadUncommitted, "strong-read-uncommitted", "Read uncommitted, in an order that respects real time.", &[StrongSessionReadUncommitted]),
    (StrongReadCommitted, "strong-read-committed", "Read committed, in an order that respects real time.", &[StrongSessionReadCommitted, StrongReadUncommitted]),
    (StrongSnapshotIsolation, "strong-snapshot-isolation", "Snapshot isolation; each snapshot includes everything committed before the transaction started.", &[StrongSessionSnapshotIsolation, StrongReadCommitted]),
    (StrictSerializable, "strict-serializable", "Serializable, in an order that respects real time (PL-SS).", &[StrongSessionSerializable, StrongSnapshotIsolation, Linearizable]),
    // Levels of sessions, for single operations and for atomic transactions.
    (Eventual, "eventual", "Once writes stop, all replicas eventually return the same values.", &[]),
    (ReadYourWrites, "read-your-writes", "A session sees its own writes.", &[]),
    (MonotonicReads, "monotonic-reads", "A session never sees an older state than it has seen before.", &[]),
    (MonotonicWrites, "monotonic-writes", "All sessions see the writes of a session in their order.", &[]),
    (WritesFollowReads, "writes-follow-reads", "A session that sees a write also sees what its writer had read before.", &[]),
    (Pram, "pram", "Each session sees its own writes, and those of every other session in their order.", &[ReadYourWrites, MonotonicReads, MonotonicWrites]),
    (Causal, "causal", "A session that sees a write also sees the writes that it depends on.", &[ReadYourWrites, WritesFollowReads, ReadCommitted]),
    (CausalConvergence, "causal-convergence", "Causal, and all sessions agree on one order of concurrent writes.", &[Causal, MonotonicReads, MonotonicWrites, CausalCerone]),
    (CausalMemory, "causal-memory", "Causal, and each session sees all writes in one order that never changes.", &[Causal, Pram]),
    (Sequential, "sequential", "Equivalent to running all operations one after another, those of each session in order.", &[CausalMemory, CausalConvergence, Serializable]),
    (Linearizable, "linearizable", "Each operation takes effect at one instant between its invocation and its completion.", &[Sequential, Eventual]),
];

/// Alternative names that [`Level::from_name`] accepts.
const ALIASES: [(&str, Level); 17] = [
    ("PL-1", ReadUncommitted),
    ("PL-2", ReadCommitted),
    ("PL-2L", MonotonicView),
    ("PL-MSR", MonotonicSnapshotRead),
    ("PL-CS", CursorStability),
    ("PL-2+", ConsistentView),
    ("PL-FCV", ForwardConsistentView),
    ("PL-2.99", RepeatableRead),
    ("PL-SI", SnapshotIsolation),
    ("PL-3U", UpdateSerializable),
    ("PL-3", Serializable),
    ("conflict-serializable", Serializable),
    ("PL-SS", StrictSerializable),
    ("strong-serializable", StrictSerializable),
    ("transactional-causal", CausalCerone),
    ("strong-session-PL-2", StrongSessionReadCommitted),
    ("strong-PL-2", StrongReadCommitted),
];

impl Level {
    /// All levels: the transactional ones first, weakest first, then those of single objects.
    pub const ALL: [Level; 36] = {
        let mut all = [ReadUncommitted; 36];
        let mut at = 0;
        while at < all.len() {
            all[at] = TABLE[at].0;
            at += 1;
        }
        all
    };

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.row().1
    }

    /// The promise in one sentence.
    pub fn summary(self) -> &'static str {
        self.row().2
    }

    /// Looks up a level by its name or an alternative one (`PL-3`, `strong-serializable`).
    pub fn from_name(name: &str) -> Option<Level> {
        let named = Level::ALL.into_iter().find(|level| level.name() == name);
        named.or_else(|| ALIASES.iter().find(|(alias, _)| *alias == name).map(|(_, level)| *level))
    }

    /// True for levels of transactions, false for levels of operations on single objects.
    pub fn is_transactional(self) -> bool {
        self <= StrictSerializable
    }

    /// True if the level orders non-overlapping operations of different sessions.
    pub fn is_about_real_time(self) -> bool {
        matches!(
            self,
            StrongReadUncommitted | StrongReadCommitted | StrongSnapshotIsolation | StrictSerializable | Linearizable
        )
    }

    /// True if the level is defined by the order of each session, and not by real time.
    pub(crate) fn is_about_sessions(self) -> bool {
        self >= StrongSessionReadUncommitted && self != Eventual && !self.is_about_real_time()
    }

    /// True if every history that satisfies this level also satisfies `other`.
    pub fn implies(self, other: Level) -> bool {
        self == other || self.row().3.iter().any(|below| below.implies(other))
    }

    fn row(self) -> &'static Row {
        &TABLE[self as usize]
    }
}

/// The weakest levels that an anomaly rules out, or an empty slice for names that no level forbids.
///
/// Besides Adya's and Elle's anomalies, the table has cycle shapes that violate levels with atomic visibility
/// (`transactions/shapes.rs` explains them). Causal convergence has one order of all transactions that includes session
/// order and read dependencies, so it forbids every such cycle. For atomic transactions, sequential equals
/// strong-session serializable, and linearizable equals strict serializable.
pub fn weakest_ruled_out(anomaly: &str) -> &'static [Level] {
    match anomaly {
        "G0" | "duplicate-elements" | "cyclic-versions" => &[ReadUncommitted],
        "G0-process" => &[StrongSessionReadUncommitted, CausalConvergence],
        "G0-realtime" => &[StrongReadUncommitted, Linearizable],
        "G1a" | "G1b" | "G1c" | "dirty-update" | "incompatible-order" | "future-read" | "garbage-read" => {
            &[ReadCommitted]
        }
        "G1c-process" => &[StrongSessionReadCommitted, CausalConvergence],
        "G1c-realtime" => &[StrongReadCommitted, Linearizable],
        "internal" => &[ReadAtomic],
        // Any version order leaves either a G-single or a cycle of read and overwrite dependencies.
        "fractured-read" => &[ReadAtomic, ConsistentView, RepeatableRead],
        "non-monotonic-read" => &[MonotonicAtomicView, MonotonicView, MonotonicSnapshotRead],
        "lost-update" | "G-cursor" => &[CursorStability, UpdateAtomic, Sequential],
        "fractured-update" => &[UpdateAtomic, Sequential],
        "G-update" => &[UpdateSerializable, Sequential],
        "causality-violation" => &[CausalCerone],
        "causality-violation-process" => &[CausalConvergence],
        "long-fork" | "non-prefix-read" => &[Prefix],
        "G-single-item" => &[ConsistentView, RepeatableRead, ParallelSnapshotIsolation, Sequential],
        "G-nonadjacent-item" => &[SnapshotIsolation, RepeatableRead, Sequential],
        "G-single-item-process" | "G-nonadjacent-item-process" => &[StrongSessionSnapshotIsolation, Sequential],
        "G-single-item-realtime" | "G-nonadjacent-item-realtime" => &[StrongSnapshotIsolation, Linearizable],
        "G2-item" => &[RepeatableRead, Sequential],
        "G2-item-process" => &[StrongSessionSerializable, Sequential],
        "G2-item-realtime" => &[StrictSerializable, Linearizable],
        _ => &[],
    }
}

/// The levels that these anomalies rule out, weakest first.
pub fn ruled_out<'a>(anomalies: impl IntoIterator<Item = &'a str>) -> Vec<Level> {
    let weakest: Vec<Level> = anomalies.into_iter().flat_map(weakest_ruled_out).copied().collect();
    Level::ALL.into_iter().filter(|level| weakest.iter().any(|broken| level.implies(*broken))).collect()
}

/// Returns those of the given levels that no other one of them implies.
pub fn strongest(remaining: &[Level]) -> Vec<Level> {
    let is_topped = |level: Level| remaining.iter().any(|other| *other != level && other.implies(level));
    remaining.iter().copied().filter(|level| !is_topped(*level)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_level_has_a_unique_name_and_its_own_row() {
        for (at, (level, name, summary, below)) in TABLE.iter().enumerate() {
            assert_eq!(*level as usize, at);
            assert_eq!(Level::from_name(name), Some(*level));
            assert!(summary.ends_with('.'));
            assert!(below.iter().all(|below| !below.implies(*level)), "{name} is in a circle");
        }
    }

    #[test]
    fn anomalies_rule_out_the_expected_number_of_levels() {
        let counts = [("G0", 25), ("G1c", 22), ("G1c-process", 6), ("internal", 11), ("lost-update", 13)];
        let more = [("G-single-item", 11), ("G-nonadjacent-item", 7), ("G2-item", 4), ("G2-item-realtime", 1)];
        for (anomaly, count) in counts.into_iter().chain(more) {
            let out = ruled_out([anomaly]);
            assert_eq!(out.iter().filter(|level| level.is_transactional()).count(), count, "{anomaly}: {out:?}");
        }
    }

    #[test]
    fn write_skew_leaves_snapshot_isolation() {
        let out = ruled_out(["G2-item"]);
        let left: Vec<Level> = Level::ALL.into_iter().filter(|l| l.is_transactional() && !out.contains(l)).collect();
        assert_eq!(strongest(&left), [UpdateSerializable, StrongSnapshotIsolation]);
    }
}
