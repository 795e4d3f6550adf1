//! A partition in one direction.

use crate::faults::*;

/// Messages from some nodes do not reach others. Messages in the opposite direction arrive.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OneWay {
    /// The senders of the lost messages.
    pub from: Vec<String>,
    /// The receivers of the lost messages.
    pub to: Vec<String>,
}

impl FaultFamily for OneWay {
    const NAME: &'static str = "one-way";
    const SUMMARY: &'static str = "messages from some nodes do not reach others; the opposite direction works";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] =
        &[Injector::Simulation, Injector::ServerInStep, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Nodes(2), Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> OneWay {
        let mut from = draw.shuffled();
        let cut = draw.chance.random_range(1..from.len().max(2));
        let mut to = from.split_off(cut.min(from.len()));
        if draw.chance.random_bool(0.5) {
            std::mem::swap(&mut from, &mut to);
        }
        match draw.way(2, 3) {
            0 => OneWay { from: vec![draw.role()], to: draw.nodes.to_vec() },
            1 => OneWay { from: draw.nodes.to_vec(), to: vec![draw.role()] },
            _ => OneWay { from, to },
        }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.from, &self.to]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let mut rows = cluster.rows();
        let to = cluster.hosts(&self.to);
        for from in cluster.hosts(&self.from) {
            to.iter().filter(|to| **to != from).for_each(|to| rows[from].insert(*to));
        }
        Effect::Network(LinkRule::Cut(rows))
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{} not heard by {}", cluster.list(&self.from), cluster.list(&self.to))
    }
}
