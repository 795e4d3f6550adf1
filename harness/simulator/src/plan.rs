//! A plan holds everything that a run depends on, as data. Edit a `plan.json` to change a run, or replay it to repeat
//! one.
//!
//! A `Scenario` draws plans from seeds, and reduction makes them smaller. The operations are JSON, so
//! that a plan can be read without knowing its workload.
//!
//! A new setting is a field with a default that is not serialized. Stored plans then keep their hashes.

pub mod change;
mod clients;
mod deployment;
pub mod edits;
mod error;
mod fault;
mod file;
mod probe;
mod regions;
mod runner;
mod search;
mod server_build;
mod support;
mod terms;
mod timeline;
mod validation;
mod values;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_record::migrate::CourseChange;
use shakedown_record::{RunRecord, is_default};

use crate::faults::{HALVES, Kind, Need};

pub use crate::faults::suggestions::{FEW_NAMES, nearest_names, offered};
pub use crate::simulation::host::MAX_NODES;
pub use clients::{ClientPlan, Step};
pub use deployment::{Deployment, Region};
pub use error::{PlanError, invalid_at};
pub use fault::{Fault, LASTING_MS, Onset};
pub(crate) use file::Schema;
pub use probe::{Probe, RequestName, StatementName};
pub use regions::{Regions, RegionsError};
pub use runner::{Details, DiskSpec, Harsh, Machines, Runner, SimulatedPrograms, SwitchSpec, Waits};
pub use search::{CallKind, ExactCall, Hit, Hold, SearchSetting, Trigger};
pub(crate) use search::{Cue, MessageRelease};
pub use server_build::ServerBuild;
pub(crate) use terms::Slowdown;
pub use terms::{EqualTerms, MAX_RETRIES, NextNode, Policy};
pub use timeline::Timeline;
pub(crate) use timeline::{Aim, Until, Window};
pub(crate) use timeline::{LONGEST_TIMELINE_MS, MIN_ROUNDS};
pub use validation::refusal;
pub use values::Offer;
pub(crate) use values::Values;

/// Everything that a run depends on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    pub schema: Schema,
    /// The name of the run, such as `raft-kv-log-kv-1`. Plans drawn with different options have different names.
    #[serde(default)]
    pub name: String,
    /// The Shakedown version that drew the plan.
    #[serde(default)]
    pub version: String,
    /// The [hash](Plan::content_hash) at the time of the draw. A mismatch shows that the plan was edited.
    #[serde(default)]
    pub hash: String,
    /// The seed of all randomness during the run: latencies, election timeouts, torn writes.
    pub seed: u64,

    pub system: SystemPlan,
    pub workload: WorkloadPlan,
    #[serde(default)]
    pub runner: Runner,

    pub nodes: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub deployment: Deployment,
    /// The minimum and maximum latency of a message.
    pub latency_ms: [u64; 2],
    #[serde(default, skip_serializing_if = "is_default")]
    pub branch: Option<Branch>,
    /// The minimum and maximum duration of an fsync.
    pub sync_ms: [u64; 2],
    /// Present in a comparison.
    #[serde(default, skip_serializing_if = "is_default")]
    pub terms: Option<EqualTerms>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub search: SearchSetting,

    /// The time at which clients stop invoking operations.
    pub stop_ms: u64,
    /// The time that the cluster has to answer again after healing, and to converge.
    pub recovery_ms: u64,
    /// The idle time before the final reads. 0 skips the final reads.
    pub quiet_ms: u64,
    /// The nodes that are healed at the end: all, or a majority. Faults on the other nodes last until the run ends.
    pub healed: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ending: EndingPlan,

    /// In any order.
    pub faults: Vec<Fault>,
    pub clients: Vec<ClientPlan>,

    /// The ways in which this plan runs differently than in the release that stored it.
    #[serde(skip)]
    pub course_changes: Vec<CourseChange>,
}

/// The system under test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SystemPlan {
    pub name: String,
    pub mode: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub defect: Option<String>,
    /// The path of a system file or a Compose file, or the name of an included server.
    #[serde(default, skip_serializing_if = "is_default")]
    pub file: Option<String>,
    /// The command that tests the services of a Compose file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub command: Vec<String>,
    /// The claims that the user adds to those of the file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub claims: Vec<String>,
    /// The builds of the real servers inside the simulation, by node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub servers: BTreeMap<String, ServerBuild>,
}

/// The workload that has chosen the operations, and checks them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkloadPlan {
    pub name: String,
    /// Without them, the workload has its defaults.
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub parameters: Json,
    #[serde(default, skip_serializing_if = "is_default")]
    pub values: Values,
    /// The commands that the run takes from folders of tests. Without them, the seed chooses.
    #[serde(default, skip_serializing_if = "is_default")]
    pub commands: Option<Vec<String>>,
}

/// A point in a run from which message latencies are drawn from another seed. The rest of the plan is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Branch {
    pub at_ms: u64,
    pub seed: u64,
}

