//! The comparison of modes and systems under the same plans: guarantees, availability and cost. It's available as data,
//! terminal text and an HTML page.

mod bar;
mod cell;
mod charts;
mod choice;
mod conditions;
mod copies;
mod costs;
mod failures;
mod focus;
mod holding;
mod lead;
mod matrix;
mod overload;
mod own;
mod page;
mod paths;
mod report;
mod respects;
mod risk;
mod rollouts;
mod scorecard;
mod sentence;
mod service;
mod situation;
mod study;
mod summary;
mod survival;
mod sweep;
mod table;
mod text;
mod timeline;
mod verdict;
mod workloads;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::record::ONLY_MODE;
use crate::text::{counted, visible};

pub use copies::Copies;
pub(crate) use matrix::Matrices;
pub use rollouts::RolloutRecord;
pub use situation::{Course, Figure, Group, Interval, MIN_REQUESTS, Service, Situation};
pub use study::{LoadRecord, MeasuredMode, ScenarioRecord, Study};
pub(crate) use timeline::HeldRecord;
pub use timeline::{LateRecord, TimelineRecord};
pub use {
    lead::Lead,
    own::OrderCounts,
    paths::{PathRecord, PathRecords},
    report::{Method, Report, Section, Times},
    risk::{Exclusion, Exclusions, Risk},
    sweep::{Sweep, SweepPoint},
};

/// The schema of a [`Study`].
pub const COMPARISON_SCHEMA: &str = "shakedown/comparison/2";

/// The results of one mode.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ModeRecord {
    /// The system.
    pub system: String,
    /// The mode.
    pub mode: String,
    /// The workload.
    pub workload: String,
    /// A description of the mode.
    pub summary: String,
    /// The conditions under which the mode promises nothing, such as `power fails`.
    #[serde(default)]
    pub unless: Vec<String>,
    /// The number of runs.
    pub runs: usize,
    /// The number of failed runs, whether by a broken claim, a violated invariant, a panic or a missing recovery.
    pub failed: usize,
    /// The number of runs with the verdict `unknown`.
    pub undecided: u64,
    /// The number of operations in all runs.
    pub operations: usize,
    /// The tested guarantees, strongest first.
    pub guarantees: Vec<GuaranteeRecord>,
    /// The number of nodes that store each value.
    #[serde(default)]
    pub copies: Option<usize>,
    /// The time after which a client switches to another node, in milliseconds.
    #[serde(default)]
    pub client_waits_ms: Option<f64>,
    /// The median time until the first operation was served, in milliseconds. Earlier operations don't count towards
    /// `calm`.
    #[serde(default)]
    pub first_served_ms: Option<f64>,
    /// Service without faults, after the first operation was served.
    pub calm: ServiceRecord,
    /// Service on the majority side of a partition.
    pub majority: ServiceRecord,
    /// Service on the minority side of a partition.
    pub minority: ServiceRecord,
    /// Service while one node is down.
    pub one_dead: ServiceRecord,
    /// Service for writes while a fault lasted. The latencies include those without faults.
    #[serde(default)]
    pub writes: ServiceRecord,
    /// The median time from the end of a partition until a client on the minority side was served, in milliseconds.
    pub recovery_ms: Option<f64>,
    /// The number of messages per operation, including background traffic.
    pub messages_per_operation: f64,
    /// The number of messages that an idle cluster sends in a second.
    #[serde(default)]
    pub idle_messages_per_second: f64,
    /// The number of messages per operation, without the traffic of an idle cluster.
    #[serde(default)]
    pub added_messages_per_operation: f64,
    /// The number of disk syncs per operation, at all nodes.
    #[serde(default)]
    pub syncs_per_operation: f64,
    /// The number of bytes per operation.
    #[serde(default)]
    pub bytes_per_operation: f64,
    /// The strategy by which the version changed, if it did, and the requests that it harmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutRecord>,
    /// The holders of the lock, or the primaries, in the run of the first plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeline: Option<TimelineRecord>,
    /// The position of the situation that `timeline` shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeline_situation: Option<usize>,
    /// Present for the workload of orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orders: Option<OrderCounts>,
    /// The harm that the mode rules out.
    pub never: Exclusions,
    /// The medians of the system's own measurements.
    pub figures: BTreeMap<String, u64>,
    /// The maxima of the same measurements. They show what only few plans reach.
    #[serde(default)]
    pub most: BTreeMap<String, u64>,
}

