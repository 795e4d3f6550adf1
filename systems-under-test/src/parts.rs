//! Building blocks shared by several systems.

pub(crate) mod alarm;
pub mod asker;
pub(crate) mod boxed;
pub(crate) mod by_node;
pub(crate) mod bytewise;
pub(crate) mod catch_up;
pub mod cells;
pub(crate) mod checksum;
pub(crate) mod defects;
pub mod epoch;
pub(crate) mod events;
pub(crate) mod explored;
pub(crate) mod glossary;
pub(crate) mod held;
pub mod journal;
pub mod link;
pub(crate) mod node_set;
pub mod packet;
pub mod process;
pub mod read_ages;
pub mod replicated_log;
pub mod route;
pub mod store;
pub(crate) mod summary;
pub(crate) mod terms;
pub mod twins;
pub(crate) mod unhashed;

/// The number of requests that a node works on at a time. It leaves room for 2,000 concurrent clients and a retry of each.
pub(crate) const MAX_PENDING: usize = 4_096;
