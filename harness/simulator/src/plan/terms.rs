//! The settings that all modes of a comparison share.

use serde::{Deserialize, Serialize};

use super::{LASTING_MS, Plan, PlanError, invalid_at};

/// The largest number of retries.
pub const MAX_RETRIES: u32 = 200;

/// A size limit that no run reaches.
const UNREACHED: usize = 1 << 30;

/// The node that a client asks after a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NextNode {
    Nearest,
    Random,
}

/// How clients and nodes react to silence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// The time for which a client waits for one node.
    pub timeout_ms: u64,
    /// The number of further timeouts after which it gives up.
    pub retries: u32,
    pub next_node: NextNode,
    /// The time after which nodes replace a silent leader.
    pub detect_ms: u64,
}

impl Policy {
    /// The policy of `raft-kv`, which is the default of a comparison on a fast network.
    pub const USUAL: Policy = Policy { timeout_ms: 120, retries: 6, next_node: NextNode::Nearest, detect_ms: 150 };

    /// The time limit of an operation.
    pub fn patience_ms(&self) -> u64 {
        self.timeout_ms * u64::from(self.retries + 1)
    }

    /// The delay of a client whose node has answered that it cannot serve.
    pub fn pause_ms(&self) -> u64 {
        self.timeout_ms.min(self.detect_ms).div_ceil(6)
    }
}

/// The terms of one run. With them, the built-in systems also pipeline alike, and receive while they sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EqualTerms {
    pub policy: Policy,
    /// The time that passes on the system's clocks during [`Policy::detect_ms`].
    pub own_detect_ms: u64,
    /// True if the regions are zones, over which copies are spread.
    pub has_zones: bool,
}

impl EqualTerms {
    pub fn slowdown(&self) -> Slowdown {
        Slowdown { simulated: self.policy.detect_ms, own: self.own_detect_ms }
    }

    /// Adds the terms to a plan. Snapshots and compactions are turned off, since each system has its own thresholds.
    pub fn apply_to(self, plan: &mut Plan) {
        plan.terms = Some(self);
        plan.search.limits.extend(["segment", "snapshot"].map(|name| (name.into(), UNREACHED)));
    }

    pub(crate) fn validate(&self) -> Result<(), PlanError> {
        let limited = [
            ("policy.timeout_ms", self.policy.timeout_ms, 1..=LASTING_MS),
            ("policy.retries", self.policy.retries.into(), 0..=MAX_RETRIES.into()),
            ("policy.detect_ms", self.policy.detect_ms, 10..=150_000),
            ("own_detect_ms", self.own_detect_ms, 100..=1_000),
        ];

        for (field, value, range) in limited {
            if !range.contains(&value) {
                let problem = format!("found {value}, expected {} to {}", range.start(), range.end());
                return Err(invalid_at(format!("terms.{field}"), problem));
            }
        }
        Ok(())
    }
}

/// The ratio of simulated time to the time on a system's own clocks.
#[derive(Clone, Copy, Debug)]
pub struct Slowdown {
    simulated: u64,
    own: u64,
}

impl Slowdown {
    pub(crate) fn by(factor: u32) -> Slowdown {
        Slowdown { simulated: factor.into(), own: 1 }
    }

    pub(crate) fn to_own(self, time: u64) -> u64 {
        time.saturating_mul(self.own) / self.simulated
    }

    pub fn to_simulated(self, time: u64) -> u64 {
        time.saturating_mul(self.simulated) / self.own
    }

    pub(crate) fn rounded_up(self) -> u64 {
        self.simulated.div_ceil(self.own)
    }

    /// The rate of the clocks, unless it is 1.
    pub(crate) fn rate(self) -> Option<f64> {
        (self.own != self.simulated).then(|| self.own as f64 / self.simulated as f64)
    }
}
