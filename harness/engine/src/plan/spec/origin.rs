//! The system file that a plan of real processes belongs to.

use serde::{Deserialize, Serialize};

use crate::plan::{Plan, Setting};

/// The source of a real system, which its plans record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// The name of an included system, or the path of a system file.
    pub system: String,
    /// The claims that the user adds to those of each mode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<String>,
}

impl Origin {
    /// Returns `None` for a plan of a simulated system, and for a malformed origin, which [`Plan::validate`] reports.
    pub fn of(plan: &Plan) -> Option<Origin> {
        plan.setting(Setting::Processes).ok().flatten()
    }

    /// Adds the origin to the parameters of a plan.
    pub fn record_in(&self, plan: &mut Plan) {
        plan.store(Setting::Processes, serde_json::json!(self));
    }
}
