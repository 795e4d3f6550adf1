//! Byzantine nodes, simulated by running a node twice.

use crate::faults::*;

/// Machines are copied, and the copies run under the same names (Twins, Bano et al., OPODIS 2021). The two processes of
/// a node share no state. The node can therefore make two proposals, vote twice and forget its promises, without any
/// malicious code.
///
/// A copy has a disk of its own, without faults. It stops and restarts with the node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Twin {
    /// The affected nodes. Their first processes reach each other, and so do their second processes.
    pub nodes: Vec<String>,
    /// Nodes that reach only the first process of each affected node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub first: Vec<String>,
    /// Nodes that reach only the second process of each affected node. Clients and all other nodes reach both
    /// processes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub second: Vec<String>,
}

impl FaultFamily for Twin {
    const NAME: &'static str = "twin";
    const SUMMARY: &'static str = "a copy of a machine runs under the same name, so that the node contradicts itself";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Nodes(2), Need::NoStreams, Need::SimulatedDisk];
    const TAGS: &[Tag] = &[Tag::BeyondMost];

    fn draw(draw: &mut Draw<'_>) -> Twin {
        let nodes = draw.damageable_node();
        let (mut first, mut second) = (Vec::new(), Vec::new());
        for node in draw.nodes.iter().filter(|node| !nodes.contains(node)) {
            match draw.chance.random_range(0..3) {
                0 => first.push(node.clone()),
                1 => second.push(node.clone()),
                _ => {}
            }
        }
        Twin { nodes, first, second }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes, &self.first, &self.second]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        family::distinct(&self.groups().concat())
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let apart = [cluster.set(&self.second), cluster.set(&self.first)];
        Effect::Twin { nodes: cluster.hosts(&self.nodes), apart }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        let side = |nodes: &[String], which: &str| match nodes {
            [] => String::new(),
            nodes => format!(", {which} process reached by {}", cluster.list(nodes)),
        };
        format!("{}{}{}", cluster.list(&self.nodes), side(&self.first, "first"), side(&self.second, "second"))
    }
}
