//! Invariants that several systems have, and their building blocks.

pub(crate) mod by_node;
pub(crate) mod catch_up;
pub(crate) mod events;
pub(crate) mod log;
pub(crate) mod read_ages;
pub(crate) mod twins;
