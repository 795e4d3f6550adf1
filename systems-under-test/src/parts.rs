//! Building blocks shared by several systems.

pub mod asker;
pub(crate) mod backoff;
pub(crate) mod by_node;
pub(crate) mod catch_up;
pub mod cells;
pub(crate) mod defects;
pub(crate) mod events;
pub(crate) mod explored;
pub(crate) mod glossary;
pub(crate) mod node_set;
pub mod process;
pub mod read_ages;
pub mod replicated_log;
pub mod route;
pub mod store;
pub(crate) mod summary;
pub mod twins;

pub use crate::runtime::{epoch, journal, link, packet};

/// The number of requests that a node works on at a time. It leaves room for 2,000 concurrent clients and a retry of each.
pub(crate) const MAX_PENDING: usize = 4_096;
