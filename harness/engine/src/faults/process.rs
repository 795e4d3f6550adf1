//! Stopped and restarted processes.

use super::*;

/// Processes crash and restart at once. Their files stay intact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crash {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

/// Processes are killed, and restart when the fault ends. Their files stay intact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Kill {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

/// Machines lose power until the fault ends. Writes that were not synced are lost, and the last write may be torn.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PowerLoss {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

/// Machines are lost. When the fault ends, machines with empty disks replace them under the same names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wipe {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

/// These families differ in the downtime and in the data that the disk loses.
macro_rules! stops {
    ($family:ident, $group:ident, $name:literal, $summary:literal, instant: $instant:literal, loss: $loss:ident, beyond: $beyond:literal, of: $victims:ident $(, milder: $milder:ident)?) => {
        impl FaultFamily for $family {
            const NAME: &'static str = $name;
            const SUMMARY: &'static str = $summary;
            const GROUP: Group = Group::$group;
            const IS_INSTANT: bool = $instant;
            const IS_BEYOND_MOST: bool = $beyond;

            fn draw(draw: &mut Draw<'_>) -> $family {
                $family { nodes: draw.$victims() }
            }

            fn groups(&self) -> Vec<&[String]> {
                vec![&self.nodes]
            }

            fn targets(&self, cluster: &Cluster) -> Vec<Host> {
                cluster.hosts(&self.nodes)
            }

            fn begin(&self, cluster: &Cluster) -> Effect {
                Effect::Stop { nodes: cluster.hosts(&self.nodes), loss: DiskLoss::$loss }
            }

            fn describe(&self, cluster: &Cluster) -> String {
                cluster.list(&self.nodes)
            }

            $(fn milder(&self) -> Option<FaultKind> {
                Some(FaultKind::$milder($milder { nodes: self.nodes.clone() }))
            })?
        }
    };
}

stops! {
    Crash, Process, "crash", "processes crash and restart at once",
    instant: true, loss: Nothing, beyond: false, of: victims
}
stops! {
    Kill, Process, "kill", "processes are killed and stay down for a while",
    instant: false, loss: Nothing, beyond: false, of: victims
}
stops! {
    PowerLoss, Disk, "power-loss", "machines lose power: unsynced writes are lost, and the last write may be torn",
    instant: false, loss: Unsynced, beyond: false, of: victims, milder: Kill
}
stops! {
    Wipe, Disk, "wipe", "machines are replaced by empty ones with the same names",
    instant: false, loss: Everything, beyond: true, of: damageable_node, milder: PowerLoss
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

    fn draw(draw: &mut Draw<'_>) -> RollingRestart {
        RollingRestart { nodes: draw.shuffled(), each_ms: draw.one_of_ms(&[5, 40, 120, 300]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), String> {
        between("each_ms", self.each_ms, 1, 60_000)
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        cluster.hosts(&self.nodes)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let one = |name: &String| cluster.hosts(std::slice::from_ref(name));
        Effect::Rolling { nodes: self.nodes.iter().flat_map(one).collect(), each_ms: self.each_ms }
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("{}, {} ms each", self.nodes.join(", then "), self.each_ms)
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

    fn draw(draw: &mut Draw<'_>) -> CrashLoop {
        CrashLoop { nodes: draw.victims(), every_ms: draw.one_of_ms(&[1, 2, 5, 20, 80]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), String> {
        between("every_ms", self.every_ms, 1, 60_000)
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        cluster.hosts(&self.nodes)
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
}
