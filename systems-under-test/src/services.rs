//! Services that are no stores: a lock with its resource, and tiers that call each other.

pub mod lock_service;
pub(crate) mod service_tiers;
