//! Suspended processes.

use crate::faults::*;

/// The process is suspended, as by SIGSTOP. Messages that arrive meanwhile are delivered when the fault ends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Pause {
    const NAME: &'static str = "pause";
    const SUMMARY: &'static str = "processes are suspended, and messages arrive when they resume; in the mild simulation, tasks of `tokio::spawn` keep running";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] =
        &[Injector::Simulation, Injector::ServerInStep, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Pause {
        Pause { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Pause { nodes: cluster.hosts(&self.nodes), rhythm_ms: None }
    }
}

/// The process alternately runs for a moment and is suspended for longer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowNode {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The duration of each suspension, in milliseconds. Between two of them, the process runs for one millisecond.
    pub still_ms: u64,
}

impl FaultFamily for SlowNode {
    const NAME: &'static str = "slow-node";
    const SUMMARY: &'static str = "processes alternately run for a millisecond and are suspended for several";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep, Injector::Processes];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> SlowNode {
        SlowNode { nodes: draw.victims(), still_ms: draw.one_of_ms(&[2, 5, 10, 25]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("still_ms", self.still_ms, 1, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Pause { nodes: cluster.hosts(&self.nodes), rhythm_ms: Some((self.still_ms, 1)) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} ms of {}", cluster.list(&self.nodes), self.still_ms, self.still_ms + 1)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.still_ms)
    }
}
