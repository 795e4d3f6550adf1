//! Random loss of messages.

use crate::faults::*;

/// Each message is lost with the same probability.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Loss {
    /// The probability for each message, from 0 to 1.
    pub probability: f64,
}

impl FaultFamily for Loss {
    const NAME: &'static str = "loss";
    const SUMMARY: &'static str = "messages are lost";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Loss {
        Loss { probability: f64::from(draw.chance.random_range(2..=30)) / 100.0 }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability)
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Network(LinkRule::Loss(self.probability))
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{:.0} % of all messages", self.probability * 100.0)
    }
}
