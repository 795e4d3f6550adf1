//! Random delays for all messages.

use crate::faults::*;

/// Each message is delayed by a random time, so that messages overtake each other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delay {
    /// The maximum additional delay, in milliseconds.
    pub at_most_ms: u64,
}

impl FaultFamily for Delay {
    const NAME: &'static str = "delay";
    const SUMMARY: &'static str = "messages are delayed by random times and overtake each other";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Delay {
        Delay { at_most_ms: draw.one_of_ms(&[10, 25, 40, 120, 300]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("at_most_ms", self.at_most_ms, 0, 60_000)
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Network(LinkRule::Delay(self.at_most_ms))
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("up to {} ms more", self.at_most_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.at_most_ms)
    }
}
