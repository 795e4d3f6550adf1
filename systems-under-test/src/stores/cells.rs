//! Replicated values that merge, and the client of a store that holds them. Use them where several nodes accept writes
//! of the same key.
//!
//! ```text
//!   workload ──► client ──► call ──Request──► a node, which writes a new cell and sends it to other nodes
//!                                             cell + cell ──► merged cell, in any order
//! ```
//!
//! [`version`] tells which of two writes is newer or whether they are concurrent, by totally ordered stamps or dotted
//! version vectors (Preguiça et al. 2010). [`cell`] merges them as registers, siblings, sets or counters (Shapiro et
//! al. 2011). A store decides how its nodes exchange cells.

pub mod call;
pub mod cell;
pub mod client;
pub(crate) mod explored;
pub(crate) mod message;
pub(crate) mod version;

/// The data type of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Holds {
    /// A single value; the one with the greatest stamp wins.
    Register,
    /// Concurrent values side by side, tracked with dotted version vectors.
    Siblings,
    /// Sets and counters that merge automatically (CRDTs).
    Merged,
}

/// Planted defects of merging, which each system can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Flaw {
    /// Of two values with the same time, each replica keeps its own.
    TieKeepsLocal,
    /// An element on both replicas survives, although each has seen the other's removed.
    OrsetKeepsRemoved,
}
