//! The options that several subcommands share, and the systems that they select. `list` prints the valid names.

pub(crate) mod durations;
pub(crate) mod limits;
pub(crate) mod list;
pub(crate) mod real;
pub(crate) mod regions;
pub(crate) mod seeds;
pub(crate) mod selection;
pub(crate) mod suite;
