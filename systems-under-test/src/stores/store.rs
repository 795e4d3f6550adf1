//! A key-value store over a replicated log, for systems that differ in how they replicate it.
//!
//! The system adds only the protocol between its nodes.
//!
//! - [`machine`] is the replicated state: values, and client sessions that expire by the times in the log.
//! - [`client`] implements the workloads. `call` decides when it retries, and what it concludes from a response.
//! - [`storage`] keeps log and snapshots on disk, as records with checksums. A torn end is cut off. If synced data has
//!   rotted (Alagappan et al. 2018), the node gives up its data and rejoins.

pub mod call;
pub mod client;
pub mod explored;
pub mod logs;
pub mod machine;
pub mod message;
pub mod storage;
pub(crate) mod waiting;

use crate::runtime::journal;

/// Planted defects of the store, which each system can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Flaw {
    /// A retried write is applied twice.
    NoClientSessions,
    /// Each node expires sessions by its own clock.
    SessionExpiryLocal,
    /// Snapshots do not include client sessions.
    SessionsNotInSnapshot,
    /// A client whose session was lost assumes that its write had no effect.
    LostSessionMeansUndone,
    /// The state and its applied index are not saved atomically.
    AppliedIndexApart,
    /// A defect of the journal.
    Journal(journal::Flaw),
}
