//! The setting that lets stored plans keep the ending that they had.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Plan, PlanError, Setting};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EndingSetting {
    reads_first: bool,
}

impl Plan {
    /// True if the clients read everything before their probes. Sealing records this, so a plan with a hash and without
    /// the setting was stored by a release that began with the probes.
    pub(crate) fn reads_first(&self) -> Result<bool, PlanError> {
        let ending: Option<EndingSetting> = self.setting(Setting::Ending)?;
        Ok(ending.map_or(self.hash.is_empty(), |ending| ending.reads_first))
    }

    pub(super) fn record_ending(&mut self) {
        if let Ok(true) = self.reads_first() {
            self.store(Setting::Ending, json!(EndingSetting { reads_first: true }));
        }
    }
}
