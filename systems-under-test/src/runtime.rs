//! What runs the built-in systems. Each node is a [`Protocol`], a state machine without I/O.
//!
//! ```text
//!                ┌─► driver    a socket, a clock and a journal    run, compare
//!   Protocol ────┤
//!                └─► stepped   a value that can be copied         explore
//! ```

pub(crate) mod alarm;
pub(crate) mod boxed;
pub(crate) mod bytewise;
pub(crate) mod checksum;
mod context;
pub(crate) mod driver;
pub mod epoch;
pub(crate) mod held;
pub mod journal;
pub mod link;
pub mod packet;
mod protocol;
pub(crate) mod stepped;
pub(crate) mod storage;
pub(crate) mod transport;
pub(crate) mod tuning;
pub(crate) mod unhashed;

pub(crate) use context::{Context, Host};
pub(crate) use protocol::{Boot, Durability, LAZY_SYNC, Needs, Protocol};
