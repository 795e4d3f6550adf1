//! The built-in systems of Shakedown. Each implements [`system::System`], as a service of your own does.
//!
//! Each is a folder with a pure state machine, and a `node.rs` that connects it to the one driver. In the source, read
//! `consensus/raft.rs` first, and then `stores/raft_kv.rs`, the store on top of it.
//!
//! | folder | content |
//! | --- | --- |
//! | `stores`, `transactions`, `services` | the systems |
//! | `consensus` | Raft, Paxos and PBFT |
//! | `runtime` | the node loop, the journal, packets and the tuning |
//! | `clients`, `invariants`, `description` | parts that several systems share |
//! | `explorer` | tries every order of events in a small cluster |

#![warn(unreachable_pub)]

mod clients;
mod consensus;
mod description;
pub mod explorer;
mod invariants;
mod runtime;
pub mod services;
pub mod stores;
pub mod transactions;

#[doc(no_inline)]
pub use shakedown_system as system;

#[doc(inline)]
pub use services::lock_service::LockService;
#[doc(inline)]
pub use services::service_tiers::ServiceTiers;
#[doc(inline)]
pub use stores::bft_kv::BftKv;
#[doc(inline)]
pub use stores::clocks::Clocks;
#[doc(inline)]
pub use stores::multi_primary::MultiPrimary;
#[doc(inline)]
pub use stores::paxos_kv::PaxosKv;
#[doc(inline)]
pub use stores::primary_replica::PrimaryReplica;
#[doc(inline)]
pub use stores::quorum_cache::QuorumCache;
#[doc(inline)]
pub use stores::raft_kv::RaftKv;
#[doc(inline)]
pub use transactions::saga::Sagas;
#[doc(inline)]
pub use transactions::two_phase_commit::TwoPhaseCommit;
