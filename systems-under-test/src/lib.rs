//! The built-in systems of Shakedown. Each implements [`system::System`], as a service of your own does.
//!
//! Each is a folder with a pure state machine and a `node.rs` that connects it to the one driver. In the
//! source, read `raft.rs` first, the consensus protocol on its own, and then `raft_kv.rs`, the store on top of it.
//! `parts.rs` lists shared components: the journal, the packet format, and a key-value store over a replicated log.

#[doc(hidden)]
pub mod bft_kv;
#[doc(hidden)]
pub mod clocks;
mod constants;
#[doc(hidden)]
pub mod lock_service;
#[doc(hidden)]
pub mod multi_primary;
#[doc(hidden)]
pub mod parts;
#[doc(hidden)]
pub mod paxos;
#[doc(hidden)]
pub mod paxos_kv;
#[doc(hidden)]
pub mod pbft;
#[doc(hidden)]
pub mod primary_replica;
#[doc(hidden)]
pub mod quorum_cache;
#[doc(hidden)]
pub mod raft;
#[doc(hidden)]
pub mod raft_kv;
mod runtime;
#[doc(hidden)]
pub mod saga;
#[doc(hidden)]
pub mod service_tiers;
#[doc(hidden)]
pub mod two_phase_commit;

#[doc(no_inline)]
pub use shakedown_system as system;
/// The name of [`system`] in version 0.1.
#[doc(hidden)]
pub use system as door;

#[doc(inline)]
pub use bft_kv::BftKv;
#[doc(inline)]
pub use clocks::Clocks;
#[doc(inline)]
pub use lock_service::LockService;
#[doc(inline)]
pub use multi_primary::MultiPrimary;
#[doc(inline)]
pub use paxos_kv::PaxosKv;
#[doc(inline)]
pub use primary_replica::PrimaryReplica;
#[doc(inline)]
pub use quorum_cache::QuorumCache;
#[doc(inline)]
pub use raft_kv::RaftKv;
#[doc(inline)]
pub use saga::Sagas;
#[doc(inline)]
pub use service_tiers::ServiceTiers;
#[doc(inline)]
pub use two_phase_commit::TwoPhaseCommit;
