//! The parts of its plan that a run of programs has really exercised.
//! `campaign_coverage.rs` judges its sum over a campaign.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::probing::Probing;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// If faults were dropped: the kinds of the last fault, and of those that overlapped it.
    pub last_faults: BTreeSet<String>,
    /// Each command of `[tests]`, also if this run did not use it.
    pub tests: BTreeMap<String, TestUse>,
    pub erasure: Option<Erasure>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probes: Option<Probing>,
}

/// The counts of one command, in a run or in several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestUse {
    pub starts: u64,
    pub failures: u64,
    /// The starts during which the node of the command was killed.
    pub kills: u64,
    /// The runs in which it skipped more after the faults than before.
    pub more_skips: u64,
    /// The runs in which it was a final command, and those in which it had `may_fail`.
    pub as_final: u64,
    pub excused: u64,
}

/// The result of erasing the data of all nodes under the tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Erasure {
    /// The trial did not get that far, or a test may have failed at the mere restart.
    Untried,
    Unnoticed,
    Noticed,
}

impl TestUse {
    pub(super) fn add(&mut self, run: TestUse) {
        self.starts = self.starts.saturating_add(run.starts);
        self.failures = self.failures.saturating_add(run.failures);
        self.kills = self.kills.saturating_add(run.kills);
        self.more_skips = self.more_skips.saturating_add(run.more_skips);
        self.as_final = self.as_final.saturating_add(run.as_final);
        self.excused = self.excused.saturating_add(run.excused);
    }
}
