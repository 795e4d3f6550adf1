//! A partition that repeatedly begins and heals.

use shakedown_record::fault_description::FaultDescription;

use crate::faults::*;

/// Some nodes are alternately cut off from the others and connected again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Flapping {
    /// The nodes of one side. All other nodes form the other side.
    pub nodes: Vec<String>,
    /// The duration of each phase, in milliseconds.
    pub each_ms: u64,
}

impl FaultFamily for Flapping {
    const NAME: &'static str = "flapping";
    const SUMMARY: &'static str = "some nodes are repeatedly cut off from the others and reconnected";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep, Injector::Processes];
    const NEEDS: &[Need] = &[Need::Nodes(2), Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Flapping {
        let nodes = if draw.way(1, 2) == 0 { vec![draw.role()] } else { draw.minority() };
        Flapping { nodes, each_ms: draw.one_of_ms(&[10, 40, 120, 300]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("each_ms", self.each_ms, 1, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let side = cluster.set(&self.nodes);
        let mut rows = cluster.rows();
        for (from, row) in rows.iter_mut().enumerate().take(cluster.nodes.len()) {
            let is_apart = |to: &usize| side.contains(from) != side.contains(*to);
            (0..cluster.nodes.len()).filter(is_apart).for_each(|to| row.insert(to));
        }
        Effect::Network(LinkRule::Flap { rows, each_ms: self.each_ms })
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, every {} ms", FaultDescription::isolating(cluster.side(&self.nodes)), self.each_ms)
    }

    /// The same cut, without the reconnections.
    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::Partition(Partition { sides: vec![self.nodes.clone()] }))
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.each_ms)
    }
}
