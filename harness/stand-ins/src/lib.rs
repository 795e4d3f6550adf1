//! Imitations of services that a tested service depends on. Each runs as a node of the simulation, with faults of its own.
//!
//! Tests use them through `shakedown::stand_ins`. Each has a feature, so that a test compiles only the ones that it uses.

#[cfg(feature = "cache")]
mod cache;
#[cfg(feature = "database")]
mod database;
#[cfg(feature = "object-store")]
mod object_store;

#[cfg(feature = "cache")]
pub use cache::Cache;
#[cfg(feature = "database")]
pub use database::Database;
#[cfg(feature = "object-store")]
pub use object_store::ObjectStore;
