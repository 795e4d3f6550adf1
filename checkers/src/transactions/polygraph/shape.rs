//! Maps each level to a graph of dependencies that is acyclic exactly when the level holds, for some order of the
//! writers of each key.
//!
//! ```text
//!   serializable   T ──wr, ww, rw, time──► T'              one node for each transaction
//!   snapshot       C ──wr, ww, time──► S'   S ──rw──► C'   begin S ──► commit C: two rw in a row make no cycle
//!   prefix         C ──wr──► S'   C ──ww──► C'   S ──rw──► C'
//!   PSI            T ──wr, ww──► T', and no path from a writer to a reader of the version that it overwrote
//!   causal         V ──wr──► V'   A ──wr, ww──► A'   V ──► A   the same, for paths through visibility nodes V only
//!   read atomic    T ──wr, ww──► T', and a read was not overwritten by another source of the same transaction
//! ```
//!
//! *Correctness:* in abstract executions (Cerone, Bernardi & Gotsman, CONCUR 2015), a transaction reads the last write
//! among the transactions that it sees.
//! - Serializable: it sees everything before it.
//! - Snapshot isolation: it sees everything before a transaction that it sees or that writes the same key. A history
//!   violates this exactly by a cycle of `(wr ∪ ww ∪ time);rw?` (Cerone & Gotsman, JACM 2018).
//! - Prefix consistency: the same without the condition on the same key.
//! - Parallel snapshot isolation forbids exactly the cycles of wr and ww with at most one rw.
//! - Update serializability (Adya's PL-3U): the transactions that write are serializable, also together with any single
//!   read-only one.
//!
//! The begin and commit nodes follow Viper (EuroSys 2023).

use crate::levels::Level;
use crate::transactions::dependencies::{Dependency, Kind};

/// The order of time that a level respects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Time {
    None,
    Sessions,
    Real,
}

/// The meaning of an rw dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Overwritten {
    /// An edge.
    Edge,
    /// An edge for transactions that write. For others, there must be no path from the writer to the reader.
    EdgeOfWriters,
    /// There must be no path from the writer to the reader.
    NoWay,
    /// No meaning.
    Nothing,
}

/// The nodes of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Layout {
    One,
    /// Its begin and its commit.
    Snapshot,
    /// Its visibility, and its position in the order.
    Seen,
}

/// Rules about lost updates that the graph does not express.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Updates {
    Any,
    /// No write to a key comes between the read and the write of that key by one transaction.
    OfTheKey,
    /// A transaction sees all earlier writers of the keys that it writes, so it reads no version that these have
    /// overwritten.
    OfAllKeys,
    /// If a transaction reads a version, none of the transactions from which it reads other keys has overwritten that
    /// version.
    OfWhatIsSeen,
    /// The same, but only for the transactions from which it read before.
    OfWhatWasSeen,
}

/// The graph of a level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) struct Shape {
    pub layout: Layout,
    /// True if any order of writers that respects the forced orders is sufficient.
    pub is_free: bool,
    /// True if the earlier of two writers of a key commits before the later one begins.
    pub writers_exclude: bool,
    pub overwritten: Overwritten,
    pub updates: Updates,
    pub time: Time,
}

impl Shape {
    /// Returns the shape of a level, or `None` for levels that are decided by other means.
    pub(crate) fn from_level(level: Level) -> Option<Shape> {
        let one = Shape {
            layout: Layout::One,
            is_free: false,
            writers_exclude: true,
            overwritten: Overwritten::Edge,
            updates: Updates::Any,
            time: Time::None,
        };
        let snapshot = Shape { layout: Layout::Snapshot, ..one };
        let free = Shape { is_free: true, overwritten: Overwritten::Nothing, ..one };
        Some(match level {
            Level::Serializable | Level::RepeatableRead => one,
            Level::StrongSessionSerializable | Level::Sequential => Shape { time: Time::Sessions, ..one },
            Level::StrictSerializable | Level::Linearizable => Shape { time: Time::Real, ..one },
            Level::SnapshotIsolation => snapshot,
            Level::StrongSessionSnapshotIsolation => Shape { time: Time::Sessions, ..snapshot },
            Level::StrongSnapshotIsolation => Shape { time: Time::Real, ..snapshot },
            Level::Prefix => Shape { writers_exclude: false, ..snapshot },
            Level::ParallelSnapshotIsolation | Level::ConsistentView => {
                Shape { overwritten: Overwritten::NoWay, ..one }
            }
            Level::UpdateSerializable => Shape { overwritten: Overwritten::EdgeOfWriters, ..one },
            Level::CursorStability => Shape { overwritten: Overwritten::Nothing, updates: Updates::OfTheKey, ..one },
            Level::UpdateAtomic => Shape { overwritten: Overwritten::Nothing, updates: Updates::OfAllKeys, ..one },
            Level::CausalCerone => {
                Shape { layout: Layout::Seen, overwritten: Overwritten::NoWay, writers_exclude: false, ..free }
            }
            Level::ReadAtomic => Shape { updates: Updates::OfWhatIsSeen, ..free },
            Level::MonotonicAtomicView => Shape { updates: Updates::OfWhatWasSeen, ..free },
            Level::ReadCommitted => free,
            Level::StrongSessionReadCommitted => Shape { time: Time::Sessions, ..free },
            Level::StrongReadCommitted => Shape { time: Time::Real, ..free },
            _ => return None,
        })
    }

