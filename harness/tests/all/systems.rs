//! Tests of the built-in systems: their claims hold, and their planted defects are found.

mod bft_kv;
mod bounded_staleness;
mod clocks;
mod explore;
mod journal;
mod lemmas;
mod lock_service;
mod multi_primary;
mod pairings;
mod paxos_kv;
mod planted_violations;
mod primary_replica;
mod quorum_cache;
mod quorum_transfers;
mod quorums;
mod raft_kv;
mod rollouts;
mod scripted;
mod service_tiers;
mod slow_clusters;
mod two_phase_commit;
