//! The nodes with special roles: the lock server and the resource. All other nodes compete for the lock.

use std::sync::Arc;

use super::message::NodeId;

/// The name of a node that is the lock server, or a voter in modes with a quorum, and never holds the lock. Without
/// such a node, the last node is both the lock server and the resource.
pub const LOCK_SERVER: &str = "lock-server";

/// The places of the special nodes in a cluster.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Layout {
    pub server: NodeId,
    pub resource: NodeId,
}

impl Layout {
    pub(crate) fn new(cluster: &[Arc<str>]) -> Layout {
        let last = cluster.len() - 1;
        let server = cluster.iter().position(|name| **name == *LOCK_SERVER).unwrap_or(last);
        Layout { server: server as NodeId, resource: last as NodeId }
    }

    /// True if the node competes for the lock.
    pub(crate) fn competes(self, node: NodeId) -> bool {
        node != self.server && node != self.resource
    }

    /// True if the lock server and the resource are different nodes.
    pub(crate) fn is_split(self) -> bool {
        self.server != self.resource
    }
}
