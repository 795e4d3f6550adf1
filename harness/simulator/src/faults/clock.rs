//! Faults of clocks.
//!
//! A clock belongs to the machine, so it stays wrong when a process restarts. A change of its rate applies to both
//! readings and sleeps. Time that a service reads directly from tokio is not affected.

use super::*;

/// A random offset in milliseconds, positive or negative.
fn skew(draw: &mut Draw<'_>) -> i64 {
    let size = draw.one_of_ms(&[50, 200, 500, 1_500, 5_000]) as i64;
    if draw.chance.random_bool(0.5) { size } else { -size }
}

/// Clocks are ahead or behind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockJump {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The offset, in milliseconds. It may be negative.
    pub by_ms: i64,
}

impl FaultFamily for ClockJump {
    const NAME: &'static str = "clock-jump";
    const SUMMARY: &'static str = "clocks are ahead or behind by a fixed time, and correct again afterwards";
    const GROUP: Group = Group::Clock;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep, Injector::Processes];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> ClockJump {
        ClockJump { by_ms: skew(draw), nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("by_ms", self.by_ms.unsigned_abs(), 0, 3_600_000)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Clock { nodes: cluster.hosts(&self.nodes), fault: ClockFault::Jump(self.by_ms) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} ms", cluster.list(&self.nodes), self.by_ms)
    }
}

/// Clocks run fast or slow.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockDrift {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The speed of the clocks; 1 is correct.
    pub rate: f64,
}

impl FaultFamily for ClockDrift {
    const NAME: &'static str = "clock-drift";
    const SUMMARY: &'static str = "clocks run fast or slow; the resulting offset remains afterwards";
    const GROUP: Group = Group::Clock;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> ClockDrift {
        ClockDrift {
            nodes: draw.victims(),
            rate: match draw.drift_bound {
                None => *[0.5, 0.9, 0.99, 1.01, 1.1, 2.0].choose(draw.chance).unwrap_or(&1.1),
                Some(bound) => *[1.0 - bound, 1.0 - bound / 2.0, 1.0 + bound].choose(draw.chance).unwrap_or(&1.0),
            },
        }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        within("rate", self.rate, 0.001, 1_000.0)
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Clock { nodes: cluster.hosts(&self.nodes), fault: ClockFault::Drift(self.rate) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} times as fast", cluster.list(&self.nodes), self.rate)
    }
}

/// Clocks alternate between an offset and the correct time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockStrobe {
    /// The affected nodes.
    pub nodes: Vec<String>,
    /// The offset, in milliseconds. It may be negative.
    pub by_ms: i64,
    /// The duration of each phase, in milliseconds.
    pub each_ms: u64,
}

impl FaultFamily for ClockStrobe {
    const NAME: &'static str = "clock-strobe";
    const SUMMARY: &'static str = "clocks repeatedly jump forward and back";
    const GROUP: Group = Group::Clock;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep, Injector::Processes];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> ClockStrobe {
        ClockStrobe { by_ms: skew(draw), nodes: draw.victims(), each_ms: draw.one_of_ms(&[5, 20, 100]) }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("each_ms", self.each_ms, 1, 60_000)
            .and_then(|()| between("by_ms", self.by_ms.unsigned_abs(), 0, 3_600_000))
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Clock { nodes: cluster.hosts(&self.nodes), fault: ClockFault::Strobe(self.by_ms, self.each_ms) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{}, {} ms every {} ms", cluster.list(&self.nodes), self.by_ms, self.each_ms)
    }

    /// Only the first jump.
    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::ClockJump(ClockJump { nodes: self.nodes.clone(), by_ms: self.by_ms }))
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.each_ms)
    }
}

/// Clocks stop.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockFreeze {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

impl FaultFamily for ClockFreeze {
    const NAME: &'static str = "clock-freeze";
    const SUMMARY: &'static str = "clocks stop, and are correct again afterwards";
    const GROUP: Group = Group::Clock;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::ServerInStep];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> ClockFreeze {
        ClockFreeze { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Clock { nodes: cluster.hosts(&self.nodes), fault: ClockFault::Freeze }
    }
}
