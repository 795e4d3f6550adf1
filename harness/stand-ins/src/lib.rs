//! The services that a service under test depends on, imitated or real. Each runs as a simulated node with its own faults.
//!
//! Tests use them through `shakedown::stand_ins`. Each has a Cargo feature, so that a test compiles only those it uses.

#![warn(unreachable_pub)]

#[cfg(feature = "cache")]
mod cache;
#[cfg(feature = "object-store")]
mod object_store;
#[cfg(all(unix, any(feature = "postgres", feature = "redis")))]
mod servers;

#[cfg(feature = "cache")]
pub use cache::Cache;
#[cfg(feature = "object-store")]
pub use object_store::ObjectStore;
#[cfg(all(unix, any(feature = "postgres", feature = "redis")))]
pub use servers::*;
