//! The setting of a run's ending: its order in stored plans, and the probes that a reduction has left.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Plan, PlanError, Setting};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EndingSetting {
    reads_first: bool,
    /// The clients that probe the recovery; all if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    probes: Option<Vec<u32>>,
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
            self.store(Setting::Ending, json!(EndingSetting { reads_first: true, probes: self.listed_probes() }));
        }
    }

    fn listed_probes(&self) -> Option<Vec<u32>> {
        self.setting::<EndingSetting>(Setting::Ending).ok()??.probes
    }

    /// The clients that probe the recovery.
    pub(crate) fn probes(&self) -> Vec<u32> {
        let listed = self.listed_probes();
        (0..self.clients.len() as u32).filter(|client| listed.as_ref().is_none_or(|all| all.contains(client))).collect()
    }

    pub(crate) fn with_probes(mut self, clients: Vec<u32>) -> Plan {
        if let Ok(reads_first) = self.reads_first() {
            self.store(Setting::Ending, json!(EndingSetting { reads_first, probes: Some(clients) }));
        }
        self
    }
}
