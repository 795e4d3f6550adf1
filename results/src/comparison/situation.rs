//! The service that clients received from one mode, without a failure or during one.

use serde::{Deserialize, Serialize};

use super::Risk;

use super::Copies;

/// The least number of requests, over all plans, on which a figure may rest.
pub const MIN_REQUESTS: usize = 100;

/// A quantity that was measured in each plan, with its spread. The spread of a percentile also covers its sampling error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Figure {
    /// The mean over the plans. A percentile is that of the requests of all plans together.
    pub mean: f64,
    /// The lower end of the spread. No plan had a lower value.
    pub least: f64,
    /// The upper end of the spread. No plan had a greater value.
    pub most: f64,
}

impl Figure {
    /// Summarises one value for each plan. Returns `None` without values.
    pub fn from_values(values: impl IntoIterator<Item = f64>) -> Option<Figure> {
        let values: Vec<f64> = values.into_iter().collect();
        let least = values.iter().copied().reduce(f64::min)?;
        let most = values.iter().copied().reduce(f64::max)?;
        Some(Figure { mean: (values.iter().sum::<f64>() / values.len() as f64).clamp(least, most), least, most })
    }

    /// The distance from the mean to the farther end of the spread.
    pub fn spread(self) -> f64 {
        (self.most - self.mean).max(self.mean - self.least)
    }
}

/// The service for reads, or for writes. A figure is absent if it would rest on fewer than [`MIN_REQUESTS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Service {
    /// The number of requests in all plans.
    pub requests: usize,
    /// The share of requests that were answered within the deadline, from 0 to 1.
    pub availability: Option<Figure>,
    /// The median latency of the answered requests, in milliseconds.
    pub p50_ms: Option<Figure>,
    /// The 99th percentile of that latency.
    pub p99_ms: Option<Figure>,
}

/// The service for a group of clients.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// `all`, the name of a region, `majority` or `minority`. In an even split, `minority` is the region that is cut off.
    pub name: String,
    /// Requests that change nothing.
    pub reads: Service,
    /// All other requests. An order is answered when it is done.
    pub writes: Service,
    /// For orders, the same writes until they were accepted: recorded durably, whether or not they can be completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Service>,
}

/// Normal operation, or a failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Situation {
    /// `none`, or the failure as `--lose` names it: `node`, `region:eu`.
    pub name: String,
    /// Example: `all nodes in eu are down`.
    pub description: String,
    /// All clients.
    pub all: Group,
    /// The clients of each region. Empty without regions.
    pub regions: Vec<Group>,
    /// The clients on the majority and on the minority side. Empty unless the failure is a partition.
    pub sides: Vec<Group>,
    /// The longest time during the failure for which a write was waiting and none was acknowledged.
    pub write_outage_ms: Option<Figure>,
    /// The indices of the plans in which that outage took up most of the failure, and lasted until its end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped_plans: Vec<usize>,
    /// The number of acknowledged writes that were lost.
    pub lost_writes: Option<Figure>,
    /// The share of reads that missed a write which had been acknowledged before they began, from 0 to 1.
    pub stale_reads: Option<Figure>,
    /// The 99th percentile, over all reads, of the time since the first write that a read missed was acknowledged.
    pub staleness_p99_ms: Option<Figure>,
    /// The longest time for which a prepared transaction held its locks and waited for the decision.
    pub blocked_ms: Option<Figure>,
    /// For each plan, the copies that the failure takes. Empty if a plan loses no node, or if their places are unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<Copies>,
    /// For each plan, the writes that were at risk. Empty if they were not measured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub risks: Vec<Risk>,
    /// The reads among which stale ones were counted.
    pub answered_reads: u64,
    /// The writes among which lost ones were counted.
    pub checked_writes: u64,
    /// For each plan, the region of the first leader, or without regions its name. Empty for systems without a leader.
    pub leaders: Vec<String>,
    /// For each plan with answers, their mean latency. All modes ran the same plans, so these compare in pairs.
    pub mean_latencies_ms: Vec<f64>,
    /// The course of the runs.
    pub course: Course,
    /// The 1st to the 99th percentile of the latency of reads, over all plans. Empty with too few answers.
    pub read_percentiles_ms: Vec<f64>,
    /// The same for writes.
    pub write_percentiles_ms: Vec<f64>,
}

/// Throughput and latency over time, in intervals of equal length. Time counts from the end of the warm-up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Course {
    /// The length of an interval.
    pub interval_ms: f64,
    /// The start and the end of the failure. Absent if there is none, or if its time differs between the plans.
    pub failure_ms: Option<[f64; 2]>,
    /// The intervals, in order.
    pub intervals: Vec<Interval>,
}

/// The requests of one interval, over all plans.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Interval {
    /// Reads per second that were answered in the interval, and within their deadline.
    pub reads_per_second: f64,
    /// The same for writes.
    pub writes_per_second: f64,
    /// The median latency of the answered reads that arrived in the interval.
    pub read_p50_ms: Option<f64>,
    /// The same for writes.
    pub write_p50_ms: Option<f64>,
}
