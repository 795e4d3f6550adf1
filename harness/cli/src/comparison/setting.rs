//! The cluster and the timetable that all modes of a comparison share.
//!
//! ```text
//!   without a failure   election ── warm-up ──┤ measured for `time_ms` ├
//!   with a failure      election ── warm-up ──┤ before ── failure ── after ├
//! ```
//!
//! A failure has its own run and duration. Its figures include the failover, so they would otherwise depend on
//! `time_ms`.
//!
//! The simulation has no time below its step, which usually stands for a millisecond. For a faster network, it takes
//! several steps for each millisecond. Only plans and their runs count in steps; all other times are true ones.

use std::ops::Range;

use shakedown_results::comparison::LoadRecord;
use shakedown_simulator::plan::{Deployment, EqualTerms, LASTING_MS, Policy, Region, Regions};
use shakedown_system::Design;

use crate::comparison::plans::node_names;

/// The durations of the phases before the timeout factor applies, in milliseconds.
const ELECTION_MS: u64 = 450;
const WARM_UP_MS: u64 = 350;
const BEFORE_MS: u64 = 300;
const FAILURE_MS: u64 = 2_000;
const AFTER_MS: u64 = 700;
const TIME_MS: u64 = 2_000;

/// The number of writes that a client sends in the warm-up, on average.
const WARMING_REQUESTS: f64 = 2.0;

/// The syncs that timeouts allow for. A transaction waits for several, each of which may queue behind another.
const SYNCS: u64 = 4;

/// The default times before the network's factor applies.
const DETECT_MS: u64 = Policy::USUAL.detect_ms;
const TIMEOUT_MS: u64 = Policy::USUAL.timeout_ms;

/// The ports of a host of clients.
const PORTS: f64 = 56_000.0;

/// The default round trip without regions.
pub(crate) const RTT_MS: u64 = 4;

/// The default deadline without regions, in milliseconds.
pub(crate) const DEADLINE_MS: u64 = 400;
/// The round trips that the default deadline adds, since a distributed transaction needs several.
const ROUND_TRIPS: u64 = 5;

/// The default round trip within a region.
const LOCAL_RTT_MS: u64 = 2;
/// The longest time to detect a failure that a plan allows, in steps.
const MAX_DETECT_STEPS: u64 = 150_000;

/// The network and the disks. Times are in steps of the simulation.
#[derive(Clone, Debug)]
pub struct Hardware {
    pub steps_per_ms: u64,
    pub regions: Option<Regions>,
    /// The round trip without regions, which is even.
    pub rtt: Option<u64>,
    /// The least and the greatest duration of a sync.
    pub sync: Option<[u64; 2]>,
}

impl Default for Hardware {
    fn default() -> Hardware {
        Hardware { steps_per_ms: 1, regions: None, rtt: None, sync: None }
    }
}

/// The settings of a comparison, except for the load and the failures.
#[derive(Clone, Debug)]
pub struct Setting {
    pub nodes: usize,
    /// The most clients.
    pub clients: usize,
    pub steps_per_ms: u64,
    /// Their round trips are in steps.
    pub regions: Option<Regions>,
    /// The longest round trip.
    pub rtt_steps: u64,
    pub sync_steps: [u64; 2],
    /// The index of the region that has the first node in all plans.
    pub leader: Option<usize>,
    /// The same for the last node.
    pub witness: Option<usize>,
    /// The factor by which the network and the disks lengthen all default times.
    pub network_factor: u64,
    pub policy: Policy,
    pub deadline_ms: u64,
    /// The measured time without a failure.
    pub time_ms: u64,
    pub failure_ms: u64,
    /// True if the load around the measured times is cut short, to save memory.
    pub is_brief: bool,
}

impl Setting {
    /// Creates a setting whose times suit the latencies.
    pub fn new(nodes: usize, clients: usize, hardware: Hardware) -> Setting {
        let Hardware { steps_per_ms, regions, rtt, sync } = hardware;
        let rtt_steps = match &regions {
            Some(regions) if regions.round_trips().is_empty() => LOCAL_RTT_MS * steps_per_ms,
            Some(regions) => regions.longest_rtt_ms(),
            None => rtt.unwrap_or(RTT_MS * steps_per_ms),
        };

        let rtt_ms = rtt_steps.div_ceil(steps_per_ms);
        let slowest_sync = sync.map_or(0, |[_, most]| most.div_ceil(steps_per_ms));
        let factor = u64::from(Regions::default().timeout_factor(rtt_ms + SYNCS * slowest_sync));

        Setting {
            nodes,
            clients,
            steps_per_ms,
            regions,
            rtt_steps,
            sync_steps: sync.unwrap_or([0, steps_per_ms]),
            leader: None,
            witness: None,
            network_factor: factor,
            policy: Policy { timeout_ms: TIMEOUT_MS * factor, detect_ms: DETECT_MS * factor, ..Policy::USUAL },
            deadline_ms: DEADLINE_MS + (ROUND_TRIPS * (rtt_ms + slowest_sync) + 50) / 100 * 100,
            time_ms: TIME_MS * factor,
            failure_ms: FAILURE_MS * factor,
            is_brief: false,
        }
    }

