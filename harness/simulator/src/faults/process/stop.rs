//! Stopped and restarted processes.

use crate::faults::*;

/// Processes crash and restart at once. Their files stay intact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crash {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Crash {
    const NAME: &'static str = "crash";
    const SUMMARY: &'static str = "processes crash and restart at once";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] =
        &[Injector::Simulation, Injector::ServerInStep, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Instant, Tag::Kills];

    fn draw(draw: &mut Draw<'_>) -> Crash {
        Crash { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Stop { nodes: cluster.hosts(&self.nodes), loss: DiskLoss::Nothing }
    }
}

/// Processes are killed, and restart when the fault ends. Their files stay intact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Kill {
    const NAME: &'static str = "kill";
    const SUMMARY: &'static str = "processes are killed and stay down for a while";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] =
        &[Injector::Simulation, Injector::ServerInStep, Injector::Processes, Injector::Maelstrom];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Kills];

    fn draw(draw: &mut Draw<'_>) -> Kill {
        Kill { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Stop { nodes: cluster.hosts(&self.nodes), loss: DiskLoss::Nothing }
    }
}

/// Machines lose power until the fault ends. Writes that were not synced are lost, and the last write may be torn.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PowerLoss {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for PowerLoss {
    const NAME: &'static str = "power-loss";
    const SUMMARY: &'static str = "machines lose power: unsynced writes are lost, and the last write may be torn";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::SyncFilter];
    const TAGS: &[Tag] = &[Tag::Kills];

    fn draw(draw: &mut Draw<'_>) -> PowerLoss {
        PowerLoss { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Stop { nodes: cluster.hosts(&self.nodes), loss: DiskLoss::Unsynced }
    }

    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::Kill(Kill { nodes: self.nodes.clone() }))
    }
}

/// Machines are lost. When the fault ends, machines with empty disks replace them under the same names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wipe {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for Wipe {
    const NAME: &'static str = "wipe";
    const SUMMARY: &'static str = "machines are replaced by empty ones with the same names";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Kills, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> Wipe {
        Wipe { nodes: draw.damageable_node() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Stop { nodes: cluster.hosts(&self.nodes), loss: DiskLoss::Everything }
    }

    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::PowerLoss(PowerLoss { nodes: self.nodes.clone() }))
    }
}

/// Processes restart one after the other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RollingRestart {
    /// The affected nodes, in order.
    pub nodes: Vec<String>,
    /// The downtime of each process, in milliseconds.
    pub each_ms: u64,
}

impl FaultFamily for RollingRestart {
    const NAME: &'static str = "rolling-restart";
    const SUMMARY: &'static str = "processes restart one after the other, each with some downtime, as in a deployment";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Kills];

    fn draw(draw: &mut Draw<'_>) -> RollingRestart {
        RollingRestart { nodes: draw.shuffled(), each_ms: draw.one_of_ms(&[5, 40, 120, 300]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("each_ms", self.each_ms, 1, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let one = |name: &String| cluster.hosts(std::slice::from_ref(name));
        Effect::Rolling { nodes: self.nodes.iter().flat_map(one).collect(), each_ms: self.each_ms }
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{}, {} ms each", self.nodes.join(", then "), self.each_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.each_ms)
    }
}

/// Processes crash again and again, soon after each start.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashLoop {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The time between two crashes, in milliseconds.
    pub every_ms: u64,
}

impl FaultFamily for CrashLoop {
    const NAME: &'static str = "crash-loop";
    const SUMMARY: &'static str = "processes crash repeatedly, soon after each start";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Kills];

    fn draw(draw: &mut Draw<'_>) -> CrashLoop {
        CrashLoop { nodes: draw.victims(), every_ms: draw.one_of_ms(&[1, 2, 5, 20, 80]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("every_ms", self.every_ms, 1, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Repeat { nodes: cluster.hosts(&self.nodes), every_ms: self.every_ms }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{} every {} ms", cluster.list(&self.nodes), self.every_ms)
    }

    /// Only the first crash.
    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::Crash(Crash { nodes: self.nodes.clone() }))
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.every_ms)
    }
}
