//! The place of each node and client, and the settings that follow from it.

use serde::{Deserialize, Serialize};

use super::{PlanError, RegionsError, invalid_at, offered};
use crate::faults::CLIENTS;
use crate::simulation::host::MAX_REGIONS;

/// The longest round trip between regions, in milliseconds.
const MAX_RTT_MS: u64 = 2_000;
const MAX_TIMEOUT_FACTOR: u32 = 1_000;

/// The deployment of a run. By default, all hosts are in one place and each client waits for its answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Deployment {
    /// The regions. Clients are spread over them round-robin.
    pub regions: Vec<Region>,
    /// The mean round-trip time of each pair of regions, in milliseconds. Within a region that is not paired with
    /// itself, [`Plan::latency_ms`](super::Plan::latency_ms) applies.
    pub rtt_ms: Vec<(String, String, u64)>,
    /// All clocks run slower by this factor, which lengthens every timeout and lease.
    pub timeout_factor: u32,
    /// True if [`Step::after_ms`](super::Step::after_ms) counts from the previous invocation, answered or not.
    pub open_load: bool,
}

/// A region, with clients and any number of nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Region {
    /// The name, such as `eu`.
    pub name: String,
    /// The names of its nodes.
    pub nodes: Vec<String>,
}

impl Region {
    /// The host of the region's clients, such as `clients-eu`. Network faults can name it.
    pub fn clients(&self) -> String {
        format!("{CLIENTS}-{}", self.name)
    }
}

impl Default for Deployment {
    fn default() -> Deployment {
        Deployment { regions: Vec::new(), rtt_ms: Vec::new(), timeout_factor: 1, open_load: false }
    }
}

impl Deployment {
    /// The index of a node's region.
    pub fn region_of(&self, node: &str) -> Option<usize> {
        self.regions.iter().position(|region| region.nodes.iter().any(|name| name == node))
    }

    /// The round-trip time between two regions, by their indices.
    pub fn rtt(&self, one: usize, other: usize) -> Option<u64> {
        let (one, other) = (&self.regions[one].name, &self.regions[other].name);
        self.rtt_ms.iter().find(|(a, b, _)| (a, b) == (one, other) || (a, b) == (other, one)).map(|(.., rtt)| *rtt)
    }

    /// The nodes in the order in which a client asks them: nearest first. Clients of one region begin with different
    /// nodes, which spreads the load.
    pub fn route(&self, nodes: &[String], client: u32) -> Option<Vec<usize>> {
        let home = (client as usize).checked_rem(self.regions.len())?;
        let distance = |node: &usize| match self.region_of(&nodes[*node]) {
            Some(region) if region != home => (self.rtt(home, region).unwrap_or(0), 1 + region),
            _ => (0, 0),
        };
        let mut route: Vec<usize> = (0..nodes.len()).collect();
        route.sort_by_cached_key(distance);
        for equally_near in route.chunk_by_mut(|one, other| distance(one) == distance(other)) {
            equally_near.rotate_left(client as usize / self.regions.len() % equally_near.len());
        }
        Some(route)
    }

    /// Checks the deployment of these nodes. A region may list further ones, since reduction removes nodes.
    pub(crate) fn validate(&self, nodes: &[String]) -> Result<(), PlanError> {
        self.check_regions().map_err(|error| match error {
            RegionsError::Regions(problem) => invalid_at("deployment.regions", problem),
            RegionsError::RoundTrips(problem) => invalid_at("deployment.rtt_ms", problem),
        })?;

        if !(1..=MAX_TIMEOUT_FACTOR).contains(&self.timeout_factor) {
            let problem = format!("found {}, expected 1 to {MAX_TIMEOUT_FACTOR}", self.timeout_factor);
            return Err(invalid_at("deployment.timeout_factor", problem));
        }

        if self.regions.is_empty() {
            return Ok(());
        }
        for node in nodes {
            if self.regions.iter().any(|region| region.clients() == *node) {
                return Err(invalid_at("nodes", format!("{node} is the name of a region's clients")));
            }
            let places = self.regions.iter().filter(|region| region.nodes.contains(node)).count();
            if places != 1 {
                return Err(invalid_at("deployment.regions", format!("{node} is in {places} regions, expected one")));
            }
        }
        Ok(())
    }

    /// Checks that names are usable, and that each pair of regions has one round-trip time.
    pub(super) fn check_regions(&self) -> Result<(), RegionsError> {
        let names: Vec<&str> = self.regions.iter().map(|region| &*region.name).collect();
        if names.len() > MAX_REGIONS {
            return Err(RegionsError::Regions(format!(
                "found {} regions, expected at most {MAX_REGIONS}",
                names.len()
            )));
        }
        for (at, name) in names.iter().enumerate() {
            let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
            if !is_plain || !name.starts_with(|first: char| first.is_ascii_alphabetic()) || name.len() > 32 {
                let expected =
                    "expected up to 32 letters, digits and hyphens that begin with a letter, such as eu-west";
                return Err(RegionsError::Regions(format!("found the region {name:?}, {expected}")));
            }
            if names[..at].contains(name) {
                return Err(RegionsError::Regions(format!("{name} is listed twice; list it once, with all its nodes")));
            }
        }
        self.check_round_trips(&names)
    }

    /// Checks that each pair of regions has exactly one round-trip time, within the limits.
    fn check_round_trips(&self, names: &[&str]) -> Result<(), RegionsError> {
        for (at, (one, other, rtt)) in self.rtt_ms.iter().enumerate() {
            if let Some(unknown) = [one, other].into_iter().find(|name| !names.contains(&name.as_str())) {
                return Err(RegionsError::RoundTrips(format!(
                    "there is no region {unknown:?}; {}",
                    offered(unknown, names)
                )));
            }
            if !(2..=MAX_RTT_MS).contains(rtt) {
                return Err(RegionsError::RoundTrips(format!(
                    "{one}-{other}: found {rtt}ms, expected 2ms to {MAX_RTT_MS}ms"
                )));
            }
            if self.rtt_ms[..at].iter().any(|(a, b, _)| (a, b) == (one, other) || (a, b) == (other, one)) {
                return Err(RegionsError::RoundTrips(format!(
                    "{one}-{other} is listed twice; a round trip covers both directions"
                )));
            }
        }

        let pairs = (0..names.len()).flat_map(|one| (one + 1..names.len()).map(move |other| (one, other)));
        let missing = pairs.filter(|(one, other)| self.rtt(*one, *other).is_none());
        let missing: Vec<String> =
            missing.map(|(one, other)| format!("{}-{}=80ms", names[one], names[other])).collect();
        match missing.is_empty() {
            true => Ok(()),
            false => Err(RegionsError::RoundTrips(format!(
                "each pair of regions needs a round-trip time; add {} with your times",
                missing.join(",")
            ))),
        }
    }
}
