//! Consensus protocols as pure state machines, on which several systems build.

pub(crate) mod backoff;
pub(crate) mod node_set;
pub(crate) mod paxos;
pub(crate) mod pbft;
pub(crate) mod raft;
pub(crate) mod replicated_log;
