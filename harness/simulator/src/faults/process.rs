//! Faults that stop, suspend, replace or duplicate a process.

mod graceful_stop;
pub(crate) mod pause;
pub(crate) mod rollout;
pub(crate) mod stop;
pub(crate) mod twin;

pub use graceful_stop::GracefulStop;
