//! The replicated key-value stores. Those with a log share [`store`], and those without a leader share [`cells`].

pub(crate) mod bft_kv;
pub(crate) mod cells;
pub(crate) mod clocks;
pub(crate) mod multi_primary;
pub(crate) mod paxos_kv;
pub(crate) mod primary_replica;
pub mod quorum_cache;
pub mod raft_kv;
pub mod store;
