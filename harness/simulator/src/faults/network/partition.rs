//! Network partitions.

use shakedown_record::fault_description::FaultDescription;

use crate::faults::*;

/// Nodes on different sides cannot reach each other. A node on no side reaches all nodes, and so do clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Partition {
    /// The nodes of each side. A name may also be a role, `clients`, or one of the halves `clients-1` and `clients-2`.
    /// If there is only one side, all other nodes form the second.
    pub sides: Vec<Vec<String>>,
}

impl FaultFamily for Partition {
    const NAME: &'static str = "partition";
    const SUMMARY: &'static str = "nodes on different sides cannot reach each other: halves, one node, the leader, nodes without clients, or clients on both sides";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] =
        &[Injector::Simulation, Injector::ServerInStep, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Nodes(2), Need::Namespaces];
    const TAGS: &[Tag] = &[];

    /// Draws halves, a single node, the holder of a role, nodes without clients, or two sides with clients on each.
    fn draw(draw: &mut Draw<'_>) -> Partition {
        let shuffled = draw.shuffled();
        let small = match draw.way(2, 6) {
            0 => return Partition { sides: vec![vec![draw.role()]] },
            1 => return Partition { sides: vec![vec![draw.role()], vec![CLIENTS.to_owned()]] },
            2 => return Partition { sides: vec![draw.minority(), vec![CLIENTS.to_owned()]] },
            3 => 1,
            4 => shuffled.len() / 2,
            _ => {
                let (one, other) = shuffled.split_at(shuffled.len() / 2);
                let with = |side: &[String], half: usize| [side, &[HALVES[half].to_owned()]].concat();
                return Partition { sides: vec![with(one, 0), with(other, 1)] };
            }
        };
        let (one, other) = shuffled.split_at(small.min(shuffled.len()));
        Partition { sides: vec![one.to_vec(), other.to_vec()] }
    }

    fn groups(&self) -> Vec<&[String]> {
        self.sides.iter().map(Vec::as_slice).collect()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        let mut all: Vec<&String> = self.sides.iter().flatten().collect();
        all.sort_unstable();
        match all.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(ParameterError::OnTwoSides(pair[0].clone())),
            None => Ok(()),
        }
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        cluster.hosts(self.sides.first().map_or(&[], Vec::as_slice))
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let mut sides: Vec<Vec<Host>> = self.sides.iter().map(|side| cluster.hosts(side)).collect();
        if sides.len() == 1 {
            let rest = (0..cluster.nodes.len()).filter(|host| !sides[0].contains(host)).collect();
            sides.push(rest);
        }
        let mut rows = cluster.rows();
        for (one, side) in sides.iter().enumerate() {
            for (other, far) in sides.iter().enumerate() {
                if one != other {
                    side.iter().for_each(|&from| far.iter().for_each(|&to| rows[from].insert(to)));
                }
            }
        }
        Effect::Network(LinkRule::Cut(rows))
    }

    fn describe(&self, cluster: &Cluster) -> String {
        let description = match &self.sides[..] {
            [one] => FaultDescription::isolating(cluster.side(one)),
            sides => FaultDescription { sides: sides.iter().map(|side| cluster.side(side)).collect() },
        };
        description.to_string()
    }
}
