//! Consensus protocols as pure state machines, on which several systems build.

pub(crate) mod backoff;
pub(crate) mod node_set;
pub mod paxos;
pub mod pbft;
pub mod raft;
pub mod replicated_log;
