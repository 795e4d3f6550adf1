//! Faults that only the real processes of a system file meet.

use super::*;

/// Cuts off the end of a file, once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Truncate {
    nodes: Vec<String>,
}

impl FaultFamily for Truncate {
    const NAME: &'static str = "truncate";
    const SUMMARY: &'static str = "a real node is stopped, loses the end of a file, and starts again";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Processes];
    const NEEDS: &[Need] = &[Need::SystemFile];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Instant, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> Truncate {
        Truncate { nodes: draw.damageable_node() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Real { hosts: cluster.hosts(&self.nodes), stops: false }
    }
}

/// Suspends the programs on hosts of clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PauseClients {
    nodes: Vec<String>,
}

impl FaultFamily for PauseClients {
    const NAME: &'static str = "pause-clients";
    const SUMMARY: &'static str = "half of the real client programs are suspended, as by a garbage collection";
    const GROUP: Group = Group::Clients;
    const INJECTORS: &[Injector] = &[Injector::Processes];
    const NEEDS: &[Need] = &[Need::SystemFile];
    const TAGS: &[Tag] = &[Tag::BeyondMost];

    fn draw(draw: &mut Draw<'_>) -> PauseClients {
        PauseClients { nodes: vec![one_of(&HALVES, draw.chance)] }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Real { hosts: cluster.hosts(&self.nodes), stops: false }
    }
}

/// Runs a command of the system file. A plan has only its name, which the runner fills in after the draw.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OwnCommand {
    pub nodes: Vec<String>,
    /// The name of the command.
    pub name: String,
    /// True if the nodes are down while the fault lasts.
    pub stops: bool,
}

impl FaultFamily for OwnCommand {
    const NAME: &'static str = "command";
    const SUMMARY: &'static str = "a command of the system file runs on a real node, and is undone when the fault ends";
    const GROUP: Group = Group::Cluster;
    const INJECTORS: &[Injector] = &[Injector::Processes];
    const NEEDS: &[Need] = &[Need::SystemFile];
    const TAGS: &[Tag] = &[Tag::BeyondMost];

    fn draw(draw: &mut Draw<'_>) -> OwnCommand {
        OwnCommand {
            nodes: if draw.way(1, 4) == 0 { vec![draw.role()] } else { draw.one_node() },
            name: String::new(),
            stops: false,
        }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Real { hosts: cluster.hosts(&self.nodes), stops: self.stops }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{} on {}", self.name, cluster.list(&self.nodes))
    }
}
