//! The runtime of the built-in systems. Each node is a [`Protocol`], a state machine without I/O.
//!
//! ```text
//!                ┌─► driver    a socket, a clock and a journal    run, compare
//!   Protocol ────┤
//!                └─► stepped   a value that can be copied         explore
//! ```
//!
//! Both pass each step to the [`proof`] of the protocol.

mod context;
pub(crate) mod decide;
pub(crate) mod driver;
pub(crate) mod epoch;
pub(crate) mod journal;
pub(crate) mod link;
pub(crate) mod packet;
pub(crate) mod process;
pub(crate) mod proof;
mod protocol;
mod recorder;
pub(crate) mod stepped;
pub(crate) mod storage;
pub(crate) mod transport;
pub(crate) mod tuning;

use crate::system::{FaultName, Properties};

pub(crate) use context::{Context, Host};
pub(crate) use protocol::{Boot, Durability, LAZY_SYNC, Needs, Protocol};

/// The number of requests that a node works on at a time. It leaves room for 2,000 concurrent clients and a retry of each.
pub(crate) const MAX_PENDING: usize = 4_096;

/// The properties that every system has through this runtime.
pub(crate) fn properties() -> Properties {
    Properties {
        // Every datagram has a checksum.
        endures: vec![FaultName::Corrupt],
        // There are no connections.
        never_meets: vec![FaultName::Stall, FaultName::Reset],
        most_nodes: process::MAX_NODES,
        shares_runtime: true,
        ..Properties::default()
    }
}
