//! The names that messages use for a node and for one process of it.

use serde::{Deserialize, Serialize};

/// A node, by its index in the cluster.
pub type NodeId = u8;

/// The largest cluster of the built-in systems. Some keep a bit for each node in an integer.
pub(crate) const MAX_NODES: usize = 63;

/// One process of a node. A message about it does not apply to a later process on the same machine, which may have lost
/// some of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Process {
    /// The node.
    pub node: NodeId,
    /// The number of this start of the node.
    pub start: u32,
}

impl Process {
    /// The number before that of the first request of this process. Different processes of a node use different
    /// numbers, so a late response to an earlier process matches no request.
    pub(crate) fn first_number(self) -> u32 {
        self.start << 16
    }
}
