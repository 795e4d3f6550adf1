//! The subcommands that work on a stored run, and the kept failures that each campaign repeats.

pub(crate) mod acceptances;
pub(crate) mod keep;
pub(crate) mod kept;
pub(crate) mod latest;
pub(crate) mod open;
pub(crate) mod replay;
pub(crate) mod report;
pub(crate) mod shrink;
#[cfg(unix)]
mod stop;
pub(crate) mod stored;
pub(crate) mod turning;
