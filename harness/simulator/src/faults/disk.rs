//! Faults of disks.

use super::*;

/// Each fsync takes longer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SlowSync {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The additional time, in milliseconds.
    pub by_ms: u64,
}

impl FaultFamily for SlowSync {
    const NAME: &'static str = "slow-sync";
    const SUMMARY: &'static str = "fsync takes longer";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::SyncFilter];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> SlowSync {
        SlowSync { nodes: draw.victims(), by_ms: draw.one_of_ms(&[5, 20, 100, 400]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("by_ms", self.by_ms, 1, 60_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::SlowSync(self.by_ms) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} ms more", cluster.list(&self.nodes), self.by_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.by_ms)
    }
}

/// Some fsyncs fail and persist nothing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailingSync {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The probability for each fsync, from 0 to 1.
    pub probability: f64,
}

impl FaultFamily for FailingSync {
    const NAME: &'static str = "failing-sync";
    const SUMMARY: &'static str = "fsync fails and persists nothing; a process may exit because of it";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::SyncFilter];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> FailingSync {
        FailingSync { nodes: draw.minority(), probability: draw.percent(5, 100) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::FailingSync(self.probability) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {:.0} % of all syncs", cluster.list(&self.nodes), self.probability * 100.0)
    }
}

/// fsync succeeds without persisting anything.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LyingSync {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for LyingSync {
    const NAME: &'static str = "lying-sync";
    const SUMMARY: &'static str = "fsync succeeds without persisting anything; only a power loss reveals it";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> LyingSync {
        LyingSync { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::LyingSync }
    }
}

/// The disk is full: every write fails.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskFull {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for DiskFull {
    const NAME: &'static str = "full";
    const SUMMARY: &'static str = "the disk is full and writes fail; a process may exit because of it";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Namespaces];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> DiskFull {
        DiskFull { nodes: draw.minority() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::Full }
    }
}

/// Some reads return a flipped bit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Misread {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The probability for each read, from 0 to 1.
    pub probability: f64,
}

impl FaultFamily for Misread {
    const NAME: &'static str = "misread";
    const SUMMARY: &'static str = "reads return a flipped bit; the next read may be correct";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> Misread {
        Misread { nodes: draw.damageable_node(), probability: draw.percent(10, 100) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        probability(self.probability)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::Misread(self.probability) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {:.0} % of all reads", cluster.list(&self.nodes), self.probability * 100.0)
    }
}

/// Flips stored bits, once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rot {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// Number of flipped bits.
    pub bits: u32,
}

impl FaultFamily for Rot {
    const NAME: &'static str = "rot";
    const SUMMARY: &'static str = "a few stored bits flip permanently";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Instant, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> Rot {
        Rot { nodes: draw.damageable_node(), bits: draw.chance.random_range(1..=3) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("bits", u64::from(self.bits), 1, 1_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::Rot(self.bits) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} bits", cluster.list(&self.nodes), self.bits)
    }
}

/// Removes the newest file, once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LostEntry {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for LostEntry {
    const NAME: &'static str = "lost-entry";
    const SUMMARY: &'static str = "the newest file disappears, although its name was synced";
    const GROUP: Group = Group::Disk;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::SimulatedDisk, Need::Tolerance];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Instant, Tag::Damages];

    fn draw(draw: &mut Draw<'_>) -> LostEntry {
        LostEntry { nodes: draw.damageable_node() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Disk { nodes: cluster.hosts(&self.nodes), fault: DiskFault::LostEntry }
    }
}
