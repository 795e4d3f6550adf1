//! Faults of single messages and streams, apart from random loss and delay.

use crate::faults::*;

/// All messages from and to some nodes take longer, or only those in one direction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowLink {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The additional delay, in milliseconds.
    pub by_ms: u64,
    /// The affected direction.
    #[serde(default, skip_serializing_if = "Way::is_both")]
    pub way: Way,
}

/// The direction of messages, seen from the affected nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// Messages from and to the nodes.
    #[default]
    Both,
    /// Messages that the nodes send.
    From,
    /// Messages that the nodes receive.
    To,
}

impl Way {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
    fn is_both(&self) -> bool {
        *self == Way::Both
    }
}

impl FaultFamily for SlowLink {
    const NAME: &'static str = "slow-link";
    const SUMMARY: &'static str = "messages from and to some nodes take longer, or only those in one direction";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep, Injector::Processes];
    const NEEDS: &[Need] = &[Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> SlowLink {
        let nodes = if draw.way(1, 4) == 0 { vec![draw.role()] } else { draw.minority() };
        let way = *[Way::Both, Way::Both, Way::From, Way::To].choose(draw.chance).unwrap_or(&Way::Both);
        // A single slow direction can have longer delays, since the other direction is fast. Its messages are long
        // obsolete when they arrive.
        let by_ms = draw.one_of_ms(if way == Way::Both { &[5, 20, 60, 150] } else { &[20, 60, 150, 350] });
        SlowLink { nodes, by_ms, way }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("by_ms", self.by_ms, 0, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let of = |way| if self.way == way { HostSet::default() } else { cluster.set(&self.nodes) };
        Effect::Network(LinkRule::Slow { from: of(Way::To), to: of(Way::From), by_ms: self.by_ms })
    }

    fn describe(&self, cluster: &Cluster) -> String {
        let way = match self.way {
            Way::Both => "",
            Way::From => "from ",
            Way::To => "to ",
        };
        format!("{way}{}, {} ms more", cluster.list(&self.nodes), self.by_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.by_ms)
    }
}

/// Some messages are so late that later ones overtake them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reorder {
    /// The probability for each message, from 0 to 1.
    pub probability: f64,
    /// The maximum delay, in milliseconds.
    pub at_most_ms: u64,
}

impl FaultFamily for Reorder {
    const NAME: &'static str = "reorder";
    const SUMMARY: &'static str = "some messages are so late that later ones overtake them";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Reorder {
        Reorder { probability: draw.percent(5, 50), at_most_ms: draw.one_of_ms(&[10, 25, 40, 200]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability).and_then(|()| between("at_most_ms", self.at_most_ms, 1, 60_000))
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Network(LinkRule::Reorder { probability: self.probability, at_most_ms: self.at_most_ms })
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{:.0} % of all messages, up to {} ms late", self.probability * 100.0, self.at_most_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.at_most_ms)
    }
}

/// Datagrams arrive twice.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Duplicate {
    /// The probability for each datagram, from 0 to 1.
    pub probability: f64,
}

impl FaultFamily for Duplicate {
    const NAME: &'static str = "duplicate";
    const SUMMARY: &'static str = "datagrams arrive twice, the second time later; TCP data does not";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Duplicate {
        Duplicate { probability: draw.percent(2, 50) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability)
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Network(LinkRule::Duplicate(self.probability))
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{:.0} % of all datagrams", self.probability * 100.0)
    }
}

/// Some datagrams arrive with a flipped bit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Corrupt {
    /// The probability for each datagram, from 0 to 1.
    pub probability: f64,
}

impl FaultFamily for Corrupt {
    const NAME: &'static str = "corrupt";
    const SUMMARY: &'static str = "datagrams arrive with a flipped bit that no lower checksum detects";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost];

    fn draw(draw: &mut Draw<'_>) -> Corrupt {
        Corrupt { probability: draw.percent(1, 20) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability)
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Network(LinkRule::Corrupt(self.probability))
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{:.0} % of all datagrams", self.probability * 100.0)
    }
}

/// TCP data from and to some nodes is held back until the fault ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stall {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Stall {
    const NAME: &'static str = "stall";
    const SUMMARY: &'static str =
        "TCP connections of some nodes transfer nothing for a while; no data is lost, no connection is reset";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Stall {
        Stall { nodes: draw.minority() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Network(LinkRule::Stall(cluster.set(&self.nodes)))
    }
}

/// All connections from and to some nodes are reset.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reset {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Reset {
    const NAME: &'static str = "reset";
    const SUMMARY: &'static str =
        "all connections from and to some nodes are reset at both ends; new ones can be opened at once";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Instant];

    fn draw(draw: &mut Draw<'_>) -> Reset {
        Reset { nodes: draw.minority() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Reset { hosts: cluster.hosts(&self.nodes) }
    }
}
