//! Partial partitions, in which nodes disagree about who can be reached.

use shakedown_record::fault_description::FaultDescription;

use crate::faults::*;

/// Every node reaches a majority, but no two nodes reach the same majority: each node reaches its neighbours on a ring.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ring {
    /// The nodes in the order of the ring.
    pub order: Vec<String>,
}

impl FaultFamily for Ring {
    const NAME: &'static str = "ring";
    const SUMMARY: &'static str = "every node reaches a majority, but no two nodes reach the same one";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Nodes(3), Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Ring {
        Ring { order: draw.shuffled() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.order]
    }

    fn check(&self, nodes: &[String]) -> Result<(), ParameterError> {
        let is_whole = self.order.len() == nodes.len() && self.order.iter().all(|name| nodes.contains(name));
        if is_whole { Ok(()) } else { Err(ParameterError::Expected("every node once on the ring")) }
    }

    /// Each node reaches as many neighbours on either side as needed for a majority. Three nodes cannot form such a
    /// ring: there, two of them reach each other only through the third.
    fn begin(&self, cluster: &Cluster) -> Effect {
        let host = |name: &String| cluster.nodes.iter().position(|node| node == name);
        let order: Vec<Host> = self.order.iter().filter_map(host).collect();
        let count = order.len();
        let reach = (count / 2).div_ceil(2);
        let mut rows = cluster.rows();
        for (one, &from) in order.iter().enumerate() {
            for (other, &to) in order.iter().enumerate() {
                let apart = one.abs_diff(other);
                if apart.min(count - apart) > reach || count == 3 && apart == 2 {
                    rows[from].insert(to);
                }
            }
        }
        Effect::Network(LinkRule::Cut(rows))
    }

    fn describe(&self, _: &Cluster) -> String {
        self.order.join(" – ")
    }
}

/// Two halves that cannot reach each other, and one node that reaches both.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bridge {
    /// The node that reaches both sides.
    pub bridge: Vec<String>,
    /// The two halves.
    pub sides: [Vec<String>; 2],
}

impl FaultFamily for Bridge {
    const NAME: &'static str = "bridge";
    const SUMMARY: &'static str = "two halves cannot reach each other; one node reaches both";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::Nodes(3), Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Bridge {
        let mut bridge = draw.shuffled();
        let mut others = bridge.split_off(1);
        let half = others.split_off(others.len() / 2);
        Bridge { bridge, sides: [others, half] }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.bridge, &self.sides[0], &self.sides[1]]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let mut rows = cluster.rows();
        let [one, other] = [0, 1].map(|side| cluster.hosts(&self.sides[side]));
        for (&from, &to) in one.iter().flat_map(|from| other.iter().map(move |to| (from, to))) {
            rows[from].insert(to);
            rows[to].insert(from);
        }
        Effect::Network(LinkRule::Cut(rows))
    }

    fn describe(&self, cluster: &Cluster) -> String {
        let [one, other] = [0, 1].map(|side| cluster.side(&self.sides[side]));
        FaultDescription { sides: vec![one, cluster.side(&self.bridge), other] }.to_string()
    }
}
