//! The parts of a plan that react to its run: triggers of faults, phases without writes, releases of late messages,
//! the messages that a fault hits, and size limits.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_system::tuning::Switch;

use super::change::Change;
use super::{LASTING_MS, Onset, PlanError, invalid_at};
use crate::faults::HALVES;
use crate::simulation::network::boundaries::Boundary;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SearchSetting {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<Trigger>,
    /// True if the syncs of directories are boundaries of their own kinds. That changes which kind a trigger chooses.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub watches_names: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<Hold>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub releases: Vec<MessageRelease>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hits: Vec<Hit>,
    /// The operations that clients invoke during a hold, in turn.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reads: Vec<Json>,
    /// The results of `shakedown::limit`, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, usize>,
    /// Chooses the limits that are not listed. Without it, they keep their usual values.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits_seed: Option<u64>,
    /// The switches of a built-in system that are on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tuning: Vec<Switch>,
}

/// An event for [`Onset::On`] that occurs once: at the first boundary of one kind after a time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    pub name: String,
    pub after_ms: u64,
    pub boundary: Boundary,
    /// Chooses among the kinds that the run has shown so far, each with the same probability.
    pub seed: u64,
    /// Replaces that choice in a reduced plan of programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call: Option<ExactCall>,
}

/// The call at which a fault has struck.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExactCall {
    pub kind: CallKind,
    /// Counts the calls of that kind from the trigger's time on, from 1.
    pub nth: u32,
    /// Without such a call, the trigger fires this long after its time. A longer wait would upset the rest of the plan.
    /// If this is absent, the trigger is tied to its call, and never fires without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged, try_from = "Json")]
pub enum CallKind {
    /// For a message, a file outside the node's directory, and in the plans of earlier releases.
    Hash(u64),
    Change(Change),
}

impl TryFrom<Json> for CallKind {
    type Error = serde_json::Error;

    fn try_from(stored: Json) -> Result<CallKind, serde_json::Error> {
        stored
            .as_u64()
            .map_or_else(|| Change::deserialize(stored).map(CallKind::Change), |hash| Ok(CallKind::Hash(hash)))
    }
}

/// A phase in which no client writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hold {
    /// The trigger from which `after_ms` counts; the start of the run if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    pub after_ms: u64,
    pub lasts_ms: u64,
    /// True if the clients do not read either.
    pub is_idle: bool,
    /// `clients-1` or `clients-2` to hold only those with even or with odd numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<String>,
}

/// Lets the datagrams of a `late-message` wait for an event at their receiver. Its delay becomes their longest wait.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageRelease {
    /// The number of the fault, which may have been removed.
    pub fault: u32,
    pub on: Cue,
    /// The longest time from the event to the arrival.
    pub within_ms: u64,
}

/// A message that a fault with a rate hits, such as `loss`. A fault with listed hits spares all other messages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hit {
    /// The number of the fault, which may have been removed.
    pub fault: u32,
    /// The kind of message, if its system names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    pub from: String,
    pub to: String,
    /// Counts such messages from the start of the fault, from 1.
    pub nth: u32,
    /// Draws the delay, or the flipped bit.
    pub seed: u64,
}

/// A change of a node's context that shows without knowledge of its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cue {
    /// It starts again, with or without its disk.
    Restart,
    /// It starts with an empty disk.
    LostDisk,
    /// It sends or is sent a kind of message after a pause of that kind. Elections, ballots and changes of the members
    /// begin so.
    NewRound,
}

impl Trigger {
    pub fn starts(&self, begins: &Onset) -> bool {
        matches!(begins, Onset::On { on, .. } if *on == self.name)
    }
}

impl SearchSetting {
    pub fn validate(&self) -> Result<(), PlanError> {
        for (at, hold) in self.holds.iter().enumerate() {
            let problem = if hold.after_ms.max(hold.lasts_ms) > LASTING_MS {
                "expected times of at most 3600000 (an hour)"
            } else if hold.on.as_ref().is_some_and(|on| self.triggers.iter().all(|trigger| trigger.name != *on)) {
                "`on` names no trigger"
            } else if hold.clients.as_deref().is_some_and(|clients| !HALVES.contains(&clients)) {
                "expected clients-1 or clients-2 as `clients`"
            } else {
                continue;
            };
            return Err(invalid_at(format!("search.holds[{at}]"), problem.to_owned()));
        }

        if let Some(at) = self.releases.iter().position(|release| release.within_ms > 60_000) {
            let place = format!("releases[{at}].within_ms");
            return Err(invalid_at(format!("search.{place}"), "expected at most 60000".to_owned()));
        }

        if let Some(at) = self.hits.iter().position(|hit| hit.nth == 0) {
            return Err(invalid_at(format!("search.hits[{at}].nth"), "expected at least 1".to_owned()));
        }

        match self.limits.iter().find(|(_, limit)| **limit == 0) {
            Some((name, _)) => Err(invalid_at("search.limits", format!("{name:?} is 0, expected at least 1"))),
            None => Ok(()),
        }
    }
}
