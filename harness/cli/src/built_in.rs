//! Connects the built-in systems to the engine: which workloads each one serves, and the exploration of small clusters.
//! The generic code of the engine is compiled for these systems here, once.

pub mod explore;
mod pairings;

pub(crate) use pairings::AIMED_RUNS;
pub use pairings::{modes_of_defects, pairings, pairings_with};
pub use shakedown_systems::services::lock_service::LOCK_SERVER;
pub(crate) use shakedown_systems::stores::quorum_cache::quorums::FORMS as QUORUM_FORMS;