    /// The node at which a transaction sees others.
    pub(crate) fn begin(self, row: u32) -> u32 {
        if self.layout == Layout::One { row } else { 2 * row }
    }

    /// The node from which others see it.
    pub(crate) fn shown(self, row: u32) -> u32 {
        if self.layout == Layout::Snapshot { 2 * row + 1 } else { self.begin(row) }
    }

    /// The node from which it precedes other writers.
    pub(crate) fn commit(self, row: u32) -> u32 {
        if self.layout == Layout::One { row } else { 2 * row + 1 }
    }

    /// The node at which the later of two writers of a key waits for the earlier one.
    pub(crate) fn overwrites(self, row: u32) -> u32 {
        if self.writers_exclude { self.begin(row) } else { self.commit(row) }
    }

    /// The number of nodes of this many transactions.
    pub(crate) fn nodes(self, rows: u32) -> u32 {
        if self.layout == Layout::One { rows } else { 2 * rows }
    }

    /// The edges of a read.
    pub(crate) fn read(self, source: u32, reader: u32) -> impl Iterator<Item = (u32, u32)> {
        let ordered = (self.layout == Layout::Seen).then(|| (self.commit(source), self.overwrites(reader)));
        std::iter::once((self.shown(source), self.begin(reader))).chain(ordered)
    }

    /// Returns the edge of a dependency, if it has one. The nodes of the `rows` transactions are followed by the nodes
    /// of fans, and by instants from `instants` on.
    pub(crate) fn edge(
        self,
        dependency: &Dependency,
        rows: u32,
        instants: u32,
        writes: impl Fn(u32) -> bool,
    ) -> Option<(u32, u32)> {
        let Dependency { from, to, kind, .. } = *dependency;
        match kind {
            Kind::WriteWrite | Kind::Seen => Some((self.commit(from), self.overwrites(to))),
            Kind::WriteRead => Some((self.shown(from), self.begin(to))),
            Kind::Process | Kind::RealTime => Some((self.commit_or_inner(from, rows), self.begin_or_inner(to, rows))),
            Kind::ReadWrite => match self.overwritten {
                Overwritten::NoWay | Overwritten::Nothing => None,
                Overwritten::EdgeOfWriters if !writes(from) => None,
                Overwritten::Edge | Overwritten::EdgeOfWriters => {
                    Some((self.begin(from), self.commit_or_inner(to, rows)))
                }
            },
            // An edge from an instant leads to the begin of a transaction, an edge from a fan to its commit.
            Kind::Onward if from >= instants => Some((self.inner(from, rows), self.begin_or_inner(to, rows))),
            Kind::Onward if matches!(self.overwritten, Overwritten::NoWay | Overwritten::Nothing) => None,
            Kind::Onward => Some((self.inner(from, rows), self.commit_or_inner(to, rows))),
        }
    }

    /// The number that a node of a fan, or an instant, has in the graph of this level.
    fn inner(self, node: u32, rows: u32) -> u32 {
        self.nodes(rows) + node - rows
    }

    fn begin_or_inner(self, node: u32, rows: u32) -> u32 {
        if node < rows { self.begin(node) } else { self.inner(node, rows) }
    }

    fn commit_or_inner(self, node: u32, rows: u32) -> u32 {
        if node < rows { self.commit(node) } else { self.inner(node, rows) }
    }
}
