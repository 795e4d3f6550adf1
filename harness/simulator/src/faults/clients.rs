//! Faults of clients.

use super::*;

/// All clients close their sessions and open new ones, each after its current operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Churn {}

impl FaultFamily for Churn {
    const NAME: &'static str = "churn";
    const SUMMARY: &'static str = "all clients close their sessions and open new ones, each with a new process number";
    const GROUP: Group = Group::Clients;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[Tag::Instant];

    fn draw(_: &mut Draw<'_>) -> Churn {
        Churn {}
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        cluster.clients().collect()
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Churn
    }

    fn describe(&self, _: &Cluster) -> String {
        "all clients".to_owned()
    }
}

/// Each request arrives several times, as if there were more users. Only open loads support it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Burst {
    /// The number of times that each request arrives, from 2 to 10.
    pub times: u32,
}

impl FaultFamily for Burst {
    const NAME: &'static str = "burst";
    const SUMMARY: &'static str = "a burst of load: each request arrives several times; only for workloads with a rate";
    const GROUP: Group = Group::Clients;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::OpenLoad];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> Burst {
        Burst { times: draw.chance.random_range(2..=4) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("times", self.times.into(), 2, 10)
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        cluster.clients().collect()
    }

    fn begin(&self, _: &Cluster) -> Effect {
        Effect::Burst { more: self.times - 1 }
    }

    fn describe(&self, _: &Cluster) -> String {
        format!("each request {} times", self.times)
    }
}
