//! Operator requests at inconvenient moments.

use super::*;

/// Defines a fault family for each request. The families differ only in their names.
macro_rules! commands {
    ($($family:ident, $name:literal, from $least:literal nodes, $doc:literal;)*) => {$(
        #[doc = $doc]
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct $family {
            /// The node that the request names.
            pub node: String,
        }

        impl FaultFamily for $family {
            const NAME: &'static str = $name;
            const SUMMARY: &'static str = $doc;
            const GROUP: Group = Group::Cluster;
            const INJECTORS: &[Injector] = &[Injector::Simulation];
            const NEEDS: &[Need] = &[Need::Nodes($least), Need::Operator];
            const TAGS: &[Tag] = &[Tag::Instant];

            /// Ignores the common target of other faults: asking the leader to become leader has no effect.
            fn draw(draw: &mut Draw<'_>) -> $family {
                $family { node: draw.nodes.choose(draw.chance).cloned().unwrap_or_default() }
            }

            fn groups(&self) -> Vec<&[String]> {
                vec![std::slice::from_ref(&self.node)]
            }

            fn begin(&self, _: &Cluster) -> Effect {
                Effect::Operate { command: $name, nodes: vec![self.node.clone()], undo: None }
            }

            fn describe(&self, _: &Cluster) -> String {
                self.node.clone()
            }
        }
    )*};
}

commands! {
    Transfer, "transfer", from 2 nodes, "an operator transfers leadership to a node";
    Snapshot, "snapshot", from 1 nodes, "an operator makes a node take a snapshot";
    Compact, "compact", from 1 nodes, "an operator makes a node compact its data";
}

/// A node leaves the cluster, and joins it again when the fault ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Remove {
    /// The nodes or roles to remove.
    pub nodes: Vec<String>,
}

impl FaultFamily for Remove {
    const NAME: &'static str = "remove";
    const SUMMARY: &'static str = "an operator removes a node from the cluster, and adds it again when the fault ends";
    const GROUP: Group = Group::Cluster;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Nodes(2), Need::Operator];
    const TAGS: &[Tag] = &[Tag::ChangesMembers];

    fn draw(draw: &mut Draw<'_>) -> Remove {
        Remove { nodes: if draw.way(1, 4) == 0 { vec![draw.role()] } else { draw.one_node() } }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let nodes: Vec<String> = cluster.hosts(&self.nodes).into_iter().map(|host| cluster.name(host)).collect();
        Effect::Operate { command: "remove", nodes: nodes.clone(), undo: Some(("add", nodes)) }
    }
}

/// Changes the members in one step. When the fault ends, all nodes are members again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reconfigure {
    /// The new members.
    pub members: Vec<String>,
}

impl FaultFamily for Reconfigure {
    const NAME: &'static str = "reconfigure";
    const SUMMARY: &'static str =
        "an operator changes several members in one step; all nodes are members again when the fault ends";
    const GROUP: Group = Group::Cluster;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Nodes(3), Need::Operator];
    const TAGS: &[Tag] = &[Tag::ChangesMembers];

    fn draw(draw: &mut Draw<'_>) -> Reconfigure {
        let mut others = draw.shuffled();
        let members = others.split_off(draw.chance.random_range(1..others.len().max(2)));
        Reconfigure { members }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.members]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        if self.members.is_empty() { Err(ParameterError::Expected("at least one member")) } else { Ok(()) }
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let undo = Some(("reconfigure", cluster.nodes.clone()));
        Effect::Operate { command: "reconfigure", nodes: self.members.clone(), undo }
    }
}

/// Caches lose their contents, and are restored when the fault ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EmptyCache {
    /// The nodes whose caches are emptied.
    pub nodes: Vec<String>,
}

impl FaultFamily for EmptyCache {
    const NAME: &'static str = "empty-cache";
    const SUMMARY: &'static str = "an operator empties the caches of nodes, and restores them when the fault ends";
    const GROUP: Group = Group::Cluster;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Operator];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> EmptyCache {
        EmptyCache { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let nodes: Vec<String> = cluster.hosts(&self.nodes).into_iter().map(|host| cluster.name(host)).collect();
        Effect::Operate { command: "empty-cache", nodes: nodes.clone(), undo: Some(("restore-cache", nodes)) }
    }
}
