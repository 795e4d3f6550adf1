//! Building blocks shared by several systems.

pub(crate) mod alarm;
pub mod asker;
pub(crate) mod boxed;
pub(crate) mod by_node;
pub(crate) mod bytewise;
pub mod cells;
pub(crate) mod checksum;
pub(crate) mod defects;
pub mod epoch;
pub(crate) mod events;
pub mod journal;
pub mod link;
pub(crate) mod node_set;
pub mod packet;
pub mod process;
pub mod read_ages;
pub mod replicated_log;
pub mod store;
pub mod twins;