    /// See [`Deployment::timeout_factor`].
    pub(crate) fn timeout_factor(&self) -> u32 {
        self.network_factor.max(self.policy.detect_ms.div_ceil(DETECT_MS)) as u32
    }

    pub fn steps(&self, milliseconds: u64) -> u64 {
        milliseconds * self.steps_per_ms
    }

    pub(crate) fn range_of_steps(&self, milliseconds: Range<u64>) -> Range<u64> {
        self.steps(milliseconds.start)..self.steps(milliseconds.end)
    }

    pub(crate) fn milliseconds(&self, steps: u64) -> f64 {
        steps as f64 / self.steps_per_ms as f64
    }

    /// True if a plan has room for these steps, also when the test of a winner doubles the timeouts.
    pub(crate) fn fits_into_plans(&self) -> bool {
        self.steps(self.calm().end.max(self.after_failure())) <= LASTING_MS
            && self.steps(2 * self.policy.timeout_ms) <= LASTING_MS
            && self.steps(2 * self.policy.detect_ms) <= MAX_DETECT_STEPS
    }

    /// The steps of the longest round trip with a sync.
    pub(crate) fn exchange_steps(&self) -> u64 {
        self.rtt_steps + self.sync_steps[1]
    }

    fn exchange_ms(&self) -> u64 {
        self.exchange_steps().div_ceil(self.steps_per_ms)
    }

    /// With a shorter time to detect a failure, elections would not finish.
    pub(crate) fn least_detect_ms(&self) -> u64 {
        (4 * self.exchange_ms()).max(DETECT_MS / 3)
    }

    /// With a shorter timeout, writes of three round trips would not be answered.
    pub(crate) fn least_timeout_ms(&self) -> u64 {
        4 * self.exchange_ms()
    }

    /// The duration of a failure in which a failover ends, also with twice the timeouts.
    pub(crate) fn failover_ms(&self) -> u64 {
        6 * self.policy.detect_ms + 4 * self.policy.timeout_ms
    }

    /// The shortest failure whose figures include the end of a failover.
    pub(crate) fn least_failure_ms(&self) -> u64 {
        self.deadline_ms + (2 * self.policy.detect_ms + self.policy.timeout_ms).max(self.deadline_ms)
    }

    /// A shorter wait for a write is its latency, and no outage.
    pub(crate) fn least_outage_ms(&self) -> u64 {
        TIMEOUT_MS * self.network_factor / 2
    }

    /// The terms of a mode's runs, in steps.
    pub(crate) fn terms(&self, design: Design) -> EqualTerms {
        let Policy { timeout_ms, detect_ms, .. } = self.policy;
        EqualTerms {
            policy: Policy { timeout_ms: self.steps(timeout_ms), detect_ms: self.steps(detect_ms), ..self.policy },
            own_detect_ms: design.detects_after.map_or(DETECT_MS, |time| time.as_millis() as u64),
            has_zones: self.regions.is_some(),
        }
    }

    /// The number of clients for a load, the same in each region or on each side of a partition. With more of them, some
    /// would not have opened their session in the warm-up, and the figures would show that instead of the protocol.
    pub fn clients(&self, load: &LoadRecord) -> usize {
        let rate = if load.reads < 1.0 { load.rate * (1.0 - load.reads) } else { load.rate };
        let warmed = (rate * (WARM_UP_MS * self.network_factor) as f64 / 1e3 / WARMING_REQUESTS) as usize;
        self.clients
            .min(warmed)
            .max(1)
            .next_multiple_of(self.regions.as_ref().map_or(2, |regions| regions.sizes().len()))
    }

    /// Lengthens a time by the timeout factor.
    pub(crate) fn scaled(&self, milliseconds: u64) -> u64 {
        milliseconds * u64::from(self.timeout_factor())
    }

    fn margin(&self, milliseconds: u64) -> u64 {
        milliseconds * self.network_factor / if self.is_brief { 10 } else { 1 }
    }

