//! Services that know nothing of the simulation in which `tests/` runs them.

pub mod catalog;
pub mod ledger;
