//! End-to-end tests of the command line, the built-in systems and user-defined systems. They form a single binary to
//! save link time.

mod bft_kv;
mod bounded_staleness;
mod campaign;
mod causes;
mod ci_campaigns;
mod clocks;
mod command_line;
mod custom_workloads;
mod defect_search;
mod determinism;
mod examples;
mod explore;
mod faults;
mod files;
mod histories;
mod lock_service;
mod multi_primary;
mod pairings;
mod paxos_kv;
mod planted_violations;
mod primary_replica;
mod quorum_cache;
mod raft_kv;
mod request_logs;
mod rollouts;
mod runs;
mod scripted;
mod service_mistakes;
mod service_tiers;
mod shared_runtime;
mod shrink_and_compare;
mod traces;
mod two_phase_commit;
mod user_systems;