/// The results for one guarantee over all runs of a mode.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GuaranteeRecord {
    /// The guarantee.
    pub name: String,
    /// The guarantee in one sentence.
    #[serde(default)]
    pub summary: String,
    /// True if the mode claims it.
    pub claimed: bool,
    /// True if the mode's system has no column for it, but the mode's claims imply it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub foreign: bool,
    /// The number of runs in which it held.
    pub held: usize,
    /// The number of runs in which it was broken.
    pub broken: usize,
    /// The first anomaly that broke it. If the guarantee is not claimed, its run may be one that `broken` does not count.
    pub example: Option<ExampleRecord>,
}

/// An example of an anomaly.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ExampleRecord {
    /// The seed of its run.
    pub seed: u64,
    /// The anomaly's name in the literature.
    pub anomaly: String,
    /// The anomaly in one sentence.
    pub sentence: String,
    /// The operation that completed the anomaly, by the index of its invocation.
    #[serde(default)]
    pub operation: Option<u64>,
    /// The run's directory beside the page, if it was kept.
    pub run: Option<String>,
}

/// The service that clients received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ServiceRecord {
    /// The number of operations invoked.
    pub asked: usize,
    /// The number of operations answered in time.
    pub served: usize,
    /// The median latency in milliseconds.
    pub p50_ms: Option<f64>,
    /// The 99th percentile of the latency in milliseconds.
    pub p99_ms: Option<f64>,
}

impl ServiceRecord {
    /// Returns the share of operations answered in time.
    pub fn availability(&self) -> Option<f64> {
        (self.asked > 0).then(|| self.served as f64 / self.asked as f64)
    }
}

impl GuaranteeRecord {
    /// Counts a run that broke the guarantee. The first one is the example.
    pub fn add_broken(&mut self, example: ExampleRecord) {
        self.broken += 1;
        self.example.get_or_insert(example);
    }

    /// Returns true if a measured run broke the guarantee, or an example shows that the mode does not offer it.
    fn is_broken(&self) -> bool {
        self.broken > 0 || (!self.claimed && self.example.is_some())
    }
}

impl ModeRecord {
    /// Returns the service without faults, on the majority and on the minority side of a partition, and with one node
    /// down.
    pub fn services(&mut self) -> [&mut ServiceRecord; 4] {
        [&mut self.calm, &mut self.majority, &mut self.minority, &mut self.one_dead]
    }

    /// Returns the system and mode, such as `raft-kv/log`, with the strategy of a rollout.
    pub fn name(&self) -> String {
        let rollout = self.rollout.as_ref().map(|rollout| format!(" {}", rollout.strategy)).unwrap_or_default();
        format!("{}/{}{rollout}", self.system, self.mode)
    }

    /// Returns the name below a heading that names the system.
    fn short_name(&self) -> &str {
        match &self.rollout {
            Some(rollout) => &rollout.strategy,
            None if self.mode == ONLY_MODE => &self.system,
            None => &self.mode,
        }
    }

    /// Returns what the mode is, in a few words: the first clause of its summary.
    pub(crate) fn brief(&self) -> String {
        visible(self.summary.split([';', ':']).next().unwrap_or_default().trim())
    }

    fn guarantee(&self, name: &str) -> Option<&GuaranteeRecord> {
        self.guarantees.iter().find(|guarantee| guarantee.name == name)
    }

    fn broke(&self) -> String {
        let is_broken = |guarantee: &&GuaranteeRecord| guarantee.claimed && guarantee.broken > 0;
        let broken = self.guarantees.iter().find(is_broken).map_or("a guarantee", |broken| &broken.name);
        format!("{} broke {} in {} of {}", self.name(), visible(broken), self.failed, counted(self.runs as u64, "run"))
    }
}

impl Study {
    /// Returns the name of a mode, without the system if there is only one.
    fn label(&self, mode: &ModeRecord) -> String {
        let is_only_system = self.modes.iter().all(|other| other.system == mode.system);
        if is_only_system { visible(mode.short_name()) } else { visible(&mode.name()) }
    }

    /// Returns the number of modes and plans: `3 modes under the same 20 plans`.
    fn headline(&self) -> String {
        let what = if self.modes.iter().any(|mode| mode.rollout.is_some()) { "rollout" } else { "mode" };
        let modes = counted(self.modes.len() as u64, what);
        match self.seeds {
            1 => format!("{modes} under the same plan"),
            seeds => format!("{modes} under the same {seeds} plans"),
        }
    }
}

/// Returns the items without repetitions, in the order of their first appearance.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}
