//! The paths of earlier releases. The root re-exports them; code of this workspace uses the present ones.

pub use crate::consensus::{paxos, pbft, raft};
pub use crate::services::{lock_service, service_tiers};
pub use crate::stores::{bft_kv, clocks, multi_primary, paxos_kv, primary_replica, quorum_cache, raft_kv};
pub use crate::system as door;
pub use crate::transactions::{saga, two_phase_commit};

/// Building blocks shared by several systems.
#[doc(hidden)]
pub mod parts {
    pub use crate::clients::{asker, route};
    pub use crate::consensus::replicated_log;
    pub use crate::invariants::{read_ages, twins};
    pub use crate::runtime::{epoch, journal, link, packet, process};
    pub use crate::stores::{cells, store};
}
