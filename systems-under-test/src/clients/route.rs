//! The order in which a client tries nodes if the plan has regions or equal clients: nearest first.
//!
//! Otherwise the route is empty and its methods return `None`, so each client falls back to its own choice.

use crate::runtime::tuning::Retries;
use crate::system::Client;

use crate::runtime::process::NodeId;

/// The nodes that can serve a client, nearest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Route {
    nodes: Vec<NodeId>,
    /// The nearest node that answered the current operation without serving it.
    declined: Option<NodeId>,
}

impl Route {
    /// Creates a route from nodes in the order of their distance.
    pub fn new(nodes: Vec<NodeId>) -> Route {
        Route { nodes, declined: None }
    }

    /// The route of a client that every node can serve.
    pub fn from_client(client: &Client) -> Route {
        let mut nodes: Vec<NodeId> = client.route().unwrap_or_default().iter().map(|node| *node as NodeId).collect();
        if let [_, others @ ..] = &mut nodes[..]
            && Retries::current(client.terms()).shuffles_nodes()
        {
            others.sort_by_cached_key(|_| client.chance.next_u64());
        }
        Route::new(nodes)
    }

    /// Keeps only the nodes that can serve the client.
    #[must_use]
    pub fn among(mut self, serves: impl Fn(NodeId) -> bool) -> Route {
        self.nodes.retain(|node| serves(*node));
        self
    }

    /// True if the plan fixes no order.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The node to ask first.
    pub fn nearest(&self) -> Option<NodeId> {
        self.nodes.first().copied()
    }

    /// The node to ask if `node` fails. The nearest one follows the farthest.
    pub fn after(&self, node: NodeId) -> Option<NodeId> {
        self.nodes.iter().skip_while(|known| **known != node).nth(1).copied().or(self.nearest())
    }

    /// Notes that a node is reachable but cannot serve the current operation, for example during an election.
    pub(crate) fn declined_by(&mut self, node: NodeId) {
        self.declined = self.nodes.iter().copied().find(|known| *known == node || Some(*known) == self.declined);
    }

    /// Takes the nearest node that declined the last operation. The next operation starts there, since a short outage
    /// would otherwise leave the client at a far node for good.
    pub(crate) fn take_declined(&mut self) -> Option<NodeId> {
        self.declined.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_is_a_cycle_of_the_nodes_that_serve() {
        let route = Route::new(vec![3, 2, 0, 1]).among(|node| node != 3);
        assert_eq!(route.nearest(), Some(2));
        assert_eq!([2, 0, 1, 3].map(|node| route.after(node)), [0, 1, 2, 2].map(Some));
    }

    #[test]
    fn an_empty_route_chooses_nothing() {
        let mut route = Route::default();
        route.declined_by(1);
        assert_eq!((route.nearest(), route.after(0), route.take_declined()), (None, None, None));
    }
}
