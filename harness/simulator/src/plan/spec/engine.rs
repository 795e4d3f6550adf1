//! The engine that simulates a plan, and the optional details of its faults.

use serde::{Deserialize, Serialize};

use crate::faults::CLIENTS;
use crate::plan::{LASTING_MS, PlanError, Setting};
use crate::simulation::scheduling::choices::{Chance, Choice};

/// The engine that a plan asks for. Programs run in real time unless it is the harsh one.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum EngineSpec {
    /// The mild simulation: one host for all nodes if the system shares a runtime, and a turmoil host for each otherwise.
    #[default]
    Mild,
    /// A turmoil host for each node of a system that shares a runtime. Datagrams travel through turmoil's UDP.
    Udp,
    /// The harsh simulation: a runtime for each process, over a simulated kernel.
    Harsh(Harsh),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Harsh {
    pub chances: Vec<Chance>,
    pub choices: Vec<Choice>,
    /// The home of all clients. Otherwise they are spread over the nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<String>,
    /// True if a power loss closes connections as a kill does. A reduction tries this, to tell its two effects apart.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub closes_at_power_loss: bool,
    /// True if the syncs of a program hang for a moment before each power loss, so that the loss meets a write under way.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hangs_before_power_loss: bool,
    /// The earliest time of each client's first operation, of its second one, and so on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_before_ms: Vec<u64>,
    /// The number of CPUs that the programs of a node see. Without it, they see one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpus: Option<u8>,
    /// Earlier releases stored no such key. Their disks wrote nothing back, and left no zeros in an append.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskSpec>,
    /// The nodes on whose disks a power loss leaves no zeros, whatever `disk` says.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes_without_zeros: Vec<String>,
    /// Present if the threads of programs also switch between system calls.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switches: Option<SwitchSpec>,
}

/// Parks threads before atomic instructions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SwitchSpec {
    pub longest_ms: u16,
    /// The instructions, such as `server+0x4f1c2`: a file, and an offset in it. All if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<Vec<String>>,
    /// True if threads are also parked before `munmap` and `mremap`. These calls are sites under their names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mappings: bool,
}

/// A disk with a page cache, like those of Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskSpec {
    /// True if the sync of a file also makes its name durable. POSIX does not promise that.
    pub sync_keeps_name: bool,
    /// True if a power loss may keep the length of an unsynced append without its data.
    #[serde(default = "leaves_zeros_by_default", skip_serializing_if = "Clone::clone")]
    pub leaves_zeros: bool,
}

fn leaves_zeros_by_default() -> bool {
    DiskSpec::USUAL.leaves_zeros
}

impl Harsh {
    pub(crate) fn disk_of(&self, host: &str) -> Option<DiskSpec> {
        let mut disk = self.disk?;
        disk.leaves_zeros &= self.nodes_without_zeros.iter().all(|node| node != host);
        Some(disk)
    }
}

impl DiskSpec {
    pub const USUAL: DiskSpec = DiskSpec { sync_keeps_name: true, leaves_zeros: true };
}

/// The mask of the CPUs is one word.
const MOST_CPUS: u8 = 64;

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
        if self.cpus.is_some_and(|cpus| !(1..=MOST_CPUS).contains(&cpus)) {
            return invalid("cpus".to_owned(), &format!("expected 1 to {MOST_CPUS}"));
        }
        Ok(())
    }
}

/// [`Simulation`](crate::plan::Simulation) describes the fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Details {
    pub splits_broadcasts: bool,
    pub keeps_unsynced_names: bool,
    pub twins_lie: bool,
}
