//! The replicated key-value stores. Those with a log share [`store`], and those without a leader share [`cells`].

pub mod bft_kv;
pub mod cells;
pub mod clocks;
pub mod multi_primary;
pub mod paxos_kv;
pub mod primary_replica;
pub mod quorum_cache;
pub mod raft_kv;
pub mod store;
