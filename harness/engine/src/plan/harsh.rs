//! The setting that selects the harsh simulation. A plan without it runs in the mild one, as stored plans did.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{LASTING_MS, Plan, PlanError, Setting};
use crate::faults::CLIENTS;
use crate::simulation::scheduling::choices::{Chance, Choice};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Harsh {
    pub chances: Vec<Chance>,
    pub choices: Vec<Choice>,
    /// The home of all clients. Otherwise they are spread over the nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<String>,
    /// True if a power loss closes connections as a kill does. A reduction tries this, to tell its two effects apart.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub closes_at_power_loss: bool,
    /// The earliest time of each client's first operation, of its second one, and so on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_before_ms: Vec<u64>,
}

impl Harsh {
    pub fn validate(&self, nodes: &[String]) -> Result<(), PlanError> {
        let invalid = |field: String, problem: &str| Err(Setting::Harsh.invalid(&field, problem.to_owned()));

        for (at, Chance { kind, percent, wait_ms: [least, most], .. }) in self.chances.iter().enumerate() {
            if *percent > 100 || least > most || self.chances[..at].iter().any(|other| other.kind == *kind) {
                return invalid(
                    format!("chances[{at}]"),
                    "expected a new kind, a percent up to 100, and the shorter wait first",
                );
            }
        }
        if let Some(at) =
            self.choices.iter().position(|choice| !nodes.contains(&choice.host) && !choice.host.starts_with(CLIENTS))
        {
            return invalid(format!("choices[{at}].host"), &format!("there is no host {:?}", self.choices[at].host));
        }
        if let Some(home) = self.home.as_ref().filter(|home| !nodes.contains(home)) {
            return invalid("home".to_owned(), &format!("there is no node {home:?}"));
        }
        if self.not_before_ms.iter().any(|time| *time > LASTING_MS) {
            return invalid("not_before_ms".to_owned(), "expected at most 3600000 (an hour)");
        }
        Ok(())
    }
}

impl Plan {
    pub(crate) fn harsh(&self) -> Option<Harsh> {
        self.setting(Setting::Harsh).ok().flatten()
    }

    pub(crate) fn store_harsh(&mut self, harsh: &Harsh) {
        self.store(Setting::Harsh, json!(harsh));
    }

    /// Does nothing in a plan of the mild simulation.
    pub(crate) fn change_harsh(&mut self, change: impl FnOnce(&mut Harsh)) {
        if let Some(mut harsh) = self.harsh() {
            change(&mut harsh);
            self.store_harsh(&harsh);
        }
    }

    pub(crate) fn with_harsh(&self, change: impl FnOnce(&mut Harsh)) -> Plan {
        let mut plan = self.clone();
        plan.change_harsh(change);
        plan
    }
}
