//! The experiments that the probes have made on the data of a system. The first seed of a campaign records them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Probing {
    /// Each route of the tests that may write.
    pub routes: BTreeMap<String, RouteProbes>,
    /// The stops between two requests that the tests themselves have judged.
    pub restarts: u64,
    /// The experiments for which the budget did not suffice.
    pub untried: u64,
    /// The experiments that looked wrong, but that the budget did not suffice to confirm.
    pub suspects: BTreeSet<String>,
    /// A sentence for each harmless deviation.
    pub remarks: BTreeSet<String>,
    /// A sentence for each part of the traffic that could not be probed.
    pub gaps: BTreeSet<String>,
}

/// The numbers of judged experiments on one route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteProbes {
    /// True if a read shows the effect of such a write. `None` if that was not tried.
    pub is_seen: Option<bool>,
    pub durability: u64,
    pub atomicity: u64,
    pub linearizability: u64,
}

impl Probing {
    /// True if a write was read back after a stop.
    pub fn has_judged_durability(&self) -> bool {
        self.routes.values().any(|route| route.durability > 0)
    }
}