/// The optional parts of the ending of a simulated run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EndingPlan {
    /// True if the probes come first, and then one round of final reads. The usual ending reads first, because a write
    /// can repair damage. But some failures need the writes before the reads.
    #[serde(skip_serializing_if = "is_default")]
    pub probes_first: bool,
    /// The clients that probe the recovery; all if absent.
    #[serde(skip_serializing_if = "is_default")]
    pub probes: Option<Vec<u32>>,
    /// True if the healing waits for processes in their grace period, and the final reads repeat while they change.
    #[serde(skip_serializing_if = "is_default")]
    pub patient: bool,
    /// True if the messages that faults have delayed arrive at the healing. Some failures need them to stay late.
    #[serde(skip_serializing_if = "is_default")]
    pub ends_delays: bool,
    /// The functions whose unanswered operations are repeated after the probes, if the load had them twice.
    #[serde(skip_serializing_if = "is_default")]
    pub repeats: Vec<String>,
    /// The idle time after which the final reads are done once more. With 0, they are not.
    #[serde(skip_serializing_if = "is_default")]
    pub late_ms: u64,
}

impl SystemPlan {
    pub fn new(name: &str, mode: &str, defect: Option<&str>) -> SystemPlan {
        SystemPlan {
            name: name.to_owned(),
            mode: mode.to_owned(),
            defect: defect.map(str::to_owned),
            ..SystemPlan::default()
        }
    }

    /// True if a run had this system, mode and defect.
    pub fn is_that_of(&self, run: &RunRecord) -> bool {
        self.name == run.system && self.mode == run.mode && self.defect == run.defect
    }
}

impl WorkloadPlan {
    pub fn new(name: &str, parameters: Json) -> WorkloadPlan {
        WorkloadPlan { name: name.to_owned(), parameters, ..WorkloadPlan::default() }
    }
}

impl Plan {
    /// A plan of this release, without operations or faults.
    pub fn new(seed: u64, nodes: Vec<String>) -> Plan {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Plan { version, seed, healed: nodes.clone(), nodes, ..Plan::default() }
    }

    /// True if the run skips parts of the plan's time.
    pub fn has_windows(&self) -> bool {
        self.timeline().is_some_and(|timeline| !timeline.windows.is_empty())
    }

    /// See [`Timeline::spares_unsynced`]. Such a plan has power losses that nobody has asked for.
    pub fn spares_unsynced(&self) -> bool {
        self.timeline().is_some_and(|timeline| timeline.spares_unsynced)
    }

    /// The limit of the times at which the load ends, and at which its parts begin.
    pub fn longest_ms(&self) -> u64 {
        if self.timeline().is_some() { LONGEST_TIMELINE_MS } else { LASTING_MS }
    }

    #[must_use]
    pub fn without_defect(mut self) -> Plan {
        self.system.defect = None;
        self
    }

    /// The same plan on the usual disk, if this one has asked for a disk on which a synced file may lose its name.
    pub fn with_names_kept(&self) -> Option<Plan> {
        let disk = self.machines()?.disk;
        (!disk.sync_keeps_name).then(|| self.with_disk(DiskSpec { sync_keeps_name: true, ..disk }))
    }

    /// The same plan without zeros, if it has a power loss that may leave some.
    pub fn without_zeros(&self) -> Option<Plan> {
        let disk = self.machines()?.disk;
        let loses_power = self.faults.iter().any(|fault| fault.kind() == Kind::PowerLoss);
        (disk.leaves_zeros && loses_power).then(|| self.with_disk(DiskSpec { leaves_zeros: false, ..disk }))
    }

    /// The same plan with kills in place of its power losses, if it has any.
    pub fn without_power_loss(&self) -> Option<Plan> {
        let plan = self.edited(|plan| {
            for fault in plan.faults.iter_mut().filter(|fault| fault.kind() == Kind::PowerLoss) {
                *fault = fault.milder().expect("a kill is milder");
            }
        });
        (plan != *self).then_some(plan)
    }

    fn with_disk(&self, disk: DiskSpec) -> Plan {
        self.edited(|plan| plan.edit_machines(|machines| machines.disk = disk))
    }

    /// The clients that probe the recovery.
    pub fn probes(&self) -> Vec<u32> {
        let listed = self.ending.probes.as_ref();
        (0..self.clients.len() as u32).filter(|client| listed.is_none_or(|all| all.contains(client))).collect()
    }

    pub(crate) fn slowdown(&self) -> Slowdown {
        self.terms.map_or(Slowdown::by(self.deployment.timeout_factor), |terms| terms.slowdown())
    }

    /// The nodes of the system itself, which are listed before its stand-ins.
    pub fn own_nodes(&self, stand_ins: &[String]) -> &[String] {
        self.nodes.split(|node| stand_ins.contains(node)).next().unwrap_or_default()
    }

    /// True if a fault names one half of the clients, so that each half needs its own host.
    pub(crate) fn clients_are_apart(&self) -> bool {
        self.faults.iter().flat_map(Fault::names).any(|name| HALVES.contains(&name.as_str()))
    }

    pub fn has_fault_that_needs(&self, need: Need) -> bool {
        self.faults.iter().any(|fault| fault.kind().needs(need))
    }
}

#[cfg(test)]
pub(crate) mod tests;
