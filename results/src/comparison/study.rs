//! A comparison together with the scenario that it measured, and with what clients experienced in it.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::{Figure, ModeRecord, Situation};
use crate::text::counted;

/// The result of `shakedown compare`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Study {
    /// [`COMPARISON_SCHEMA`](super::COMPARISON_SCHEMA).
    pub schema: String,
    /// The version of Shakedown.
    pub version: String,
    /// The command that repeats the comparison.
    pub command: String,
    /// The number of plans that each mode ran in each situation.
    pub seeds: usize,
    /// The number of nodes.
    pub nodes: u32,
    /// The settings that all modes share.
    #[serde(default)]
    pub scenario: ScenarioRecord,
    /// The modes, in display order. Modes with the same workload form a table.
    pub modes: Vec<MeasuredMode>,
}

impl Study {
    /// Says whether the modes kept their promises: `1 broke a promise, 2 runs undecided`.
    pub(super) fn promises(&self) -> String {
        let failed = self.modes.iter().filter(|mode| mode.failed > 0).count();
        let undecided = self.modes.iter().map(|mode| mode.undecided).sum();

        match (failed, undecided) {
            (0, 0) if self.modes.len() == 1 => "it kept its guarantees".to_owned(),
            (0, 0) => "each kept its own guarantees".to_owned(),
            (0, _) => format!("{} undecided", counted(undecided, "run")),
            (_, 0) => format!("{failed} broke a guarantee"),
            _ => format!("{failed} broke a guarantee, {} undecided", counted(undecided, "run")),
        }
    }

    #[cfg(test)]
    pub(super) fn from_records(records: Vec<ModeRecord>) -> Study {
        let modes = records.into_iter().map(|record| MeasuredMode { record, ..MeasuredMode::default() }).collect();
        Study { modes, ..Study::default() }
    }

    pub(super) fn has_real(&self) -> bool {
        self.modes.iter().any(|mode| mode.is_real)
    }
}

/// The settings of a comparison. Times are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ScenarioRecord {
    /// The guarantees that a mode must promise to qualify.
    pub need: Vec<String>,
    /// The name of each region, with its number of nodes. Empty without regions.
    pub regions: Vec<(String, usize)>,
    /// The round-trip time between each pair of regions.
    pub rtt_ms: Vec<(String, String, u64)>,
    /// The least and the greatest duration of a sync.
    pub sync_ms: [u64; 2],
    /// The time within which an answer counts towards availability.
    pub deadline_ms: u64,
    /// The duration of each failure.
    pub failure_ms: u64,
    /// The factor by which all timeouts of the systems were lengthened to suit the latency.
    pub timeout_factor: u32,
    /// Sentences that readers need to interpret the figures, such as how to get those that were withheld.
    pub notes: Vec<String>,
}

/// A mode with its measurements under load.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MeasuredMode {
    /// The guarantees and the totals.
    #[serde(flatten)]
    pub record: ModeRecord,
    /// The claim by which tables name the mode's strength. It is empty if the mode claims nothing in this scenario.
    #[serde(default)]
    pub headline: String,
    /// The requests. Absent if the workload has a load of its own, and in rollouts.
    #[serde(default)]
    pub load: Option<LoadRecord>,
    /// Normal operation first, then each failure. Empty without `load`.
    #[serde(default)]
    pub situations: Vec<Situation>,
    /// For distributed transactions, the time for which participants hold their locks if the coordinator dies after the
    /// last vote and stays down for the duration of a failure.
    #[serde(default)]
    pub coordinator_blocks_ms: Option<Figure>,
    /// True if the figures are of real processes, and false if they are simulated.
    #[serde(default, rename = "real")]
    pub is_real: bool,
}

impl MeasuredMode {
    /// Returns the headline, or for a record without one the first guarantee that it promises.
    pub(super) fn promise(&self) -> &str {
        let first = self.guarantees.iter().find(|guarantee| guarantee.claimed).map(|guarantee| &guarantee.name);
        Some(&self.headline).filter(|name| !name.is_empty()).or(first).map_or("nothing", |name| name)
    }
}

impl Deref for MeasuredMode {
    type Target = ModeRecord;

    fn deref(&self) -> &ModeRecord {
        &self.record
    }
}

/// The requests that all modes of a table receive.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LoadRecord {
    /// Requests per second, from all clients.
    pub rate: f64,
    /// The share of reads, from 0 to 1.
    pub reads: f64,
    /// The number of keys, if the workload has keys to choose from.
    pub keys: Option<u32>,
    /// The exponent of the Zipf distribution of the keys. 0 is uniform.
    pub skew: f64,
}