    /// The highest rate at which the clients' hosts have a port for each request that waits in a failure.
    pub(crate) fn most_rate_in_failure(&self) -> f64 {
        let hosts = self.regions.as_ref().map_or(2, |regions| regions.sizes().len());
        PORTS * hosts as f64 * 1e3 / self.failure_ms.min(self.policy.patience_ms()) as f64
    }

    /// The arrival of the first request.
    pub(crate) fn load_begins(&self) -> u64 {
        self.scaled(ELECTION_MS)
    }

    /// The measured time of a run without a failure.
    pub(crate) fn calm(&self) -> Range<u64> {
        let start = self.load_begins() + WARM_UP_MS * self.network_factor;
        start..start + self.time_ms
    }

    pub fn failure(&self) -> Range<u64> {
        let start = self.calm().start + self.margin(BEFORE_MS);
        start..start + self.failure_ms
    }

    /// The arrivals that count for a failure. Later requests could be answered in time after it has ended.
    pub(crate) fn during_failure(&self) -> Range<u64> {
        self.failure().start..self.failure().end.saturating_sub(self.deadline_ms)
    }

    /// The end of the load in a run with a failure.
    pub(crate) fn after_failure(&self) -> u64 {
        self.failure().end + self.margin(AFTER_MS)
    }

    /// The duration of the longest load.
    pub(crate) fn longest_ms(&self, has_failures: bool) -> u64 {
        self.calm().end.max(if has_failures { self.after_failure() } else { 0 }) - self.load_begins()
    }

    /// The names of the regions.
    pub(crate) fn region_names(&self) -> Vec<&str> {
        self.regions.iter().flat_map(Regions::sizes).map(|(name, _)| name.as_str()).collect()
    }

    /// The region of the first node in plans that do not move it.
    pub(crate) fn region_of_first_node(&self) -> Option<&str> {
        let sizes = self.regions.as_ref()?.sizes();
        let first = self.deployment(&node_names(Design::default(), self.nodes), 0).region_of("n1")?;
        Some(&sizes[first].0)
    }

    /// Places the nodes. Each `turn` moves the first node, which leads, to the next place. Consecutive places are in
    /// different regions, so that a few turns already cover all of them. A fixed leader or witness stays.
    pub(crate) fn deployment(&self, nodes: &[String], turn: usize) -> Deployment {
        let regions = self.regions.clone().unwrap_or_else(|| Regions::new([("all", nodes.len())]));
        let sizes = regions.sizes();
        let round = |round| (0..sizes.len()).filter(move |region| sizes[*region].1 > round);
        let mut places: Vec<usize> = (0..nodes.len()).flat_map(round).collect();

        let mut take = |region: Option<usize>| {
            let position = places.iter().position(|place| Some(*place) == region)?;
            places.rotate_left(position);
            Some(places.remove(0))
        };
        let witness = take(self.witness);
        let leader = take(self.leader);
        let moves = turn.checked_rem(places.len()).unwrap_or(0);
        places.rotate_left(moves);

        let mut deployment = self.deployment_of(&regions);
        for (node, region) in nodes.iter().zip(leader.into_iter().chain(places).chain(witness)) {
            deployment.regions[region].nodes.push(node.clone());
        }
        deployment
    }

    /// Places the nodes on the two future sides of a partition, with the usual latency between them.
    pub(crate) fn two_sides(&self, [majority, minority]: [&[String]; 2]) -> Deployment {
        let side = |name: &str, nodes: &[String]| Region { name: name.to_owned(), nodes: nodes.to_vec() };
        let mut deployment = self.deployment_of(&Regions::default());
        deployment.regions = vec![side("majority", majority), side("minority", minority)];
        deployment.rtt_ms = vec![("majority".to_owned(), "minority".to_owned(), self.latency_steps().iter().sum())];
        deployment
    }

    /// The least and the greatest latency in one place. There is no jitter: it would reorder datagrams, which
    /// costs some of our systems a round trip and real ones over TCP nothing.
    pub(crate) fn latency_steps(&self) -> [u64; 2] {
        let Some(regions) = &self.regions else { return [self.rtt_steps / 2; 2] };

        // No region is farther from itself than from another one.
        let round_trips = regions.round_trips().iter().map(|(.., rtt)| *rtt);
        [round_trips.fold(self.steps(LOCAL_RTT_MS), u64::min) / 2; 2]
    }

    fn deployment_of(&self, regions: &Regions) -> Deployment {
        let mut deployment = regions.place(&[]);
        deployment.timeout_factor = self.timeout_factor() * self.steps_per_ms as u32;
        deployment.open_load = true;
        deployment
    }
}
