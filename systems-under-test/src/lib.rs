//! The API that a system under test implements ([`system`]), and the built-in systems.
//!
//! The built-in systems use only this API. Each is a folder with a pure state machine and a thin node loop that
//! connects it to its [`system::Node`]. Read [`system`] first, then [`raft`], the consensus protocol on its own, and
//! [`raft_kv`], the store on top of it. [`parts`] holds shared components: the journal, the packet format, and a
//! key-value store over a replicated log.

pub mod bft_kv;
pub mod clocks;
pub mod lock_service;
pub mod multi_primary;
pub mod parts;
pub mod paxos;
pub mod paxos_kv;
pub mod pbft;
pub mod primary_replica;
pub mod quorum_cache;
pub mod raft;
pub mod raft_kv;
pub mod saga;
pub mod service_tiers;
pub mod two_phase_commit;

#[doc(no_inline)]
pub use shakedown_system as system;
/// The name of [`system`] in version 0.1.
#[doc(hidden)]
pub use system as door;

pub use bft_kv::BftKv;
pub use clocks::Clocks;
pub use lock_service::LockService;
pub use multi_primary::MultiPrimary;
pub use paxos_kv::PaxosKv;
pub use primary_replica::PrimaryReplica;
pub use quorum_cache::QuorumCache;
pub use raft_kv::RaftKv;
pub use saga::Sagas;
pub use service_tiers::ServiceTiers;
pub use two_phase_commit::TwoPhaseCommit;
