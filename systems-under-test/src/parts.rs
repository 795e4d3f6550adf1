//! Building blocks shared by several systems.

pub mod asker;
pub(crate) mod by_node;
pub mod cells;
pub mod epoch;
pub mod journal;
pub mod link;
pub mod packet;
pub mod process;
pub mod read_ages;
pub mod replicated_log;
pub mod store;
pub mod twins;
