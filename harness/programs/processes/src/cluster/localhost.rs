//! Leads the `localhost` of a test to the nodes in real time. The simulation does that in its network.

use std::cell::RefCell;
use std::rc::Rc;

use super::host::Host;
use super::keeper::protocol::{Order, Tunnels};
use crate::error::HostError;

/// The ports of each node.
#[derive(Default)]
pub(crate) struct Localhost(RefCell<Vec<Tunnels>>);

impl Localhost {
    /// Finds the ports on which the nodes listen now.
    pub(crate) async fn publish(&self, nodes: impl Iterator<Item = &Rc<dyn Host>>) -> Result<(), HostError> {
        let mut all = Vec::new();
        for node in nodes {
            let answer = node.query(&Order::Publish).await?;
            all.push(serde_json::from_str(&answer).expect("the host is this program"));
        }
        self.0.replace(all);
        Ok(())
    }

    /// The new connections of a host go to the node `home`, or else to the first one that has their port.
    pub(crate) fn lead(&self, host: &dyn Host, home: usize) {
        let nodes = self.0.borrow();
        let tunnels: Tunnels = nodes.iter().rev().chain(nodes.get(home)).flat_map(Tunnels::clone).collect();
        if !tunnels.is_empty() {
            host.tell(&Order::Forward(tunnels));
        }
    }
}
