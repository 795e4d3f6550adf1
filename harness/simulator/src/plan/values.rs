//! The data that a seed chooses for programs: the sizes of values, deletes, and the variables of the system file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::plan::{PlanError, invalid_at};

/// A request has up to two values, and must fit into a line of the clients' protocol.
const MAX_BYTES: u32 = 4 << 20;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Values {
    /// The size of the largest value. Without it, each value is only its number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_bytes: Option<u32>,
    /// Present until the plan has run. The plan of a run has only what its client has accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offer: Option<Offer>,
    /// Replaces variables of the system file.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
    /// True if servers should sync all their files with one call, which is cheaper to simulate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prefers_syncfs: bool,
}

/// A plan is drawn before its client has said what it supports.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Offer {
    pub most_bytes: u32,
    /// True if some of the writes may become deletes.
    pub deletes: bool,
}

impl Values {
    /// The size of the largest value for a client that supports texts.
    pub fn size_limit(&self) -> u32 {
        self.offer.map(|offer| offer.most_bytes).or(self.most_bytes).unwrap_or(0)
    }

    pub(crate) fn validate(&self) -> Result<(), PlanError> {
        if self.size_limit() > MAX_BYTES {
            return Err(invalid_at("workload.values.most_bytes", format!("expected at most {MAX_BYTES}")));
        }
        Ok(())
    }
}
