//! The cluster and the timetable that all modes of a comparison share.
//!
//! ```text
//!   without a failure   election ── warm-up ──┤ measured for `time_ms` ├
//!   with a failure      election ── warm-up ──┤ before ── failure ── after ├
//! ```
//!
//! A failure has its own run and duration. Its figures include the failover, so they would otherwise depend on
//! `time_ms`.

use std::ops::Range;

use shakedown_engine::plan::{Deployment, Region, Regions};
use shakedown_results::comparison::LoadRecord;

/// The durations of the phases before the timeout factor applies, in milliseconds.
const ELECTION_MS: u64 = 450;
const WARM_UP_MS: u64 = 350;
const BEFORE_MS: u64 = 300;
const FAILURE_MS: u64 = 2_000;
const AFTER_MS: u64 = 700;
const TIME_MS: u64 = 2_000;

/// The number of writes that a client sends in the warm-up, on average.
const WARMING_REQUESTS: f64 = 2.0;

/// The syncs that timeouts allow for. A node that saves a snapshot syncs several times before it answers again.
const SYNCS: u64 = 4;

/// The default deadline without regions, in milliseconds.
pub const DEADLINE_MS: u64 = 400;
/// The round trips that the default deadline adds, since a distributed transaction needs several.
const ROUND_TRIPS: u64 = 5;

/// The settings of a comparison, except for the load and the failures. Times are in milliseconds.
#[derive(Clone, Debug)]
pub struct Setting {
    pub nodes: usize,
    clients: usize,
    pub regions: Option<Regions>,
    /// The index of the region that has the first node in all plans.
    pub leader: Option<usize>,
    pub sync_ms: [u64; 2],
    /// See [`Deployment::timeout_factor`].
    pub timeout_factor: u32,
    pub deadline_ms: u64,
    /// The measured time without a failure.
    pub time_ms: u64,
    pub failure_ms: u64,
}

impl Setting {
    /// Creates a setting whose times suit the latencies.
    pub fn new(nodes: usize, clients: usize, regions: Option<Regions>, sync_ms: Option<u64>) -> Setting {
        let network = regions.clone().unwrap_or_default();
        let timeout_factor = network.timeout_factor(SYNCS * sync_ms.unwrap_or(0));
        let slowest = network.longest_rtt_ms() + sync_ms.unwrap_or(0);
        Setting {
            nodes,
            clients,
            regions,
            leader: None,
            sync_ms: sync_ms.map_or([0, 1], |time| [time, time]),
            timeout_factor,
            deadline_ms: DEADLINE_MS + (ROUND_TRIPS * slowest + 50) / 100 * 100,
            time_ms: TIME_MS * u64::from(timeout_factor),
            failure_ms: FAILURE_MS * u64::from(timeout_factor),
        }
    }

    /// The number of clients for a load, the same in each region or on each side of a partition. With more of them, some
    /// would not have opened their session in the warm-up, and the figures would show that instead of the protocol.
    pub fn clients(&self, load: &LoadRecord) -> usize {
        let rate = if load.reads < 1.0 { load.rate * (1.0 - load.reads) } else { load.rate };
        let warmed = (rate * self.scaled(WARM_UP_MS) as f64 / 1e3 / WARMING_REQUESTS) as usize;
        self.clients
            .min(warmed)
            .max(1)
            .next_multiple_of(self.regions.as_ref().map_or(2, |regions| regions.sizes().len()))
    }

    /// Lengthens a time by the timeout factor.
    pub fn scaled(&self, milliseconds: u64) -> u64 {
        milliseconds * u64::from(self.timeout_factor)
    }

    /// The arrival of the first request.
    pub fn load_begins(&self) -> u64 {
        self.scaled(ELECTION_MS)
    }

    /// The measured time of a run without a failure.
    pub fn calm(&self) -> Range<u64> {
        let start = self.scaled(ELECTION_MS + WARM_UP_MS);
        start..start + self.time_ms
    }

    pub fn failure(&self) -> Range<u64> {
        let start = self.calm().start + self.scaled(BEFORE_MS);
        start..start + self.failure_ms
    }

    /// The arrivals that count for a failure. Later requests could be answered in time after it has ended.
    pub fn during_failure(&self) -> Range<u64> {
        self.failure().start..self.failure().end.saturating_sub(self.deadline_ms)
    }

    /// The end of the load in a run with a failure.
    pub fn after_failure(&self) -> u64 {
        self.failure().end + self.scaled(AFTER_MS)
    }

    /// The duration of the longest run.
    pub fn longest_ms(&self) -> u64 {
        self.after_failure().max(self.calm().end)
    }

    /// The names of the regions.
    pub fn region_names(&self) -> Vec<&str> {
        self.regions.iter().flat_map(Regions::sizes).map(|(name, _)| name.as_str()).collect()
    }

    /// The region of the first node in plans that do not move it.
    pub fn region_of_first_node(&self) -> Option<&str> {
        let sizes = self.regions.as_ref()?.sizes();
        let first = self.leader.or_else(|| sizes.iter().position(|(_, nodes)| *nodes > 0))?;
        Some(&sizes[first].0)
    }

    /// Places the nodes. Each `turn` moves the first node, which leads, to the next place. Consecutive places are in
    /// different regions, so that a few turns already cover all of them.
    pub fn deployment(&self, nodes: &[String], turn: usize) -> Deployment {
        let regions = self.regions.clone().unwrap_or_else(|| Regions::new([("all", nodes.len())]));
        let sizes = regions.sizes();
        let round = |round| (0..sizes.len()).filter(move |region| sizes[*region].1 > round);
        let places: Vec<usize> = (0..nodes.len()).flat_map(round).collect();
        let turn = places.iter().position(|region| Some(*region) == self.leader).unwrap_or(turn);
        let mut deployment = self.deployment_of(&regions);
        for (at, node) in nodes.iter().enumerate() {
            deployment.regions[places[(at + turn) % places.len()]].nodes.push(node.clone());
        }
        deployment
    }

    /// Places the nodes on the two future sides of a partition, with the usual latency between them.
    pub fn two_sides(&self, [majority, minority]: [&[String]; 2]) -> Deployment {
        let side = |name: &str, nodes: &[String]| Region { name: name.to_owned(), nodes: nodes.to_vec() };
        let mut deployment = self.deployment_of(&Regions::default());
        deployment.regions = vec![side("majority", majority), side("minority", minority)];
        deployment.rtt_ms = vec![("majority".to_owned(), "minority".to_owned(), self.latency_ms().iter().sum())];
        deployment
    }

    /// The least and the greatest latency in one place. With regions there is no jitter, so that round trips are exact.
    pub fn latency_ms(&self) -> [u64; 2] {
        if self.regions.is_some() { [1, 1] } else { [1, 3] }
    }

    fn deployment_of(&self, regions: &Regions) -> Deployment {
        let mut deployment = regions.place(&[]);
        (deployment.timeout_factor, deployment.open_load) = (self.timeout_factor, true);
        deployment
    }
}
