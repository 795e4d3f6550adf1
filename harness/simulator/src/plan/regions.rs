//! Regions as a user describes them: the number of nodes in each, and the round trips between them.

use std::time::Duration;

use thiserror::Error;

use super::{Deployment, MAX_NODES, Region};

/// The built-in systems elect a leader after 150 ms. etcd's tuning guide asks for ten round trips, so their timeouts
/// suit round trips of up to a tenth of that.
const SUITED_RTT_MS: u64 = 15;

/// Regions with a round-trip time for each pair. The nodes fill the regions in order, and each region has clients.
///
/// ```
/// use std::time::Duration;
/// # use shakedown_simulator::plan as shakedown;
/// use shakedown::Regions;
///
/// let regions = Regions::new([("eu", 2), ("us", 1)]).rtt("eu", "us", Duration::from_millis(80));
/// assert_eq!((regions.nodes(), regions.check()), (3, Ok(())));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Regions {
    sizes: Vec<(String, usize)>,
    rtt_ms: Vec<(String, String, u64)>,
}

/// The reason why regions cannot be simulated.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RegionsError {
    /// A name or a number of nodes is invalid.
    #[error("{0}")]
    Regions(String),
    /// A round-trip time is invalid or missing.
    #[error("{0}")]
    RoundTrips(String),
}

impl Regions {
    /// Creates regions from their names and numbers of nodes. A region without nodes has only clients.
    pub fn new<N: Into<String>>(sizes: impl IntoIterator<Item = (N, usize)>) -> Regions {
        Regions { sizes: sizes.into_iter().map(|(name, nodes)| (name.into(), nodes)).collect(), rtt_ms: Vec::new() }
    }

    /// Sets the round-trip time between two regions, rounded to milliseconds. Each pair needs one. Name a region twice to
    /// set the time within it.
    #[must_use]
    pub fn rtt(mut self, one: &str, other: &str, rtt: Duration) -> Regions {
        self.rtt_ms.push((one.to_owned(), other.to_owned(), (rtt.as_secs_f64() * 1e3).round() as u64));
        self
    }

    /// The name of each region, with its number of nodes.
    pub fn sizes(&self) -> &[(String, usize)] {
        &self.sizes
    }

    /// The round-trip times, in milliseconds.
    pub fn round_trips(&self) -> &[(String, String, u64)] {
        &self.rtt_ms
    }

    /// The number of nodes in all regions.
    pub fn nodes(&self) -> usize {
        self.sizes.iter().fold(0, |sum, (_, nodes)| sum.saturating_add(*nodes))
    }

    /// The longest round trip, in milliseconds.
    pub fn longest_rtt_ms(&self) -> u64 {
        self.rtt_ms.iter().map(|(.., rtt)| *rtt).max().unwrap_or(0)
    }

    /// Checks the names, the numbers of nodes and the round-trip times.
    ///
    /// # Errors
    /// The first problem, with a value that works.
    pub fn check(&self) -> Result<(), RegionsError> {
        if !(1..=MAX_NODES).contains(&self.nodes()) {
            let problem = format!("found {} nodes, expected 1 to {MAX_NODES}, such as eu=2,us=1", self.nodes());
            return Err(RegionsError::Regions(problem));
        }
        self.place(&[]).check_regions()
    }
}

#[doc(hidden)]
impl Regions {
    /// The [`Deployment::timeout_factor`] that the built-in systems need in these regions, with syncs of this duration.
    pub fn timeout_factor(&self, sync_ms: u64) -> u32 {
        (self.longest_rtt_ms() + sync_ms).div_ceil(SUITED_RTT_MS).max(1) as u32
    }

    /// Fills the regions with nodes, in order. Nodes beyond their number, such as stand-ins, join the first region.
    pub fn place(&self, nodes: &[String]) -> Deployment {
        let mut rest = nodes.iter().cloned();
        let region = |(name, count): &(String, usize)| Region {
            name: name.clone(),
            nodes: rest.by_ref().take(*count).collect(),
        };
        let mut regions: Vec<Region> = self.sizes.iter().map(region).collect();
        if let Some(first) = regions.first_mut() {
            first.nodes.extend(rest);
        }
        Deployment { regions, rtt_ms: self.rtt_ms.clone(), ..Deployment::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> Regions {
        let ms = Duration::from_millis;
        let regions = Regions::new([("eu", 2), ("us", 2), ("asia", 1)]);
        regions.rtt("eu", "us", ms(80)).rtt("asia", "eu", ms(210)).rtt("us", "asia", ms(150))
    }

    #[test]
    fn clients_ask_the_nearest_nodes_first_and_spread_over_them() {
        let nodes: Vec<String> = (1..=5).map(|node| format!("n{node}")).collect();
        let route = |client| three().place(&nodes).route(&nodes, client).unwrap();
        assert_eq!([route(0), route(3), route(2)], [[0, 1, 2, 3, 4], [1, 0, 3, 2, 4], [4, 2, 3, 0, 1]]);
        assert_eq!(Deployment::default().route(&nodes, 0), None);
    }

    #[test]
    fn errors_offer_a_value_that_works() {
        let ms = Duration::from_millis;
        let two = || Regions::new([("eu", 2), ("us", 1)]);
        let cases = [
            (two(), "add eu-us=80ms"),
            (two().rtt("eu", "usa", ms(80)), "did you mean us?"),
            (two().rtt("eu", "us", ms(80)).rtt("us", "eu", ms(90)), "us-eu is listed twice"),
            (two().rtt("eu", "us", ms(0)), "expected 2ms to 2000ms"),
            (Regions::new([("eu", 1), ("eu", 1)]), "eu is listed twice"),
            (Regions::new([("1", 3)]), "such as eu-west"),
            (Regions::new([("eu", 0)]), "found 0 nodes"),
        ];
        for (regions, expected) in cases {
            let error = regions.check().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        assert_eq!((three().check(), three().timeout_factor(0)), (Ok(()), 14));
    }
}
